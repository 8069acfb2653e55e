import { assert, type StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import { Blocks, decodeBlock, type BlockRequest, type BlockRow } from './blocks.ts';
import { seal, unseal, type SealedChange } from './sealed-record.ts';

/** The object store of the journal, whose keys count up. */
export const JOURNAL = 'journal';

/**
 * Tables that change with every commit, and are journaled. The other tables change rarely, and are written directly.
 */
export const JOURNALED = ['items', 'transactions'] as const satisfies readonly StoreTable[];

/** Approximate maximum size of a journal record: larger ones could not be read again. */
const RECORD_BYTES_MAX = 2 ** 20;

/** Larger transactions are written to their table directly. Most end before they would be copied there. */
const LARGE_TRANSACTION_BYTES = 256 * 1024;

/** One portion of a compaction reads and writes about so many blocks; fewer must fit into a full store's reserve. */
const PORTION_BLOCKS = 8;
const TIGHT_PORTION_BLOCKS = 2;

/** The sizes by which a store arranges its records. Tests and simulations use small ones. */
export type Layout = {
  /** A compaction begins when the journal is larger than this, and larger than all blocks. */
  readonly journalBytes: number;
  readonly blockBytes: number;
  /** Larger values stay on disk. */
  readonly largeBytes: number;
  /**
   * For an opener that only fills an empty store, and writes each item once. Items then go straight into blocks, and
   * nothing of them stays in memory.
   */
  readonly isFilling?: boolean;
};

/** With its last row a block stays below 64 KiB, from where Chromium would keep it in a file of its own. */
export const LAYOUT: Layout = {
  journalBytes: 8 * 2 ** 20,
  blockBytes: 32 * 1024,
  largeBytes: 16 * 1024,
};

/** A request to an object store within a transaction. */
export type StoreRequest =
  | BlockRequest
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
  | { readonly type: 'delete'; readonly table: StoreTable | 'self'; readonly key: string }
  /** Deletes the records of the journal from one number up to another, both included. */
  | {
      readonly type: 'cut';
      readonly table: typeof JOURNAL;
      readonly from: number;
      readonly upTo: number;
    };

/**
 * An entry of a journal record for one place: its sealed value or head, `null` if deleted, `true` if the value is in
 * the table.
 */
type Row = readonly [table: number, key: string, value: Uint8Array | null | true];

/** A change that only the journal has, with the number of its record. `isInTable`: see `loadItem`. */
type Open = SealedChange & { readonly number: number; readonly isInTable?: boolean };

/**
 * Each request to IndexedDB costs a tenth of a millisecond, and a commit would need half a dozen at every owner. So
 * all changes of a write are one record of a journal. A compaction later moves the items to blocks, and the few
 * transactions that have not ended by then to their table. A large item has a record in the table `items`, and only
 * its head is in the journal or a block. This class makes the requests; it does no I/O.
 *
 * Records are numbered without gaps, and a page that takes over the store writes the next one. So the former page's
 * next write finds its number taken, and fails as a whole.
 *
 * Invariants: 1. the value of a place is the one in the last journal record that names it, else the one in a block,
 * else the one in its table; 2. a journal record is deleted only when its changes and those of all earlier records are
 * moved, or later records replace them; 3. the last record is never deleted, though it may be emptied, nor is the
 * empty one with which this opener took over; 4. a record that hides unknown keys stays until the peer has stored
 * that its cells must be relearned.
 */
export class Journal {
  readonly #layout: Layout;
  readonly #blocks: Blocks;
  /** By place, in the order of their records. */
  readonly #open = new Map<string, Open>();
  /** Places that have a record in their table. Most never get one, and then need no deletion. */
  readonly #inTable = new Set<string>();
  /** The record with which this opener took over. */
  readonly #first: number;
  #next: number;
  #bytes = 0;
  /** The last record that has rows; 0 if there is none. */
  #lastFilled = 0;
  /** During a compaction: the last record that it moves. */
  #foldUpTo: number | null = null;
  /** The blocks that were read for the next portion of the compaction, and its size. */
  #portion: { readonly old: Map<number, BlockRow[]>; readonly bytes: number } | null = null;
  /** Null unless unknown keys are lost; then the unreadable blocks, if any. */
  #lost: Map<number, BlockRow[]> | null = null;

  /** `number`: that of the last record, which this opener has written. It must not know of later records. */
  constructor(number: number, layout: Layout) {
    this.#first = number;
    this.#next = number + 1;
    this.#layout = layout;
    this.#blocks = new Blocks(layout.blockBytes);
  }

  /** Whether a compaction may begin, and has work. Only then can a replaced or deleted value still be in the store. */
  get isFilled(): boolean {
    return (this.#lastFilled > 0 || this.#open.size > 0) && !this.#lost && !this.isFolding;
  }

  /** Whether a compaction must begin now. The limit grows with the store, all of which it may have to rewrite. */
  get isDue(): boolean {
    return this.isFilled && this.#bytes > Math.max(this.#layout.journalBytes, this.#blocks.bytes);
  }

  get isFolding(): boolean {
    return this.#foldUpTo !== null;
  }

  /** What the store holds outside the journal: the size of its blocks, and the number of separate records. */
  get folded(): { readonly blockBytes: number; readonly recordCount: number } {
    return { blockBytes: this.#blocks.bytes, recordCount: this.#inTable.size };
  }

  /** The changes that only the journal has. */
  changes(): Iterable<SealedChange> {
    return this.#open.values();
  }

  /** Loading, step 1: notes a record of a journaled table. */
  loadKey(table: StoreTable, key: string): void {
    this.#inTable.add(placeOf(table, key));
  }

  /** Step 2: returns the rows of a block; null if its keys are lost. */
  loadBlock(number: number, stored: unknown): BlockRow[] | null {
    const rows = decodeBlock(number, stored);
    this.#blocks.add(number, rows ?? []);
    if (!rows) (this.#lost ??= new Map()).set(number, []);
    return rows;
  }

  /** Step 3, in the order of the numbers: replays a record; false if it is damaged. */
  loadRecord(number: number, stored: unknown): boolean {
    this.#bytes += stored instanceof Uint8Array ? stored.length : 0;
    const rows = parseRows(unseal(JOURNAL, String(number), stored)?.value);
    if (rows?.length !== 0) this.#lastFilled = number;
    if (!rows) this.#lost ??= new Map();
    for (const row of rows ?? []) this.#note(row, number);
    return rows !== null;
  }

  /**
   * Step 4: the next compaction moves this item to a block, and deletes its record in the table unless it has a head.
   * That converts a store of an earlier version, or an imported one, which has all items in the table.
   */
  loadItem(change: SealedChange): void {
    const place = placeOf('items', change.key);
    const { number = this.#first } = this.#open.get(place) ?? {};
    this.#open.set(place, {
      ...change,
      value: change.head ?? change.value,
      number,
      isInTable: !change.head,
    });
  }

  /** Begins a compaction of the journal's present content. It advances by `wanted` and `offer`. */
  fold(): void {
    this.#foldUpTo = this.#next - 1;
    this.#bytes = 0;
  }

  /** The blocks that the next portion of the compaction rewrites. `isTight`: the store is full. */
  wanted(isTight: boolean): number[] {
    const { unfilled } = this.#blocks;
    const wanted = new Set(unfilled === null ? [] : [unfilled]);
    let bytes = this.#portionBytes(isTight);
    for (const change of this.#open.values()) {
      if (bytes <= 0 || change.number > (this.#foldUpTo ?? -1)) break;
      const number = this.#blockOf(change);
      bytes -= bytesOf(change);
      if (number === undefined || wanted.has(number)) continue;
      wanted.add(number);
      bytes -= this.#layout.blockBytes;
    }
    return [...wanted];
  }

  /** Takes the wanted blocks as they were read; the next write rewrites them. False if one of them is damaged. */
  offer(blocks: readonly (readonly [number, unknown])[], isTight: boolean): boolean {
    const old = new Map<number, BlockRow[]>();
    for (const [number, stored] of blocks) {
      const rows = decodeBlock(number, stored);
      if (!rows) return false;
      old.set(number, rows);
    }
    this.#portion = { old, bytes: this.#portionBytes(isTight) };
    return true;
  }

  /** The requests that write these changes in one transaction; as few as possible. */
  write(changes: readonly SealedChange[]): StoreRequest[] {
    const { isFilling } = this.#layout;
    const requests = isFilling ? this.#fill(changes) : [];
    let rows: Row[] = [];
    let bytes = 0;
    for (const change of changes) {
      if (isFilling && change.table === 'items') continue;
      const row = this.#rowOf(change, requests);
      if (!row) continue;
      rows.push(row);
      bytes += row[1].length + (row[2] instanceof Uint8Array ? row[2].length : 0);
      if (bytes < RECORD_BYTES_MAX) continue;
      requests.push(this.#add(rows));
      rows = [];
      bytes = 0;
    }
    // A record without rows is written for its number.
    if (rows.length > 0 || requests.length > 0 || this.#portion) requests.push(this.#add(rows));
    // The first cells that a peer writes after it was told of lost keys are all its cells, marked for relearning.
    if (this.#lost && changes.some(({ table }) => table === 'cells')) {
      requests.push(...this.#blocks.rewrite(this.#lost, new Map()));
      this.#lost = null;
      this.#bytes = Infinity; // Only a compaction removes a damaged record of the journal.
    }
    return [...requests, ...this.#movePortion()];
  }

  #fill(changes: readonly SealedChange[]): StoreRequest[] {
    const requests: StoreRequest[] = [];
    const items = new Map<string, Uint8Array>();
    for (const { table, key, value, head } of changes) {
      if (table !== 'items' || !value) continue;
      if (head) requests.push({ type: 'put', table, key, value });
      items.set(key, head ?? value);
    }
    return [...requests, ...this.#blocks.append(items)];
  }

  /** Adds the request to the change's table, if it needs one, and returns its row, if it has one. */
  #rowOf(change: SealedChange, requests: StoreRequest[]): Row | null {
    const { table, key, value, head } = change;
    const number = JOURNALED.findIndex(one => one === table);
    const isLarge = table === 'transactions' && (value?.length ?? 0) > LARGE_TRANSACTION_BYTES;
    if (number < 0 || isLarge || head) requests.push(this.#toTable(change));
    // The former value is deleted at once: a full store needs the room, and a start would read a transaction's.
    else if (this.#inTable.has(placeOf(table, key))) requests.push(this.#toTable({ table, key }));
    return number < 0 ? null : [number, key, isLarge || (head ?? value ?? null)];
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
    this.#open.delete(place);
    if (value === true) return;
    const change = { table, key, value: value ?? undefined, number };
    const isNowhere = !value && !this.#inTable.has(place) && this.#blockOf(change) === undefined;
    if (!isNowhere) this.#open.set(place, change);
  }

  /** Moves the oldest changes, and deletes their records in the same transaction, so that the store does not grow. */
  #movePortion(): StoreRequest[] {
    if (!this.#portion) return [];
    const { old } = this.#portion;
    let { bytes } = this.#portion;
    this.#portion = null;
    const requests: StoreRequest[] = [];
    const items = new Map<string, Uint8Array | undefined>();
    const move = (change: Open): void => {
      const { table, key, value } = change;
      this.#open.delete(placeOf(table, key));
      if (table === 'items') items.set(key, value);
      if (table !== 'items') requests.push(this.#toTable(change));
      else if (change.isInTable) requests.push(this.#toTable({ table, key }));
    };
    for (const change of this.#open.values()) {
      const number = this.#blockOf(change);
      // Writes since `wanted` may have changed which blocks are needed.
      const isRead = number === undefined || old.has(number);
      if (!isRead || bytes <= 0 || change.number > (this.#foldUpTo ?? -1)) break;
      bytes -= bytesOf(change);
      move(change);
    }
    // All changes of these blocks are moved now, so that a compaction rewrites a block only once.
    for (const [key] of [...old.values()].flat()) {
      const change = this.#open.get(placeOf('items', key));
      if (change) move(change);
    }
    if (items.size > 0) requests.push(...this.#blocks.rewrite(old, items));
    return [...requests, ...this.#cut()];
  }

  #portionBytes(isTight: boolean): number {
    return (isTight ? TIGHT_PORTION_BLOCKS : PORTION_BLOCKS) * this.#layout.blockBytes;
  }

  #blockOf({ table, key }: SealedChange): number | undefined {
    return table === 'items' ? this.#blocks.numberOf(key) : undefined;
  }

  #toTable({ table, key, value }: SealedChange): StoreRequest {
    if (value) this.#inTable.add(placeOf(table, key));
    else this.#inTable.delete(placeOf(table, key));
    return value ? { type: 'put', table, key, value } : { type: 'delete', table, key };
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

/** A request costs about as much as a kilobyte, and a change of a transaction needs one. */
function bytesOf({ table, key, value, isInTable }: Open): number {
  return key.length + (value?.length ?? 0) + (table !== 'items' || isInTable ? 1_024 : 0);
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
