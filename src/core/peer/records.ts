import type { StoreTable } from '../kernel/machine.ts';
import { ItemTable, parseHeld } from '../replication/content/item-table.ts';
import type { HeldItem } from '../replication/content/large-values.ts';
import type { UnreadItem } from '../replication/content/unread-item.ts';
import {
  LAST_WORDS_KEY,
  parseLastWords,
  type LastWordsRecord,
} from '../replication/views/last-words-message.ts';
import { ACQUAINTANCES_KEY, parseAcquaintances } from '../replication/lineage/acquaintances.ts';
import { NOTES_KEY, parseNotes, type NotesRecord } from '../replication/lineage/lineage-notes.ts';
import {
  IN_LOG_KEY,
  isStandbyRecord,
  REPLICA_AGE_KEY,
} from '../replication/standby/standby-key.ts';
import { Placement } from '../replication/views/placement.ts';
import {
  FORGOTTEN_KEY,
  parseBlock,
  parseForgotten,
  slotsOfBlock,
  type Forgotten,
  type SlotRecord,
} from '../replication/views/slot-records.ts';
import type { View } from '../replication/views/view.ts';
import { readTransactions } from '../transaction/transaction-records.ts';
import { parsePlace, PLACE_KEY, placeIn, type PeerPlace } from './place.ts';

/** The contents of a peer's store when it is opened. */
export type StoredContent = {
  /** The records of the peer's store, as they were read. */
  readonly records: readonly {
    readonly table: string;
    readonly key: string;
    readonly value: unknown;
  }[];
  /** Items that are not among the records. */
  readonly unread?: readonly UnreadItem[];
  /** Records that failed the store's check; without a key when that is lost, too. */
  readonly damaged?: readonly { readonly table: StoreTable; readonly key: string | null }[];
};

export type StoredRecords = ReturnType<typeof readRecords>;

/** The number of records between two pauses. */
const SLICE_COUNT = 128;

/**
 * Reads the store's records, except the peer's place. Records that failed the store's check, and those that no
 * release of tabring can have written, are damaged: they are left where they are, and their contents count as
 * lost.
 */
export function readRecords(content: StoredContent) {
  const items: HeldItem[] = [];
  const others = content.records.filter(record => !takeItem(record, items));
  return readOthers({ ...content, records: others }, items, null);
}

/** The same with pauses. With `terms`, it also fills the table of the items, which takes most of the time. */
export function* readInSteps(
  content: StoredContent,
  terms: PeerPlace['terms'] | null = placeIn(content)?.terms ?? null,
): Generator<void, StoredRecords> {
  const table = terms ? new ItemTable(new Placement(terms)) : null;
  const items: HeldItem[] = [];
  const others: StoredContent['records'][number][] = [];
  for (const [i, record] of content.records.entries()) {
    const item = takeItem(record, items);
    if (item) table?.put(item);
    else others.push(record);
    if (i % SLICE_COUNT === 0) yield;
  }
  let count = 0;
  for (const item of content.unread ?? []) {
    table?.load(item);
    if (++count % SLICE_COUNT === 0) yield;
  }
  return readOthers({ ...content, records: others }, items, table);
}

/** Adds the record to `items` and returns it, if it is a valid item. */
function takeItem(record: StoredContent['records'][number], items: HeldItem[]): HeldItem | null {
  const item = record.table === 'items' ? parseHeld(record.value) : null;
  if (item?.key !== record.key) return null;
  items.push(item);
  return item;
}

function readOthers(
  { records, unread = [], damaged = [] }: StoredContent,
  items: readonly HeldItem[],
  itemTable: ItemTable | null,
) {
  let notes: NotesRecord | null = null;
  let lastWords: LastWordsRecord | null = null;
  const slots: SlotRecord[] = [];
  let forgotten: Forgotten = new Map();
  const lost: { table: string; key: string | null }[] = [...damaged];
  const ofTransactions: { key: string; value: unknown }[] = [];
  for (const { table, key, value } of records) {
    if (table === 'meta') {
      // Without its notes a peer restores again what it had restored before.
      if (key === NOTES_KEY) notes = parseNotes(value);
      if (key === LAST_WORDS_KEY) lastWords = parseLastWords(value);
      const ofSlots = key === FORGOTTEN_KEY ? parseForgotten(value) : forgotten;
      if (ofSlots) forgotten = ofSlots;
      if (!ofSlots || (key === PLACE_KEY && parsePlace(value) === null)) lost.push({ table, key });
      continue;
    }
    if (table === 'transactions') {
      ofTransactions.push({ key, value });
      continue;
    }
    const block = table === 'cells' ? parseBlock(key, value) : null;
    if (block) slots.push(...block);
    else lost.push({ table, key });
  }
  const lostKeys = lost.filter(one => one.table === 'transactions').map(({ key }) => key);
  const transactions = readTransactions(ofTransactions, lostKeys);
  const damage = damageOf(lost.filter(one => one.table !== 'transactions'));
  const { parts, areLocksDamaged, areVotesLost } = transactions;
  if (areVotesLost) for (const { slot } of slots) damage.damagedSlots.push(slot);
  // What had been recovered of a slot is lost if its record is damaged once more.
  const lastChosen = new Map<number, View>();
  const damagedAgain = new Set(damage.damagedSlots);
  for (const [slot, last] of forgotten) {
    if (last && !damage.isAllDamaged && !damagedAgain.has(slot)) lastChosen.set(slot, last);
  }
  for (const slot of forgotten.keys()) damage.damagedSlots.push(slot);
  const kept = { items, unread, itemTable, slots, notes, lastWords, parts, areLocksDamaged };
  const met = records.find(({ table, key }) => table === 'meta' && key === ACQUAINTANCES_KEY);
  const replicas = {
    ...kept,
    ...damage,
    lastChosen,
    acquaintances: parseAcquaintances(met?.value),
    standby: standbyRecordsOf({ records, damaged }),
  };
  return { replicas, transactions, damagedCount: lost.length };
}

function standbyRecordsOf({ records, damaged = [] }: StoredContent) {
  const copy = new Map<string, unknown>();
  for (const { key } of damaged.filter(isStandbyRecord)) copy.set(key ?? '', null);
  for (const { key, value } of records.filter(isStandbyRecord)) copy.set(key, value);
  const age = records.find(({ table, key }) => table === 'meta' && key === REPLICA_AGE_KEY);
  const isInLog = [...records, ...damaged].some(
    ({ table, key }) => table === 'meta' && key === IN_LOG_KEY,
  );
  return { copy, replicaAge: age?.value, isInLog };
}

function damageOf(lost: readonly { table: string; key: string | null }[]) {
  const damagedKeys: string[] = [];
  const damagedSlots: number[] = [];
  let isAllDamaged = false;
  for (const { table, key } of lost) {
    if (table === 'items' && key !== null) damagedKeys.push(key);
    else if (table === 'cells' && key !== null && /^\d+$/.test(key)) {
      damagedSlots.push(...slotsOfBlock(Number(key)));
    } else if (table !== 'meta' || key === null || key === FORGOTTEN_KEY) {
      isAllDamaged = true; // It is not known what the record was, or which slots had been lost before.
    }
  }
  return { damagedKeys, damagedSlots, isAllDamaged };
}
