import type { LinkSnapshot } from '../../api/monitoring/snapshot.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { Point } from './circle.ts';
import { boxAround, overlaps, touches, type Box, type Disc } from './labels.ts';
import type { PeerModel } from './model.ts';
import type { Stage } from './stage.ts';

/**
 * What carries a link. `local`: the browser itself, between two of its tabs. `tunnel`: the signaling server.
 * `relayed`: another peer.
 */
export type Transport = 'WebRTC' | 'local' | 'memory' | 'simulated' | 'tunnel' | 'relayed';

export function transportOf({ kind }: LinkSnapshot): Transport {
  return kind === 'peerjs' || kind === 'simple-peer' ? 'WebRTC' : kind;
}

/** The name of a link's transport, written on its line. */
export interface TransportTag {
  readonly transport: Transport;
  readonly centre: Point;
}

interface Line {
  readonly to: PeerModel;
  readonly curve: readonly [Point, Point, Point];
}

/** Possible places of a tag, as parts of the line's length, the best one first. Lines fan out towards their ends. */
const PLACES = [0.72, 0.62, 0.8, 0.52, 0.42, 0.32, 0.22];
const CHAR_PX = 6.8;
const HEIGHT_PX = 13;
/** Radius of the text in the centre of the ring. */
const CENTRE_PX = 40;
/** Distance of the label "0" from the dots, at the top of the ring. */
const ZERO_PX = 24;

/** Places a tag on each open link that has room for one; the line's style shows the transport in any case. */
export function placeTransportTags(
  lines: readonly Line[],
  dots: readonly Disc[],
  { stage, active }: { readonly stage: Stage; readonly active: PeerId | undefined },
): TransportTag[] {
  const middle = { centre: { x: 0, y: 0 }, radius: Math.min(CENTRE_PX, stage.radiusPx / 3) };
  const zero = { centre: { x: 0, y: stage.dotPx - stage.radiusPx + ZERO_PX }, radius: 9 };
  const obstacles = [...dots, middle, zero];
  const taken: Box[] = [];
  const isActive = ({ to }: Line): number => Number(to.ref.peer === active);
  return lines
    .toSorted((a, b) => isActive(b) - isActive(a))
    .flatMap(({ to, curve }) => {
      if (to.link?.state !== 'open') return [];
      const transport = transportOf(to.link);
      for (const part of PLACES) {
        const centre = pointOn(curve, part);
        const box = boxAround(centre, transport.length * CHAR_PX, HEIGHT_PX);
        if (taken.some(other => overlaps(other, box))) continue;
        if (obstacles.some(disc => touches(box, disc))) continue;
        taken.push(box);
        return [{ transport, centre }];
      }
      return [];
    });
}

function pointOn([from, control, to]: Line['curve'], part: number): Point {
  const mix = (axis: 'x' | 'y'): number =>
    (1 - part) ** 2 * from[axis] + 2 * (1 - part) * part * control[axis] + part ** 2 * to[axis];
  return { x: mix('x'), y: mix('y') };
}
