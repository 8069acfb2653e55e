import type { Tabring } from '../../../index.ts';
import { asService } from '../../../kit/transactions.ts';
import type { StoreTransaction } from '../support/store.ts';
import { markDropped } from './dropped.ts';
import {
  bytesOf,
  deleteEntry,
  ENTRY,
  entryIn,
  isWorthShortening,
  keyCountOf,
  publicIdOf,
  putEntry,
  removeEntry,
  rowCountOf,
  scan,
  shortened,
  wholeEntry,
  type Listed,
  type StoredEntry,
} from './entries.ts';
import { listedOf, partsOf } from './listing.ts';

/* Finds, drops and shortens entries. `Room` has the rule, and decides when. */

/** A transaction ends with the entry that reaches this number of keys. Each takes seconds on a slow line, while edits wait. */
const TRANSACTION_KEY_COUNT = 2_000;

/** An amount of room. Whichever measure is used up first counts. */
export interface Size {
  readonly bytes: number;
  readonly keyCount: number;
}

/** What may give way. */
export interface Surplus {
  /** The id of the newest stored entry outside the reserve that is not spared; null if there is none. */
  readonly lastId: string | null;
  /** The ids of the entries that are larger than the whole reserve, and can be shortened; newest first. */
  readonly oversized: readonly string[];
}

interface Search {
  readonly reserve: Size;
  /** The shards that have any keys. */
  readonly shards: readonly string[];
  /** Only older entries count, if it is set. */
  readonly beforeId: string | undefined;
  /** These entries must stay. */
  readonly sparedIds: readonly string[];
}

interface Drop extends Pick<Search, 'shards' | 'sparedIds'> {
  readonly lastId: string;
  readonly keyCount: number;
}

/** Fills the reserve with the newest entries. */
export async function findSurplus(ring: Tabring, search: Search): Promise<Surplus> {
  const { reserve, sparedIds } = search;
  const shareOf = ({ bytes, keyCount }: Size): number =>
    Math.max(bytes / reserve.bytes, keyCount / reserve.keyCount);
  const oversized: string[] = [];
  let usedShare = 0;

  for await (const parts of newestFirst(ring, search)) {
    const [[id, entry]] = parts;
    if (usedShare >= 1 && sparedIds.includes(publicIdOf(id))) continue;
    if (usedShare >= 1) return { lastId: id, oversized };

    const sizes = await Promise.all(parts.map(part => sizeOfListed(ring, part)));
    const share = sizes.reduce((sum, size) => sum + shareOf(size), 0);
    if (share > 1 && canShorten(parts)) {
      oversized.push(publicIdOf(id));
      usedShare += shareOf(sizeOfWhole(shortened(entry)));
    } else usedShare += share;
  }
  return { lastId: null, oversized };
}

/** Drops the oldest entries until so many keys are gone, but none after `lastId`. A step goes as a whole. */
export async function dropOldest(
  ring: Tabring,
  { shards, lastId, keyCount, sparedIds }: Drop,
): Promise<void> {
  const range = { prefix: ENTRY, reverse: false, count: keyCount / 2, shards };
  const oldest: Listed[] = [];
  let leftCount = keyCount;
  for await (const key of scan(ring, range, {})) {
    const [id, entry] = key as Listed;
    const [previousId = ''] = oldest.at(-1) ?? [];
    if (id > lastId || (leftCount <= 0 && publicIdOf(id) !== publicIdOf(previousId))) break;
    if (sparedIds.includes(publicIdOf(id))) continue;
    oldest.push([id, entry]);
    leftCount -= keyCountOf(entry) - 2; // Few entries have a summary and a doubt.
  }

  for (const batch of inTransactions(oldest)) {
    const [newestId] = batch.at(-1) as Listed;
    await asService(ring).transaction(async tx => {
      const [whole] = await Promise.all([wholeIn(tx, batch), markDropped(tx, newestId)]);
      for (const listed of whole) removeEntry(tx, listed);
    });
  }
}

/** Replaces an entry, or all parts of a step, with a short entry. Resolves to false if that would free no room. */
export async function shorten(ring: Tabring, id: string): Promise<boolean> {
  const parts = await partsOf(ring, id, {});
  if (!canShorten(parts)) return false;

  // A very large step becomes several short parts, which the next call merges.
  for (const batch of inTransactions(parts)) {
    await asService(ring).transaction(async tx => merge(tx, await wholeIn(tx, batch)));
  }
  return true;
}

/** The entries as they are now. Another tab may have dropped one meanwhile, or erased a row of it. */
async function wholeIn(tx: StoreTransaction, listed: readonly Listed[]): Promise<Listed[]> {
  const entries = await Promise.all(listed.map(([id]) => entryIn(tx, id)));
  return listed.flatMap(([id], at): Listed[] => (entries[at] ? [[id, entries[at]]] : []));
}

function merge(tx: StoreTransaction, parts: readonly Listed[]): void {
  const [first, ...others] = parts;
  if (!first) return;

  deleteEntry(tx, first);
  for (const other of others) removeEntry(tx, other);

  const [id, { isUnfinished, ...head }] = first;
  const all = parts.map(([, entry]) => entry);
  const merged: StoredEntry = {
    ...head,
    ...(isUnfinished && all.every(entry => entry.isUnfinished) && { isUnfinished }),
    changes: all.flatMap(({ changes }) => changes),
    count: all.reduce((sum, entry) => sum + rowCountOf(entry), 0),
  };
  putEntry(tx, [id, shortened(merged)]);
}

function canShorten(parts: readonly Listed[]): boolean {
  return parts.length > 1 || parts.some(([, entry]) => isWorthShortening(entry));
}

/** The listed parts of each entry. */
async function* newestFirst(
  ring: Tabring,
  { shards, beforeId }: Search,
): AsyncGenerator<readonly [Listed, ...Listed[]]> {
  const range = { prefix: ENTRY, after: beforeId, reverse: true, count: 100, shards };
  let parts: [Listed, ...Listed[]] | undefined;
  for await (const key of scan(ring, range, {})) {
    const part = listedOf(key);
    if (parts && publicIdOf(parts[0][0]) === publicIdOf(part[0])) {
      parts.push(part);
    } else {
      if (parts) yield parts;
      parts = [part];
    }
  }
  if (parts) yield parts;
}

function* inTransactions(entries: readonly Listed[]): Generator<Listed[]> {
  let batch: Listed[] = [];
  let keyCount = 0;
  for (const listed of entries) {
    batch.push(listed);
    keyCount += keyCountOf(listed[1]);
    if (keyCount < TRANSACTION_KEY_COUNT) continue;
    yield batch;
    batch = [];
    keyCount = 0;
  }
  if (batch.length > 0) yield batch;
}

async function sizeOfListed(ring: Tabring, [id, listed]: Listed): Promise<Size> {
  const { byteCount, changeCount } = listed;
  if (byteCount && changeCount) return { bytes: byteCount, keyCount: 2 + changeCount };
  return sizeOfWhole((await wholeEntry(ring, id, listed)) ?? listed);
}

function sizeOfWhole(entry: StoredEntry): Size {
  return { bytes: bytesOf(entry), keyCount: 1 + entry.changes.length };
}
