import { deleteInBatches } from '../writes/delete-all.ts';
import { checks, CollectionError, invalid } from '../errors.ts';
import { withFolded, type Folded } from '../indexes/folded.ts';
import {
  indexKey,
  partOf,
  rowKey,
  type IndexEntry,
  type RowId,
  type StoredRow,
} from '../indexes/index-entry.ts';
import { findIndex, type IndexDeclaration } from '../layout.ts';
import {
  observeQuery,
  type ObservedContext,
  type QueryObserver,
  type QueryObserverPorts,
} from './observe-query.ts';
import { noIndex, orderOf, planQuery, type Plan, type QuerySpec } from './query-plan.ts';
import type {
  ObserveRowsOptions,
  Page,
  PageOptions,
  ReadOptions,
  RowsDetails,
} from './query-types.ts';
import { meets, RowOrder, type RowPage, type RowWindow } from './row-order.ts';
import type { NewRow } from '../writes/row-writer.ts';
import { behind, compareKeys, encodeKey } from '../runs/sort-key.ts';
import { WHOLE, type MapEntry, type OnRun, type SortedMap } from '../runs/sorted-map.ts';
import { isSameValue } from '../values/same-value.ts';
import { bulkOptions, callOptions, type StoreCallOptions } from '../store.ts';

const PAGE_SIZE = 50;
const PAGE_SIZES = [1, 1_000] as const;

export interface QueryContext extends ObservedContext {
  readonly indexes: readonly IndexDeclaration[];
  /** Resolves when the collection is there, with the indexes that the code declares. */
  open(options?: StoreCallOptions): Promise<void>;
  /** Resolves when rows that older pages have written are in their place in this index. */
  catchUp(index: IndexDeclaration, options: StoreCallOptions, onRun?: OnRun): Promise<void>;
  /** Runs a write of any rows in its turn among this tab's writes. */
  inTurn<T>(work: () => Promise<T>, options: StoreCallOptions): Promise<T>;
}

type OrderField<Row> = (keyof Row & string) | Folded<keyof Row & string>;

/** Hear of the runs that a reading depends on. */
type Watch = { readonly onRun?: OnRun; readonly onBacklog?: OnRun };

export interface QueryOptions extends QuerySpec {
  readonly isReversed: boolean;
  readonly isScanAllowed: boolean;
}

type Found = { readonly key: string; readonly row: StoredRow };
type Rest = Pick<Plan, 'from' | 'to'>;
type FoundPage = { readonly found: readonly Found[]; readonly end: string | null };

/**
 * An immutable query on a collection. Creating it reads nothing; `page`, `all`, `count` and `observe` each read the
 * current rows.
 */
export class Query<Row> {
  readonly #context: QueryContext;
  readonly #options: QueryOptions;

  /** Use `Collection.where` to create a query. */
  constructor(context: QueryContext, options: QueryOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** The primary key field of the collection. */
  get key(): string {
    return this.#context.key;
  }

  /** Whether both queries have the same collection, conditions and order. */
  isSameAs(other: Query<Row>): boolean {
    const isOneCollection = this.#context.layout === other.#context.layout;
    return isOneCollection && isSameValue(plain(this.#options), plain(other.#options));
  }

  /** Returns a query that sorts by these fields: ascending, or descending with `reverse`. */
  orderBy(
    fields: OrderField<Row> | readonly OrderField<Row>[],
    { reverse = false }: { readonly reverse?: boolean } = {},
  ): Query<Row> {
    const order = typeof fields === 'string' ? [fields] : fields;
    if (!Array.isArray(order) || !order.every(field => typeof field === 'string')) {
      throw invalid(
        "orderBy must be called with a field name or an array of field names, as in orderBy('due')",
      );
    }
    return new Query(this.#context, { ...this.#options, order, isReversed: reverse });
  }

  /**
   * Reads one page of rows. Paging returns each row that keeps its position exactly once, even while other rows are
   * inserted or deleted.
   */
  async page(options: PageOptions = {}): Promise<Page<Row>> {
    const { size = PAGE_SIZE, after } = options;
    checks.integer('size', size, PAGE_SIZES);
    if (after === null) return { rows: [], end: null };
    const { rows, end, isLocal } = await this.#find({ size, after }, options);
    return { rows: rows as readonly Row[], end, ...(isLocal && { isLocal }) };
  }

  /** Reads all matching rows. */
  async all(options: ReadOptions = {}): Promise<Row[]> {
    return (await this.#find({ size: Infinity }, options)).rows as Row[];
  }

  /** Counts the matching rows by reading their index entries. */
  async count(options: ReadOptions = {}): Promise<number> {
    if (this.#context.offline || options.optimistic) return (await this.all(options)).length;
    const [plan, call] = [this.#plan(), callOptions(options)];
    if (plan === null) return (await this.#scan(call)).length;
    const map = await this.#open(plan, call);
    let count = 0;
    for await (const entries of map.pages(plan, call)) count += entries.length;
    return count;
  }

  /**
   * Deletes the matching rows in several transactions, and returns their number. A row that has stopped matching by
   * then is kept. If the call fails, some rows may be deleted.
   */
  async delete(options: StoreCallOptions = {}): Promise<number> {
    const call = bulkOptions(options);
    const { equal, ranges } = this.#options;
    const matches = async (stored: StoredRow): Promise<boolean> =>
      equal.size + ranges.size === 0 || meets(await this.#comparable(stored), this.#options);
    const work = (): Promise<number> =>
      deleteInBatches(this.#context, { found: this.#stored(call), matches }, call);
    return this.#context.inTurn(work, call);
  }

  /**
   * Calls back with the first rows, and again when they change. Changes in quick succession may be reported together.
   * Returns an unsubscribe function.
   */
  observe(
    observer: (rows: readonly Row[], details: RowsDetails) => void,
    options: ObserveRowsOptions = {},
  ): () => void {
    const { size = PAGE_SIZE } = options;
    checks.integer('size', size, PAGE_SIZES);
    checks.type('observer', observer, 'function');
    const { from, to } = this.#plan() ?? WHOLE; // Throws what would fail each time.
    const ports: QueryObserverPorts = {
      context: this.#context,
      order: this.#order(),
      size,
      range: { from, to },
      read: async (onRun, onBacklog) =>
        this.#present(await this.#read(size, undefined, {}, { onRun, onBacklog })),
    };
    return observeQuery(ports, observer as QueryObserver, options);
  }

  /** Reads from the ring or from the local copy, with or without pending writes. */
  async #find(window: RowWindow, options: ReadOptions): Promise<RowPage> {
    const { offline, pending } = this.#context;
    const { size, after } = window;
    const call = callOptions(options);
    const read = async (): Promise<RowPage> =>
      this.#present(
        await (size === Infinity ? this.#readWhole(call) : this.#read(size, after, call)),
      );
    if (!offline && !options.optimistic) return read();
    const [plan, order] = [this.#plan(), this.#order()];
    if (plan && after !== undefined) cut(plan, after, order.isReversed); // Throws for another query's cursor.
    if (offline) return offline(rows => rows.find({ order, window, read }, options));
    const view = pending.open(order, window);
    try {
      return view.draw(await read());
    } finally {
      view.close();
    }
  }

  #order(): RowOrder {
    return new RowOrder(this.#options, this.#plan(), this.key);
  }

  async #readWhole(options: StoreCallOptions): Promise<FoundPage> {
    const parts: (readonly Found[])[] = [];
    for await (const found of this.#readAll(options)) parts.push(found);
    return { found: this.#options.isReversed ? parts.flat().reverse() : parts.flat(), end: null };
  }

  async *#stored(options: StoreCallOptions): AsyncGenerator<readonly NewRow[]> {
    for await (const found of this.#readAll(options)) {
      yield found.map(({ row }) => ({ id: row[this.key] as RowId, row }));
    }
  }

  async #present({ found, end }: FoundPage): Promise<RowPage> {
    const rows = this.#eachOnce(found).map(row => this.#context.validator.read(row));
    return { rows: await Promise.all(rows), end };
  }

  /** A stored row with all that the conditions and the order refer to. */
  async #comparable(stored: StoredRow): Promise<StoredRow> {
    const { equal, ranges, order } = this.#options;
    const fields = [...equal.keys(), ...ranges.keys(), ...order];
    return withFolded([{ fields }], await this.#context.validator.current(stored));
  }

  /** A row that moves to another run while both are read is found twice. */
  #eachOnce(found: readonly Found[]): StoredRow[] {
    const { key } = this.#context;
    const last = new Map(found.map(({ row }) => [row[key], row]));
    return found.map(({ row }) => row).filter(row => last.get(row[key]) === row);
  }

  /** Null when all rows are to be read. */
  #plan(): Plan | null {
    const { key, indexes, name } = this.#context;
    const plan = planQuery(this.#options, indexes, key);
    if (plan === null && !this.#options.isScanAllowed) throw noIndex(name, this.#options);
    return plan;
  }

  async #open(plan: Plan, options: StoreCallOptions, onBacklog?: OnRun): Promise<SortedMap> {
    const { layout, open, name } = this.#context;
    await open(options);
    if (plan.index === null) return layout.rows;
    const known = findIndex(await layout.schema(1, options), plan.index);
    // Another tab may have completed it.
    const index = known?.isReady ? known : findIndex(await layout.readSchema(options), plan.index);
    if (index?.isReady) {
      await this.#context.catchUp(index, options, onBacklog);
      return layout.entries(index);
    }
    const subject = `the index of ${name} by ${plan.index.fields.join(', ')}`;
    if (index) {
      throw new CollectionError('index-building', `${subject} is not complete yet: await ready()`);
    }
    const advice = 'call ready() to build it again or to get the cause';
    throw new CollectionError(
      'no-index',
      `${subject} was dropped or could not be built: ${advice}`,
    );
  }

  async #read(
    size: number,
    after: string | undefined,
    options: StoreCallOptions,
    { onRun, onBacklog }: Watch = {},
  ): Promise<FoundPage> {
    const plan = this.#plan();
    if (plan === null) return this.#scanPage(size, after, options, onRun);
    const { isReversed: reverse } = this.#options;
    const map = await this.#open(plan, options, onBacklog);
    let rest: Rest | null = after === undefined ? plan : cut(plan, after, reverse);
    const found: Found[] = [];
    while (rest !== null && found.length <= size) {
      // One more than is shown tells whether there is another page.
      const range = { from: rest.from, to: rest.to, reverse, limit: size + 1 - found.length };
      const page = await map.page(range, options, onRun);
      found.push(...(await this.#rowsOf(plan.index, page.entries, options)));
      rest = page.rest;
    }
    const shown = found.slice(0, size);
    const last = found.length > size ? shown.at(-1)?.key : undefined;
    return { found: shown, end: last === undefined ? null : reverse ? last : behind(last) };
  }

  /** The rows of index entries. What has been changed since the entry was read is left out: it is elsewhere. */
  async #rowsOf(
    index: IndexDeclaration | null,
    entries: readonly MapEntry[],
    options: StoreCallOptions,
  ): Promise<readonly Found[]> {
    if (index === null) return entries.map(([key, row]) => ({ key, row: row as StoredRow }));
    const found = await Promise.all(
      entries.map(async ([key, value]) => {
        const entry = value as IndexEntry;
        if ('row' in entry) return { key, row: entry.row };
        const row = await this.#context.layout.rows.get(rowKey(entry.id), options);
        const isThere = row !== undefined && indexKey(index, row as StoredRow, entry.id) === key;
        return isThere ? { key, row: row as StoredRow } : null;
      }),
    );
    return found.filter(each => each !== null);
  }

  async *#readAll(options: StoreCallOptions): AsyncGenerator<readonly Found[]> {
    const plan = this.#plan();
    if (plan === null) {
      yield await this.#scan(options);
      return;
    }
    const map = await this.#open(plan, options);
    for await (const entries of map.pages(plan, options)) {
      yield await this.#rowsOf(plan.index, entries, options);
    }
  }

  /** All rows that meet the conditions, in their order, by reading the whole collection. */
  async #scan(options: StoreCallOptions, onRun?: OnRun): Promise<Found[]> {
    const { layout, key: keyField, open } = this.#context;
    await open(options);
    const order = [...orderOf(this.#options), keyField];
    const found: Found[] = [];
    for await (const entries of layout.rows.pages(WHOLE, options, onRun)) {
      for (const [, value] of entries) {
        const row = value as StoredRow;
        const current = await this.#comparable(row);
        if (!meets(current, this.#options)) continue;
        found.push({ key: encodeKey(order.map(field => partOf(current, field))), row });
      }
    }
    return found.sort((a, b) => compareKeys(a.key, b.key));
  }

  async #scanPage(
    size: number,
    after: string | undefined,
    options: StoreCallOptions,
    onRun?: OnRun,
  ): Promise<FoundPage> {
    const sign = this.#options.isReversed ? -1 : 1;
    const all = await this.#scan(options, onRun);
    if (sign < 0) all.reverse();
    const rest = all.filter(({ key }) => after === undefined || compareKeys(key, after) * sign > 0);
    const found = rest.slice(0, size);
    return { found, end: rest.length > size ? (found.at(-1)?.key ?? null) : null };
  }
}

function plain({ equal, ranges, ...others }: QueryOptions): object {
  return { ...others, equal: Object.fromEntries(equal), ranges: Object.fromEntries(ranges) };
}

/** What is behind the end of a page. */
function cut({ from, to }: Plan, after: string, reverse: boolean): Rest {
  if (typeof after !== 'string' || compareKeys(after, from) < 0 || compareKeys(after, to) > 0) {
    throw invalid('after must be the end of a page of the same query');
  }
  return reverse ? { from, to: after } : { from: after, to };
}
