import type { Load } from '../../ring/placement-choice.ts';
import type { ReplicaParts } from '../replica-parts.ts';

/** How near this peer is to its storage limits, and how much of the network's data that stands for. */
export function loadOf({ items, slots, placement, config }: ReplicaParts): Load {
  let slotCount = 0;
  let cellCount = 0;
  for (const alike of slots.alike()) {
    if (alike.cellCount > 0) slotCount += alike.slots.length;
    cellCount += alike.cellCount * alike.slots.length;
  }
  if (slotCount === 0) return { own: 0, counted: 0, isPartial: false };
  const own = Math.max(
    items.valueCount / config.valueCountMax,
    items.memoryBytes / config.memoryBytesMax,
  );
  const counted = (own * cellCount) / (slotCount * placement.degree);
  return { own, counted, isPartial: slotCount < placement.slotCount };
}
