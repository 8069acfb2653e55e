import * as v from 'valibot';
import { decode, encode } from '../../../kernel/codec.ts';
import { storedKey } from '../../content/sort-key.ts';
import type { Entry } from './conflicts.ts';
import { DELIVERIES, inboxOf, LOSSY_DELIVERY, shortDigest, VALUE_SUFFIX } from './names.ts';
import { digestOfState, state, type State } from './steps.ts';

/* The records that a merge leaves in the lineage that stays for the changes of rows. */

/** With more bytes, a record has only the digest of its former value, and its new value is an item of its own. */
const INLINE_BYTES_MAX = 768 * 1024;

/** The stamp of a trail whose ordinary lineage has taken in steps, and is known to the receiver only by marks. */
export const OF_FORMER = 1;

/**
 * One part of a row's change. A row that has moved to another run has two, so a collection applies the parts of one
 * `from` and `hops` together, and only when all those deliveries are complete.
 */
export const rowRecord = v.object({
  /** The row's sort key. */
  row: v.string(),
  /** The id of the lineage whose data the parts were taken from. */
  from: v.string(),
  /** The deliveries that have carried the record, in order. */
  hops: v.array(v.string()),
  /** The row has this change already: the lineage has inherited it, and keeps it to pass it on. */
  isApplied: v.optional(v.boolean(), false),
  /**
   * - `own`: `from` has written it.
   * - `trail`: `after` is the row's trail in `from`.
   * - `inherited`: the ordinary lineage `author` has written it, and the receiver has an older copy of that, or none.
   * - `unconfirmed`: a write that was cut off when `from` lost its majority.
   * - `whole`: the only part. It has lost in a merge key by key, or a person has chosen it.
   */
  kind: v.picklist(['inherited', 'trail', 'own', 'unconfirmed', 'whole']),
  author: v.string(),
  stamp: v.number(),
  before: state,
  after: state,
  /** The part deletes the row from a run that has been split below it, so the row may only have moved. */
  hasLeftRun: v.exactOptional(v.literal(true)),
  // Only an `inherited` part has these. `Kinship` describes them.
  isKin: v.exactOptional(v.boolean()),
  hasAllTrails: v.exactOptional(v.boolean()),
});

export type RowRecord = v.InferOutput<typeof rowRecord>;

export type Put = { readonly key: string; readonly value: Uint8Array | null };

export function toPut([partition, sortKey, value]: Entry): Put {
  return { key: storedKey(partition, sortKey), value };
}

/** Present when this delivery is complete. */
export function deliveryKey(delivery: string): string {
  return storedKey(DELIVERIES, delivery);
}

export function deliveryNote(delivery: string, isWhole: boolean): Put {
  return { key: deliveryKey(delivery), value: encode(isWhole || LOSSY_DELIVERY) };
}

export function parseRowRecord(bytes: Uint8Array | null): RowRecord | null {
  const parsed = v.safeParse(rowRecord, bytes && decode(bytes)?.value, { abortEarly: true });
  return parsed.success ? parsed.output : null;
}

/** The entries of a record. `source` tells it from the other parts of the row's change. */
export function rowEntries(collection: string, source: string, record: RowRecord): Entry[] {
  const { row, from, hops, kind, before, after } = record;
  const [partition, prefix] = inboxOf(collection, row);
  const sortKey = prefix + shortDigest(JSON.stringify([from, hops, kind, source]));
  const sizeOf = (known: State): number => known?.length ?? 0;
  if (sizeOf(before) + sizeOf(after) <= INLINE_BYTES_MAX) {
    return [[partition, sortKey, encode(record)]];
  }
  const short = { ...record, before: digestOfState(before), after: digestOfState(after) };
  const value: Entry[] =
    after instanceof Uint8Array ? [[partition, sortKey + VALUE_SUFFIX, after]] : [];
  return [...value, [partition, sortKey, encode(short)]];
}

/** The record of a row that is applied at once and by itself. */
export function wholeRow(
  collection: string,
  row: string,
  change: Pick<RowRecord, 'from' | 'before' | 'after'>,
): Entry[] {
  const source = `${digestOfState(change.before)} ${digestOfState(change.after)}`;
  const author = shortDigest(change.from + source, 12);
  const own = { isApplied: false, kind: 'whole', author, stamp: 0 } as const;
  return rowEntries(collection, source, { ...change, row, hops: [], ...own });
}
