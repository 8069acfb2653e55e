import type { Value } from '../../core/kernel/value.ts';
import {
  conflictEntries,
  type ConflictRecord,
} from '../../core/replication/lineage/changes/conflicts.ts';
import { decodeValue, encodeValue } from '../arguments.ts';

type Writing = { partition(name: string): { put(sortKey: string, value: Value): void } };

/** Adds a conflict that a service has found to the ring's list, as part of its transaction. Undefined stands for a deletion. */
export function listConflict(
  tx: Writing,
  record: ConflictRecord,
  { kept, other }: { readonly kept?: Value | undefined; readonly other: Value | undefined },
): void {
  const bytesOf = (value: Value | undefined): Uint8Array | null =>
    value === undefined ? null : encodeValue(value);
  for (const [name, sortKey, bytes] of conflictEntries(record, {
    kept: bytesOf(kept),
    other: bytesOf(other),
  })) {
    tx.partition(name).put(sortKey, decodeValue(bytes));
  }
}
