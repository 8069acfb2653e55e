import { unknownField } from '../lineage/unknown-slots.ts';
import { counterOf, type ReplicaParts } from '../replica-parts.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import type { ItemTable } from './item-table.ts';
import { isActiveHere, loadRows, rowsIn } from './own-replica.ts';
import type { RangeQuery, RangeRow } from './partition-reader.ts';
import { upTo } from './sort-key.ts';
import type { Version } from './version.ts';

/** Only from a standby copy or an observation: it may lack the commits of this much time before the read. */
type Age = { readonly ageMs?: number };

export type FoundValue = Age & {
  readonly value: Uint8Array | null;
  readonly version: Version | null;
  readonly base: number;
};

export type FoundRows = Age & { readonly rows: readonly RangeRow[]; readonly collected: number };

type Copy = { readonly items: ItemTable; readonly collected: number; readonly age: Age };

/**
 * Reads this peer's copy of a key for a transaction, which must confirm the version with a majority before it ends.
 * Returns false, and does nothing, if the copy is not fit for that.
 */
export function readCopiedKey(
  parts: ReplicaParts,
  key: string,
  onFound: (found: FoundValue) => void,
): boolean {
  const slot = parts.placement.slotOf(key);
  const copy = copyOf(parts, slot);
  if (!copy || parts.locks.isWriteLocked(key)) return false;
  const item = copy.items.get(key);
  if (!item && unknownField(copy.items, slot, key).unknown) return false;
  const { version = null, value = null } = item ?? {};
  const base = Math.max(version?.counter ?? 0, value ? 0 : copy.collected);
  if (copy.items === parts.items) {
    // A raised floor would hide versions below it that this copy has missed, so the counter would confirm nothing.
    if (counterOf(parts, key) > base) return false;
    parts.items.countRequest(slot);
  }
  parts.values.loadOne({ value }, filled => onFound({ ...filled, version, base, ...copy.age }));
  return true;
}

/** The same for a range, whose rows the transaction must compare with those of a majority. */
export function readCopiedRange(
  parts: ReplicaParts,
  query: RangeQuery,
  onFound: (found: FoundRows) => void,
): boolean {
  const { partition, range, isReverse, countMax } = query;
  const slot = parts.placement.slotOf(partition);
  const copy = copyOf(parts, slot);
  if (!copy || unknownField(copy.items, slot, partition).unknown) return false;
  const held = rowsIn(copy.items, query);
  const last = held[countMax - 1]?.key.slice(partition.length) ?? null;
  if (parts.locks.writersIn(partition, [upTo(range, last, isReverse)]).length > 0) return false;
  if (copy.items === parts.items) parts.items.countRequest(slot);
  loadRows(parts, held, rows => onFound({ rows, collected: copy.collected, ...copy.age }));
  return true;
}

/** This peer's active replica of the slot; without cells there, its standby copy if that follows the owners. */
function copyOf(parts: ReplicaParts, slot: number): Copy | null {
  const { placement, slots, items, ring, post } = parts;
  const known = slots.get(slot);
  if (!known || known.view.isClosed) return null;
  // Without a majority, a read fails with nothing written. A commit would take locks, and have no known outcome.
  const near = known.view.owners.filter(owner => owner === ring.self.peer || !post.isGone(owner));
  if (near.length < placement.majority) return null;
  if (holdingReplicas(known).length > 0) {
    return isActiveHere(parts, slot) ? { items, collected: known.collected, age: {} } : null;
  }
  const { committed: table, state } = parts.standby?.() ?? {};
  if (!table || !state?.isCurrent) return null;
  return { items: table.items, collected: table.floorOf(slot), age: { ageMs: state.ageMs } };
}
