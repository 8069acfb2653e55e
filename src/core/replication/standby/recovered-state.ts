import { compareVersions } from '../content/version.ts';
import type { Item } from '../replica-message.ts';
import type { Placement } from '../views/placement.ts';
import type { CopyContent } from './reachable-copies.ts';

/** The youngest standby copy that a continuation can reach. */
export type FoundCopy = CopyContent & {
  /** The reachable owners have gone on for a long time after it. */
  readonly isOutdated: boolean;
};

/** Items, and for each slot of which they are a whole copy its forgotten deletions. */
export type RecoveredState = {
  readonly items: readonly Item[];
  readonly floors: ReadonlyMap<number, { readonly collected: number; readonly raised: number }>;
};

/**
 * Chooses between the state of the reachable owners and a standby copy. Their union could hold half a transaction, or a
 * value whose deletion the other side has forgotten, so one of them is taken whole. Only a copy that is much older than
 * the owners merely fills the slots that they lack: it would undo their writes and deletions.
 */
export function recoveredState(
  owners: RecoveredState & { readonly mayBeTorn?: boolean },
  copy: FoundCopy | null,
  placement: Placement,
): RecoveredState {
  if (!copy) return owners;
  const isComplete = owners.floors.size === placement.slotCount;
  if (isComplete && !owners.mayBeTorn && !isBehind(owners, copy, placement)) return owners;
  const isOfCopy = (slot: number): boolean => !copy.isOutdated || !owners.floors.has(slot);
  const copied = new Map(copy.floors);
  const floors = new Map(owners.floors);
  for (let slot = 0; slot < placement.slotCount; slot++) {
    if (!isOfCopy(slot)) continue;
    const collected = copied.get(slot) ?? 0;
    floors.set(slot, { collected, raised: Math.max(collected, floors.get(slot)?.raised ?? 0) });
  }
  const items = [
    ...owners.items.filter(({ key }) => !isOfCopy(placement.slotOf(key))),
    ...copy.items.filter(({ key }) => isOfCopy(placement.slotOf(key))),
  ];
  return { items, floors };
}

/** Whether the copy has a write or a deletion that the owners lack. */
function isBehind(owners: RecoveredState, copy: CopyContent, placement: Placement): boolean {
  const left = new Map(owners.items.map(item => [item.key, item]));
  for (const { key, version } of copy.items) {
    const known = left.get(key)?.version;
    const collected = owners.floors.get(placement.slotOf(key))?.collected ?? 0;
    if (known ? compareVersions(version, known) > 0 : version.counter > collected) return true;
    left.delete(key);
  }
  const floors = new Map(copy.floors);
  const isDeleted = ({ key, version, value }: Item): boolean =>
    value !== null && version.counter <= (floors.get(placement.slotOf(key)) ?? 0);
  return [...left.values()].some(isDeleted);
}
