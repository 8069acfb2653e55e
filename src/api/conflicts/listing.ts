import type { Value } from '../../core/kernel/value.ts';
import {
  conflictEntries,
  type ConflictRecord,
} from '../../core/replication/lineage/changes/conflicts.ts';
import { decodeValue, encodeValue } from '../arguments.ts';

type Writing = { partition(name: string): { put(sortKey: string, value: Value): void } };

/** Observers watch the list once this partition has a sort key that begins with `merged`. This one needs no merge. */
export const WATCHED_NOTE = ['tabring/reunions', 'merged/breach'] as const;

/** A page may have its ring and its collections from two bundles. */
const SHOWN = Symbol.for('tabring/shown-conflicts');

/** The ids in the ring's list as this page has read it last; undefined if it never has. */
export function shownConflicts(ring: object): ReadonlySet<string> | undefined {
  return Reflect.get(ring, SHOWN) as ReadonlySet<string> | undefined;
}

export function noteShown(ring: object, ids: readonly string[]): void {
  Object.defineProperty(ring, SHOWN, { value: new Set(ids), configurable: true });
}

/**
 * Adds a conflict that a service has found to the ring's list, as part of its transaction. Undefined stands for a deletion.
 * `source` tells it from other conflicts with the same losing value.
 */
export function listConflict(
  tx: Writing,
  record: ConflictRecord,
  { kept, other, base }: Partial<Record<'kept' | 'other' | 'base', Value | undefined>>,
  source?: string,
): void {
  const bytesOf = (value: Value | undefined): Uint8Array | null =>
    value === undefined ? null : encodeValue(value);
  const values = { kept: bytesOf(kept), other: bytesOf(other), base: bytesOf(base) };
  for (const [name, sortKey, bytes] of conflictEntries(record, values, source)) {
    tx.partition(name).put(sortKey, decodeValue(bytes));
  }
}
