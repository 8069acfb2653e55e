import type { Tabring } from '../../../index.ts';
import { CollectionError } from '../model/errors.ts';
import { fieldsOf, rowName, type RowChange } from '../support/row-changes.ts';
import type { StoreCallOptions } from '../support/store.ts';
import type { StoredChange } from './changes.ts';
import { ENTRY, ID_LENGTH, POINTER, prefixOf, scan, shardOf, wholeEntry } from './entries.ts';
import type { StoredEntry } from './entries.ts';

/** Each row's list costs a read of every shard. A read costs about as much as this many keys in its answer. */
const KEYS_PER_READ = 20;

/** A change of the entry that is to be reverted, as it is stored and in this page's version. */
export type OwnChange = { readonly stored: StoredChange; readonly current: RowChange };

/**
 * Throws `changed` if a later entry that has not been taken back has changed the same field, or the same row as a whole.
 * The rows cannot show that when the later edit has set the same values again.
 *
 * The transaction of the revert must have read the rows before. An edit that this check misses then makes it conflict.
 */
export async function checkLaterEdits(
  store: Tabring,
  { id, changes }: { readonly id: string; readonly changes: readonly OwnChange[] },
  options: StoreCallOptions,
): Promise<void> {
  const byRow = new Map(changes.map(one => [rowName(one.stored.of, one.stored.id), one]));
  const reverted = new Set<string | undefined>();
  for (const [laterId, entry] of await laterEntries(store, id, changes, options)) {
    if (reverted.has(laterId)) continue;
    reverted.add(entry.reverts);
    // A revert and its entry leave nothing. That of an earlier entry is an edit like any other.
    if (entry.reverts !== undefined && entry.reverts > id) continue;
    for (const later of entry.changes) {
      const own = byRow.get(rowName(later.of, later.id));
      if (!own || !overlaps(own, later)) continue;
      const row = `the row ${JSON.stringify(later.id)} of ${later.of}`;
      throw new CollectionError(
        'changed',
        `${row} has been changed since, by the entry ${laterId}`,
      );
    }
  }
}

/** The entries of these rows after this one, newest first. */
async function laterEntries(
  store: Tabring,
  id: string,
  changes: readonly OwnChange[],
  options: StoreCallOptions,
): Promise<(readonly [id: string, entry: StoredEntry])[]> {
  const rows = new Set(changes.map(({ stored }) => prefixOf({ ...stored, collection: stored.of })));
  const isCheaperWhole =
    rows.size > 1 &&
    (await store.partition(shardOf(id)).size(options)).rows < KEYS_PER_READ * rows.size;
  const lists = isCheaperWhole
    ? [{ prefix: POINTER, count: Infinity }]
    : Array.from(rows, prefix => ({ prefix, after: id, count: 100 }));
  const ids = new Set<string>();
  await Promise.all(
    lists.map(async list => {
      for await (const [rest] of scan(store, { ...list, reverse: false }, options)) {
        const key = list.prefix + rest;
        const row = key.slice(0, -ID_LENGTH);
        const laterId = key.slice(-ID_LENGTH);
        if (laterId > id && rows.has(row)) ids.add(laterId);
      }
    }),
  );
  const read = async (laterId: string) => {
    const listed = await store.partition(shardOf(laterId)).get(ENTRY + laterId, options);
    const entry = await wholeEntry(store, laterId, listed, options);
    return entry ? [[laterId, entry] as const] : [];
  };
  return (await Promise.all([...ids].sort().reverse().map(read))).flat();
}

function overlaps({ stored, current }: OwnChange, later: StoredChange): boolean {
  if (!stored.before || !stored.after || !later.before || !later.after) return true;
  const fields = new Set([
    ...Object.keys({ ...stored.before, ...stored.after }),
    ...fieldsOf(current),
  ]);
  return Object.keys({ ...later.before, ...later.after }).some(field => fields.has(field));
}
