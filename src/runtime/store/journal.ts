import { assert, type Change, type StoreTable } from '../../kernel/machine.ts';
import type { Value } from '../../kernel/value.ts';
import type { DamagedRecord } from './peer-store.ts';
import { seal, unseal } from './sealed-record.ts';

/** The object store of the journal, whose keys count up. */
export const JOURNAL = 'journal';

/**
 * Tables that change with every commit, and are journaled. The other tables change rarely, and are written directly.
 */
const JOURNALED: readonly StoreTable[] = ['items', 'transactions'];

/** Approximate maximum size of a journal record: larger ones could not be read again. */
const RECORD_BYTES_MAX = 2 ** 20;

/** Larger values are written to their tables directly: writing them twice costs more than a request. */
const LARGE_BYTES = 16 * 1024;

/** The same for transactions, most of which end before they would be copied to their table. */
const LARGE_TRANSACTION_BYTES = 256 * 1024;

/** Number of journaled values that each write copies to their tables, besides two for each of its own changes. */
const FOLDED_COUNT = 16;

/** The approximate size of the values that a write without changes copies to their tables. */
const FOLDED_BYTES = 64 * 1024;

/** Size of the journal after which its content is copied to the tables. */
export const JOURNAL_BYTES_MAX = 8 * 2 ** 20;

/** A request to an object store within a transaction. */
export type StoreRequest =
  /** Fails, and aborts the transaction, if there is a record with this number: then another page owns the store. */
  | {
      readonly type: 'add';
      readonly table: typeof JOURNAL;
      readonly key: number;
      readonly value: Uint8Array;
    }
  | {
      readonly type: 'put';
      readonly table: StoreTable | typeof JOURNAL | 'self';
      readonly key: string | number;
      readonly value: Uint8Array;
    }
  | { readonly type: 'delete'; readonly table: StoreTable; readonly key: string }
  /** Deletes the records of the journal from one number up to another, both included. */
  | {
      readonly type: 'cut';
      readonly table: typeof JOURNAL;
      readonly from: number;
      readonly upTo: number;
    };

/** A record as it was read: sealed, unless it was damaged. */
export type Entry = { readonly table: StoreTable; readonly key: unknown; readonly value: unknown };

/**
 * An entry of a journal record for one place: its sealed value, `null` if deleted, `true` if the value is in the
 * table.
 */
type Row = readonly [table: number, key: string, value: Uint8Array | null | true];

/** A sealed change that its table does not have yet, with the number of the journal record that has it. */
type Open = Change & { readonly number: number };

/**
 * Each request to IndexedDB costs a tenth of a millisecond, and a commit would need half a dozen at every owner. So
 * all changes of a write are one record of a journal, and are copied to their tables later: most of them have been
 * replaced or deleted by then.
 *
 * Records are numbered without gaps, and a page that takes over the store writes the next one. So the former page's
 * next write finds its number taken, and fails as a whole.
 *
 * Invariants: 1. the value of a place is the one in the last journal record that names it, else the one in its table;
 * 2. a journal record is deleted only when the tables have all its changes and those of all earlier records, or later
 * records replace them; 3. the last record is never deleted, though it may be emptied, nor is the empty one with which
 * this opener took over.
 */
export class Journal {
  readonly #bytesMax: number;
  /** By place, in the order of their records. */
  readonly #open = new Map<string, Open>();
  /** Transactions that have a record in their table. Most end before they get one, and then need no deletion. */
  readonly #inTable = new Set<string>();
  /** The record with which this opener took over. */
  readonly #first: number;
  #next: number;
  #bytes = 0;
  /** The last record that has rows; 0 if there is none. */
  #lastFilled = 0;
  /** While records are being copied to the tables: the last one of them. */
  #foldUpTo: number | null = null;

  /** `number`: that of the last record, which this opener has written. It must not know of later records. */
  constructor(number: number, bytesMax = JOURNAL_BYTES_MAX) {
    this.#first = number;
    this.#next = number + 1;
    this.#bytesMax = bytesMax;
  }

  /** Whether the journal holds changes. Only then can a replaced or deleted value still be in the store. */
  get isFilled(): boolean {
    return this.#lastFilled > 0;
  }

  get isFolding(): boolean {
    return this.#foldUpTo !== null;
  }

  /** Begins to move the journal's present content to the tables; each of the next writes moves a part. */
  fold(): void {
    this.#foldUpTo = this.#next - 1;
    this.#bytes = 0;
  }

  /**
   * Combines the tables and the journal as they were read to the content of the store, from which the journal
   * continues.
   */
  read(
    tables: readonly Entry[],
    journal: readonly (readonly [number, unknown])[],
  ): { readonly entries: Entry[]; readonly damaged: readonly DamagedRecord[] } {
    const found = new Map<string, Entry>();
    for (const entry of tables) {
      const { table, key } = entry;
      if (typeof key !== 'string') continue; // No peer writes such keys.
      found.set(placeOf(table, key), entry);
      if (table === 'transactions') this.#inTable.add(placeOf(table, key));
    }
    let isDamaged = false;
    for (const [number, sealed] of journal) {
      this.#bytes += sealed instanceof Uint8Array ? sealed.length : 0;
      const rows = parseRows(unseal(JOURNAL, String(number), sealed)?.value);
      isDamaged ||= rows === null;
      if (rows?.length !== 0) this.#lastFilled = number;
      for (const row of rows ?? []) this.#note(row, number);
    }
    for (const [place, { table, key, value }] of this.#open) {
      if (value === undefined) found.delete(place);
      else found.set(place, { table, key, value });
    }
    if (!isDamaged) return { entries: [...found.values()], damaged: [] };
    this.fold(); // Once all of it is in the tables, no damaged journal record is needed any more.
    // It is unknown which places the damaged record named.
    const damaged = JOURNALED.map(table => ({ table, key: null }));
    return { entries: [...found.values()], damaged };
  }

  /**
   * The requests that write sealed changes in one transaction; as few as possible. `isTight`: the store is full, so
   * items replace those in their table at once, and nothing else is moved there.
   */
  write(changes: readonly Change[], isTight = false): StoreRequest[] {
    if (changes.length === 0) return this.isFolding ? [this.#add([]), ...this.#foldRecords()] : [];
    const requests: StoreRequest[] = [];
    let rows: Row[] = [];
    let bytes = 0;
    for (const change of changes) {
      const { table, key } = change;
      const value = change.value as Uint8Array | undefined; // Sealed.
      const largeBytes = table === 'transactions' ? LARGE_TRANSACTION_BYTES : LARGE_BYTES;
      const isDirect = isTight && table === 'items';
      const isLarge = value !== undefined && (isDirect || value.length > largeBytes);
      const number = JOURNALED.indexOf(table);
      if (number < 0 || isLarge || isDirect) requests.push(toTable(change));
      if (number < 0) continue;
      rows.push([number, key, isLarge ? true : (value ?? null)]);
      bytes += key.length + (isLarge ? 0 : (value?.length ?? 0));
      if (bytes < RECORD_BYTES_MAX) continue;
      requests.push(this.#add(rows));
      [rows, bytes] = [[], 0];
    }
    // A record without rows is written for its number.
    if (rows.length > 0 || requests.length > 0) requests.push(this.#add(rows));
    if (isTight) return requests;
    if (this.#bytes > this.#bytesMax && !this.isFolding) this.fold();
    return [...requests, ...this.#foldSome(FOLDED_COUNT + 2 * changes.length)];
  }

  #add(rows: readonly Row[]): StoreRequest {
    const number = this.#next++;
    const record = sealRows(number, rows);
    for (const row of rows) this.#note(row, number);
    if (rows.length > 0) this.#lastFilled = number;
    this.#bytes += record.length;
    return { type: 'add', table: JOURNAL, key: number, value: record };
  }

  #note([tableNumber, key, value]: Row, number: number): void {
    const table = JOURNALED[tableNumber] as StoreTable;
    const place = placeOf(table, key);
    const isNowhere = table === 'transactions' && !this.#inTable.has(place);
    if (value === true) this.#inTable.add(place);
    this.#open.delete(place);
    if (value === true || (value === null && isNowhere)) return;
    this.#open.set(place, { table, key, value: value ?? undefined, number });
  }

  /** Moves so many changes, beside those of a write. */
  #foldSome(count: number): StoreRequest[] {
    const upTo = this.#foldUpTo;
    if (upTo === null) return [];
    const requests: StoreRequest[] = [];
    for (const [place, change] of this.#open) {
      if (change.number > upTo) break;
      if (requests.length === count) return requests;
      requests.push(this.#move(place, change));
    }
    return [...requests, ...this.#cut()];
  }

  /** Moves whole records, and deletes them in the same transaction: so the store does not grow, which a full one cannot. */
  #foldRecords(): StoreRequest[] {
    const requests: StoreRequest[] = [];
    let [bytes, number] = [0, 0];
    for (const [place, change] of this.#open) {
      if (bytes >= FOLDED_BYTES && change.number > number) break;
      ({ number } = change);
      bytes += place.length + ((change.value as Uint8Array | undefined)?.length ?? 0);
      requests.push(this.#move(place, change));
    }
    return [...requests, ...this.#cut()];
  }

  #move(place: string, change: Change): StoreRequest {
    this.#open.delete(place);
    if (change.value === undefined) this.#inTable.delete(place);
    else if (change.table === 'transactions') this.#inTable.add(place);
    return toTable(change);
  }

  /** Deletes the records before the first one that is still needed. */
  #cut(): StoreRequest[] {
    const last = this.#next - 1;
    const [oldest] = this.#open.values();
    const needed = oldest?.number ?? Infinity;
    const upTo = Math.min(needed, last) - 1;
    const ranges = [
      { from: 0, upTo: Math.min(upTo, this.#first - 1) },
      { from: this.#first + 1, upTo },
    ];
    const requests = ranges
      .filter(range => range.from <= range.upTo)
      .map((range): StoreRequest => ({ type: 'cut', table: JOURNAL, ...range }));
    if (!oldest && this.#lastFilled === last) {
      requests.push({ type: 'put', table: JOURNAL, key: last, value: emptyRecord(last) });
    }
    if (needed > this.#lastFilled) this.#lastFilled = 0;
    if (needed > (this.#foldUpTo ?? 0)) this.#foldUpTo = null;
    return requests;
  }
}

/** An empty record with this number. */
export function emptyRecord(number: number): Uint8Array {
  return sealRows(number, []);
}

function sealRows(number: number, rows: readonly Row[]): Uint8Array {
  const record = seal(JOURNAL, String(number), rows);
  assert(record !== null, 'what is sealed can be sealed again');
  return record;
}

function toTable({ table, key, value }: Change): StoreRequest {
  if (value === undefined) return { type: 'delete', table, key };
  return { type: 'put', table, key, value: value as Uint8Array };
}

function placeOf(table: StoreTable, key: string): string {
  return `${table} ${key}`;
}

/** Parses the rows of a record; null for a value that no store of ours wrote. */
function parseRows(value: Value | undefined): readonly Row[] | null {
  if (!Array.isArray(value)) return null;
  const isRow = (row: unknown): row is Row => {
    if (!Array.isArray(row) || row.length !== 3) return false;
    const [table, key, stored] = row as readonly unknown[];
    const isPlace = typeof table === 'number' && table in JOURNALED && typeof key === 'string';
    return isPlace && (stored === null || stored === true || stored instanceof Uint8Array);
  };
  return value.every(isRow) ? value : null;
}
