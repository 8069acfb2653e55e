import type { PeerId } from '../../core/kernel/machine.ts';
import type { Point } from '../ring-view/circle.ts';

/** The peer nearest to the pointer within `reachPx`: small dots need not be hit exactly. */
export function peerNear(
  { clientX, clientY }: MouseEvent,
  drawing: Element | null,
  dots: Iterable<readonly [PeerId, Point]>,
  reachPx: number,
): PeerId | undefined {
  const box = drawing?.getBoundingClientRect();
  if (box === undefined) return undefined;
  const x = clientX - box.left - box.width / 2;
  const y = clientY - box.top - box.height / 2;
  let nearest: { readonly peer?: PeerId; readonly awayPx: number } = { awayPx: reachPx };
  for (const [peer, dot] of dots) {
    const awayPx = Math.hypot(dot.x - x, dot.y - y);
    if (awayPx < nearest.awayPx) nearest = { peer, awayPx };
  }
  return nearest.peer;
}
