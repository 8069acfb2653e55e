import * as v from 'valibot';
import { SPACE, type RingSnapshot, type Value } from '../../../../index.ts';
import type { Kit } from '../../kit.ts';
import { position, shortId } from '../shared.ts';
import { slotAt } from './circle.ts';
import type { SlotLoad } from './slot-loads.ts';

export type SlotReport = readonly [slot: number, bytes: number, rate: number];

/** A slot takes two bytes, and its size and its rate four each: the reports of all tabs must fit into 48 KiB. */
const SLOT_BYTES = 10;

/** A tab's place, and the load of the slots whose first replica it holds. */
export const REPORT = v.pipe(
  v.tuple([v.string(), position, v.string(), v.boolean(), v.instance(Uint8Array)]),
  v.transform(([role, at, browser, isFixed, slots]) => ({
    role,
    position: at,
    browser,
    isFixed,
    slots: unpack(slots),
  })),
);

/** A sibling takes no replicas wherever it stands. `adopter`: it runs the holder, whose load it cannot report. */
export function placementRoleOf({ role = 'guest', self, holder, hosted }: RingSnapshot): string {
  if (hosted.some(({ isHolder }) => isHolder)) return 'adopter';
  return !holder || holder === self?.peer ? role : 'guest';
}

export function reportOf(kit: Kit, loads: readonly SlotLoad[]): Value {
  const snapshot = kit.ring.snapshot();
  const { replicas, pipes = [] } = snapshot;
  const role = placementRoleOf(snapshot);
  const firsts = loads.filter(({ positions }) => (positions[0] ?? 0) < SPACE / replicas.degree);
  if (role === 'guest' && firsts.length === 0) return null;
  const view = new DataView(new ArrayBuffer(SLOT_BYTES * firsts.length));
  firsts.forEach(({ positions, bytes, requestsPerSecond }, i) => {
    view.setUint16(SLOT_BYTES * i, slotAt(positions[0] ?? 0, replicas.degree));
    view.setUint32(SLOT_BYTES * i + 2, bytes);
    view.setUint32(SLOT_BYTES * i + 6, 1_000 * requestsPerSecond);
  });
  // A move would close the tab's pipes.
  const isFixed = pipes.length > 0;
  const browser = shortId(kit.metrics().browser ?? '');
  return [role, kit.ring.position, browser, isFixed, new Uint8Array(view.buffer)];
}

function unpack({ buffer, byteOffset, length }: Uint8Array): SlotReport[] {
  const view = new DataView(buffer, byteOffset, length);
  return Array.from({ length: Math.floor(length / SLOT_BYTES) }, (_, i) => [
    view.getUint16(SLOT_BYTES * i),
    view.getUint32(SLOT_BYTES * i + 2),
    view.getUint32(SLOT_BYTES * i + 6),
  ]);
}
