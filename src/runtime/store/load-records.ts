import type { StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import type { UnreadItem } from '../../core/replication/content/unread-item.ts';
import { isOriginsKey } from '../../core/replication/lineage/origins-key.ts';
import { BLOCKS } from './blocks.ts';
import { JOURNAL, JOURNALED, type Journal } from './journal.ts';
import type { DamagedRecord, StoreRecord } from './peer-store.ts';
import { HEADS, sealHead, unreadItem, unseal } from './sealed-record.ts';

export type TableName = StoreTable | typeof JOURNAL | typeof BLOCKS;

/** A record as it was read. The value is undefined if it could not be read. */
export type Pair<Key = unknown> = readonly [key: Key, value: unknown];

/** The records of a store in the order of their keys. Of the table `items` only the keys are needed. */
export type Found = ReadonlyMap<TableName, readonly Pair[]>;

export type LoadOptions = {
  /** A new journal, which continues from what is loaded. */
  readonly journal: Journal;
  readonly largeBytes: number;
  /** Large items: `skip` returns their heads; `check` reads them, and returns their heads; `keep` returns them. */
  readonly values: 'skip' | 'check' | 'keep';
  /** With more items than this, the small ones are returned as `unread`. */
  readonly decodedCountMax?: number;
};

export type Loaded = {
  readonly records: StoreRecord[];
  readonly unread: UnreadItem[];
  readonly damaged: DamagedRecord[];
  /** The approximate size of the items and transactions. */
  bytes: number;
};

/** Yields the keys of the items that it needs from their table, or none to allow a pause. */
type Steps<T> = Generator<readonly string[], T, readonly Pair<string>[]>;

/** The number of small records between two pauses, and of records of unknown size that are read at once. */
const SLICE_COUNT = 256;
const READ_COUNT = 32;

/** A step of the peer that needs all slots decodes all unread items, and blocks the page meanwhile. */
const UNREAD_COUNT_MAX = 65_536;

/** Combines tables, blocks and journal to the content of a store, and separates valid from damaged records. */
export function* loadRecords(found: Found, options: LoadOptions): Steps<Loaded> {
  const loaded: Loaded = { records: [], unread: [], damaged: [], bytes: 0 };
  // No peer writes other keys, and no damage turns text into a number: another script wrote such a record.
  const tableOf = (table: StoreTable): Map<string, unknown> =>
    new Map(found.get(table)?.filter((pair): pair is Pair<string> => typeof pair[0] === 'string'));
  const inTable = tableOf('items');
  const sealed = { items: new Map<string, unknown>(), transactions: tableOf('transactions') };
  for (const key of inTable.keys()) options.journal.loadKey('items', key);
  for (const key of sealed.transactions.keys()) options.journal.loadKey('transactions', key);
  const stale = yield* replay(found, options.journal, sealed, loaded);
  for (const key of stale.filter(one => inTable.has(one))) {
    options.journal.loadItem({ table: 'items', key });
    inTable.delete(key);
  }
  yield* unsealAll('meta', tableOf('meta'), loaded);
  const wanted = yield* unsealItems(sealed.items, inTable, options, loaded);
  yield* readItems(wanted, options, loaded);
  yield* unsealAll('cells', tableOf('cells'), loaded);
  yield* unsealAll('transactions', sealed.transactions, loaded);
  return loaded;
}

/** Applies the blocks and the journal to `sealed`. Returns the keys of the items that the journal deletes. */
function* replay(
  found: Found,
  journal: Journal,
  sealed: Record<(typeof JOURNALED)[number], Map<string, unknown>>,
  loaded: Loaded,
): Steps<string[]> {
  const lost = new Set<StoreTable>();
  for (const name of [BLOCKS, JOURNAL] as const) {
    for (const [number, stored] of found.get(name) ?? []) {
      if (typeof number !== 'number') continue;
      loaded.bytes += stored instanceof Uint8Array ? stored.length : 0;
      if (name === BLOCKS) {
        const rows = journal.loadBlock(number, stored);
        if (!rows) lost.add('items');
        for (const [key, row] of rows ?? []) sealed.items.set(key, row);
      } else if (!journal.loadRecord(number, stored)) JOURNALED.forEach(table => lost.add(table));
      yield [];
    }
  }
  for (const table of lost) loaded.damaged.push({ table, key: null });
  const deleted: string[] = [];
  let count = 0;
  for (const { table, key, value } of journal.changes()) {
    const records = table === 'items' ? sealed.items : sealed.transactions;
    if (value) records.set(key, value);
    else records.delete(key);
    if (!value && table === 'items') deleted.push(key);
    if (++count % SLICE_COUNT === 0) yield [];
  }
  return deleted;
}

/** Adds the items of the blocks and the journal. Returns the keys of those that must be read from the table. */
function* unsealItems(
  rows: ReadonlyMap<string, unknown>,
  inTable: ReadonlyMap<string, unknown>,
  { journal, largeBytes, values, decodedCountMax = Infinity }: LoadOptions,
  loaded: Loaded,
): Steps<string[]> {
  const wanted = [...inTable.keys()].filter(key => !rows.has(key));
  // A lost record of the journal may have had a later head.
  const isTrusted = values === 'skip' && !loaded.damaged.some(({ key }) => key === null);
  const isLazy = isTrusted && rows.size > decodedCountMax;
  let count = 0;
  for (const [key, row] of rows) {
    if (++count % SLICE_COUNT === 0) yield [];
    const isInTable = inTable.has(key);
    const mayWait = isLazy && loaded.unread.length < UNREAD_COUNT_MAX;
    const checked = mayWait && !isInTable && !isOriginsKey(key) && unreadItem(key, row);
    if (checked) {
      loaded.unread.push(checked);
      continue;
    }
    const item = unseal('items', key, row);
    const head = !item && isInTable && isTrusted ? unseal(HEADS, key, row)?.value : null;
    if (item && isInTable) journal.loadItem({ table: 'items', key, value: row as Uint8Array });
    if (head) loaded.bytes += largeBytes;
    if (item || head || !isInTable) add(loaded, 'items', key, head ?? item?.value);
    else wanted.push(key);
  }
  return wanted;
}

function* readItems(keys: readonly string[], options: LoadOptions, loaded: Loaded): Steps<void> {
  const { journal, largeBytes, values } = options;
  for (let from = 0; from < keys.length; from += READ_COUNT) {
    for (const [key, stored] of yield keys.slice(from, from + READ_COUNT)) {
      const record = unseal('items', key, stored)?.value;
      if (record === undefined) {
        add(loaded, 'items', key, record);
        continue;
      }
      const value = stored as Uint8Array;
      const head = sealHead(key, record, value, largeBytes);
      journal.loadItem(head ? { table: 'items', key, head } : { table: 'items', key, value });
      const short = values === 'keep' ? null : unseal(HEADS, key, head)?.value;
      add(loaded, 'items', key, short ?? record);
      loaded.bytes += value.length;
      if (head) yield [];
    }
  }
}

function* unsealAll(table: StoreTable, sealed: Map<string, unknown>, loaded: Loaded): Steps<void> {
  for (const [key, stored] of sealed) {
    add(loaded, table, key, unseal(table, key, stored)?.value);
    yield [];
  }
}

function add(loaded: Loaded, table: StoreTable, key: string, value: Value | undefined): void {
  if (value === undefined) loaded.damaged.push({ table, key });
  else loaded.records.push({ table, key, value });
}
