import type { Value } from '../../../index.ts';
import { deletePin, putPin } from '../../files/attachments/pin-side.ts';
import type { RowId } from '../model/index-entry.ts';
import { hashOf } from '../model/values/hash-value.ts';
import { sizeOf } from '../model/values/value-size.ts';
import { latestOpened } from '../support/opened-collections.ts';
import type {
  PartitionStore,
  StoreCallOptions,
  StorePage,
  StoreTransaction,
  StoreTransactionPartition,
} from '../support/store.ts';
import { currentRows, shortChange, shownChange, type StoredChange } from './changes.ts';
import type { HistoryChange, HistoryEntry } from './types.ts';

/*
 * The history lies in 16 partitions, the shards. The last digit of an entry's id names the shard with all its keys:
 *
 *   e ID       the entry, or the summary of a large one
 *   f ID       a large entry
 *   r ROW ID   a pointer for each row that it has changed; ROW is a hash
 *   d ID       a doubt, if only one clock vouches for the time in the id: see `Upkeep`
 *
 * An edit only adds keys that no other edit uses, and reads none. So edits do not conflict here, and a merge unites them.
 */

export const SHARDS: readonly string[] = /* @__PURE__ */ Array.from('0123456789abcdef', shardOf);
export const DOUBT = 'd';
export const ENTRY = 'e';
export const POINTER = 'r';
const LARGE = 'f';

/** A list of larger entries would block a slow line, and with it the tab's writes. */
const LISTED_BYTES_MAX = 4_096;
const SUMMARY_ROW_COUNT = 3;

/** Sorts behind every id. */
export const LAST = '~';

/** An id has the time of its commit in nine digits, a count in two, and eight random ones. */
export const ID_PATTERN = /^[0-9a-z]{11}[0-9a-f]{8}$/;
export const ID_LENGTH = 19;

/** The stored form of a `HistoryEntry`. */
export type StoredEntry = {
  readonly by: string;
  /** The time in the id, less `atMs`. */
  readonly agoMs: number;
  readonly action?: string;
  readonly reverts?: string;
  readonly changes: readonly StoredChange[];
  /** The number of changed rows, if the entry lacks some of them or their values. It cannot be reverted then. */
  readonly count?: number;
  /** Set in a summary: the number of changes that the entry has. */
  readonly changeCount?: number;
};

export type Listed = readonly [id: string, entry: StoredEntry];

export interface Row {
  readonly collection: string;
  readonly id: RowId;
}

type Writer = { partition(name: string): Pick<StoreTransactionPartition, 'put'> };

export function shardOf(id: string): string {
  return `tabring/history/${id.slice(-1)}`;
}

/** The digits with which the ids of this time begin. */
export function digitsOf(timeMs: number): string {
  return Math.floor(Math.max(0, timeMs)).toString(36).padStart(9, '0');
}

/** The prefix of the keys that list the entries of a row, or all entries. */
export function prefixOf(row: Row | undefined): string {
  if (!row) return ENTRY;
  return POINTER + hashOf([row.collection, row.id]).toString(36).padStart(10, '0');
}

export function isOfRow({ of, id }: StoredChange, row: Row): boolean {
  return of === row.collection && id === row.id;
}

/** Writes an entry with its pointers and pins. */
export function putEntry(tx: Writer, [id, entry]: Listed): void {
  const shard = tx.partition(shardOf(id));
  if (isLarge(entry)) {
    const changes = entry.changes.slice(0, SUMMARY_ROW_COUNT).map(shortChange);
    shard.put(ENTRY + id, { ...entry, changes, changeCount: entry.changes.length });
    shard.put(LARGE + id, entry);
  } else shard.put(ENTRY + id, entry);
  for (const { of: collection, id: row, files = [] } of entry.changes) {
    shard.put(prefixOf({ collection, id: row }) + id, true);
    for (const file of files) putPin(tx, file, pinOf(id));
  }
}

/** Deletes what `putEntry` has written. The doubt stays. */
export function deleteEntry(tx: StoreTransaction, [id, entry]: Listed): void {
  const shard = tx.partition(shardOf(id));
  shard.delete(ENTRY + id);
  if (isLarge(entry)) shard.delete(LARGE + id);
  for (const { of: collection, id: row, files = [] } of entry.changes) {
    shard.delete(prefixOf({ collection, id: row }) + id);
    for (const file of files) deletePin(tx, file, pinOf(id));
  }
}

function isLarge(entry: StoredEntry): boolean {
  return sizeOf(entry) > LISTED_BYTES_MAX;
}

/** The entry with all its changes, given its listed form. Undefined if it is gone. */
export async function wholeEntry(
  source: Pick<PartitionStore, 'partition'> | StoreTransaction,
  id: string,
  listed: Value | undefined,
  options?: StoreCallOptions,
): Promise<StoredEntry | undefined> {
  const entry = listed as StoredEntry | undefined;
  if (entry?.changeCount === undefined) return entry;
  return (await source.partition(shardOf(id)).get(LARGE + id, options)) as StoredEntry | undefined;
}

export async function entryIn(tx: StoreTransaction, id: string): Promise<StoredEntry | undefined> {
  return wholeEntry(tx, id, await tx.partition(shardOf(id)).get(ENTRY + id));
}

/** At most so many keys belong to the entry. */
export function keyCountOf({ changes }: StoredEntry): number {
  return changes.reduce((sum, { files = [] }) => sum + 1 + files.length, 3);
}

function pinOf(id: string): string {
  return `tabring/history/${id}`;
}

interface Scan {
  readonly prefix: string;
  /** Continues after this id. */
  readonly after?: string | undefined;
  readonly reverse: boolean;
  /** About so many are needed. */
  readonly count: number;
}

/** The ids under a prefix with their values, merged from all shards. */
export async function* scan(
  store: PartitionStore,
  { prefix, after, reverse, count }: Scan,
  options: StoreCallOptions,
): AsyncGenerator<readonly [id: string, value: Value]> {
  // Three times a shard's share, so that one round trip is mostly enough.
  const limit = Math.min(2 + Math.ceil((3 * count) / SHARDS.length), 1_000);
  const range = { from: prefix, to: prefix + LAST, reverse, limit, ...options };
  const cursors = SHARDS.map(name => ({
    shard: store.partition(name),
    next: (after && prefix + after) as string | null | undefined,
    rows: [] as StorePage['entries'][number][],
  }));
  const fill = async (cursor: (typeof cursors)[number]): Promise<void> => {
    while (cursor.rows.length === 0 && cursor.next !== null) {
      const page = await cursor.shard.range({
        ...range,
        ...(cursor.next && { after: cursor.next }),
      });
      cursor.rows = [...page.entries];
      cursor.next = page.next;
    }
  };
  for (;;) {
    await Promise.all(cursors.map(fill));
    const keys = cursors.flatMap(({ rows: [first] }) => first?.[0] ?? []).sort();
    const key = keys.at(reverse ? -1 : 0);
    const row = cursors.find(({ rows: [first] }) => first?.[0] === key)?.rows.shift();
    if (!row) return;
    yield [row[0].slice(prefix.length), row[1]];
  }
}

/**
 * The entry of a listed id. Null if it is gone, or has only changed another row with the same hash. Without `isWhole`, it
 * returns the summary of a large entry if that has the row.
 */
export async function readEntry(
  store: PartitionStore,
  [id, value]: readonly [id: string, value: Value],
  { row, isWhole }: { readonly row: Row | undefined; readonly isWhole: boolean },
  options: StoreCallOptions,
): Promise<HistoryEntry | null> {
  const found = row ? await store.partition(shardOf(id)).get(ENTRY + id, options) : value;
  const hasRow = ({ changes }: StoredEntry): boolean =>
    !row || changes.some(change => isOfRow(change, row));
  const listed = found as StoredEntry | undefined;
  const entry =
    listed && !isWhole && hasRow(listed) ? listed : await wholeEntry(store, id, found, options);
  if (!entry || !hasRow(entry)) return null;
  const { by: author, agoMs, action = null, reverts = null, count, changeCount } = entry;
  const atMs = Number.parseInt(id.slice(0, 9), 36) - agoMs;
  const changes = await Promise.all(
    entry.changes.map(async change =>
      changeCount ? shownChange(change, null) : readChange(store, change),
    ),
  );
  const rowCount = count ?? changeCount ?? changes.length;
  const canRevert = count === undefined;
  return { id, author, atMs, action, reverts, changes, rowCount, canRevert };
}

async function readChange(store: PartitionStore, change: StoredChange): Promise<HistoryChange> {
  // An `upgrade` that misses a field may make values up.
  const validator = !change.isBrief && !change.omitted && latestOpened(store, change.of)?.validator;
  // A row that this page cannot upgrade is shown as it was written. Its revert reports the error.
  return shownChange(
    change,
    validator ? await currentRows(change, validator).catch(() => null) : null,
  );
}
