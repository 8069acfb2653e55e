import { deleteInBatches } from './ring/writes/delete-all.ts';
import { checks } from './model/errors.ts';
import type { IndexField } from './model/folded.ts';
import {
  indexKey,
  rowKey,
  type IndexEntry,
  type RowId,
  type StoredRow,
} from './model/index-entry.ts';
import { findIndex, type IndexDeclaration } from './ring/layout.ts';
import { PageDeriver } from './ring/queries/derive-page.ts';
import {
  observeQuery,
  type ObservedContext,
  type QueryObserver,
  type QueryObserverPorts,
} from './local/observe-query.ts';
import { reportIfInside } from './ring/queries/outside-report.ts';
import type { Plan } from './model/queries/query-plan.ts';
import {
  comparable,
  cut,
  pageOf,
  planOf,
  readOrder,
  readSize,
  scan,
  scanPage,
  unusable,
  type Found,
  type FoundPage,
  type QueryOptions,
  type Rest,
} from './ring/queries/query-steps.ts';
import type {
  ObserveRowsOptions,
  Page,
  PageOptions,
  ReadOptions,
  RowsDetails,
} from './ring/queries/query-types.ts';
import { meets, RowOrder, type RowPage, type RowWindow } from './model/queries/row-order.ts';
import type { NewRow } from './ring/writes/row-writer.ts';
import { WHOLE, type MapEntry, type OnRun, type SortedMap } from './ring/runs/sorted-map.ts';
import { isSameValue } from './model/values/same-value.ts';
import {
  bulkOptions,
  callOptions,
  readOptions,
  type StoreCallOptions,
  type StoreReadOptions,
} from './support/store.ts';

export interface QueryContext extends ObservedContext {
  /** Resolves when the collection is there, with the indexes that the code declares. */
  open(options?: StoreCallOptions): Promise<void>;
  /** Runs a write of any rows in its turn among this tab's writes. */
  inTurn<T>(work: () => Promise<T>, options: StoreCallOptions): Promise<T>;
}

/** Hear of the runs that a reading depends on. */
type Watch = { readonly onRun?: OnRun; readonly onBacklog?: OnRun };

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
    fields: IndexField<Row> | readonly IndexField<Row>[],
    { reverse = false }: { readonly reverse?: boolean } = {},
  ): Query<Row> {
    const order = readOrder(fields);
    return new Query(this.#context, { ...this.#options, order, isReversed: reverse });
  }

  /**
   * Reads one page of rows. Paging returns each row that keeps its position exactly once, even while other rows are
   * inserted or deleted.
   */
  async page(options: PageOptions = {}): Promise<Page<Row>> {
    reportIfInside(this.#context, options);
    const [size, { after }] = [readSize(options.size), options];
    if (after === null) return { rows: [], end: null };
    const { rows, end, isLocal } = await this.#find({ size, after }, options);
    return { rows: rows as readonly Row[], end, ...(isLocal && { isLocal }) };
  }

  /** Reads all matching rows. */
  async all(options: ReadOptions = {}): Promise<Row[]> {
    reportIfInside(this.#context, options);
    return (await this.#find({ size: Infinity }, options)).rows as Row[];
  }

  /** Counts the matching rows by reading their index entries. */
  async count(options: ReadOptions = {}): Promise<number> {
    reportIfInside(this.#context, options);
    if (this.#context.offline || options.optimistic) {
      return (await this.#find({ size: Infinity }, options)).rows.length;
    }
    const [plan, call] = [this.#plan(), readOptions(options)];
    if (this.#context.remote) return this.#context.remote.count(this.#options, call);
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
      equal.size + ranges.size === 0 ||
      meets(await comparable(this.#context, this.#options, stored), this.#options);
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
    const size = readSize(options.size);
    checks.type('observer', observer, 'function');
    const { from, to } = this.#plan() ?? WHOLE; // Throws what would fail each time.
    const deriver = new PageDeriver(this.#context, this.#options, async entry => {
      const [found] = await this.#rowsOf(this.#plan()?.index ?? null, [entry], {});
      return found;
    });
    const ports: QueryObserverPorts = {
      context: this.#context,
      query: this.#options,
      order: this.#order(),
      size,
      range: { from, to },
      read: async (onRun, onBacklog) =>
        this.#present(await this.#read(size, undefined, {}, { onRun, onBacklog })),
      derive: async runs => {
        const derived = await deriver.page(runs, size);
        return derived && { ...derived, rows: await this.#present(derived.rows) };
      },
    };
    return observeQuery(ports, observer as QueryObserver, options);
  }

  /** Reads from the ring or from the local copy, with or without pending writes. */
  async #find(window: RowWindow, options: ReadOptions): Promise<RowPage> {
    const { offline, pending, remote } = this.#context;
    const { size, after } = window;
    const call = readOptions(options);
    const read = async (): Promise<RowPage> =>
      remote?.read(this.#options, window, call) ??
      this.#present(
        await (size === Infinity ? this.#readWhole(call) : this.#read(size, after, call)),
      );
    if (!offline && !options.optimistic) return read();
    const [plan, order] = [this.#plan(), this.#order()];
    if (plan && (offline || !remote)) cut(plan, after, order.isReversed); // Throws for another query's cursor.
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

  /** A row that moves to another run while both are read is found twice. */
  #eachOnce(found: readonly Found[]): StoredRow[] {
    const { key } = this.#context;
    const last = new Map(found.map(({ row }) => [row[key], row]));
    return found.map(({ row }) => row).filter(row => last.get(row[key]) === row);
  }

  /** Null when all rows are to be read. */
  #plan(): Plan | null {
    // A gateway adds the fields of its read rule, so only it knows which index serves the query.
    const { remote } = this.#context;
    return planOf(
      this.#context,
      remote ? { ...this.#options, isScanAllowed: true } : this.#options,
    );
  }

  async #open(plan: Plan, options: StoreReadOptions, onBacklog?: OnRun): Promise<SortedMap> {
    const { layout, open, name } = this.#context;
    await open(options);
    if (plan.index === null) return layout.rows;
    const known = findIndex(await layout.schema(1, callOptions(options)), plan.index);
    // Another tab may have completed it.
    const index = known?.isReady
      ? known
      : findIndex(await layout.readSchema(callOptions(options)), plan.index);
    if (!index?.isReady) throw unusable(name, plan.index, index);
    // Rewriting the backlog takes a majority, which a local read must not wait for.
    if (options.consistency !== 'local') await this.#context.catchUp(index, options, onBacklog);
    return layout.entries(index);
  }

  async #read(
    size: number,
    after: string | undefined,
    options: StoreCallOptions,
    { onRun, onBacklog }: Watch = {},
  ): Promise<FoundPage> {
    const plan = this.#plan();
    const { isReversed: reverse } = this.#options;
    if (plan === null) return scanPage(await this.#scan(options, onRun), { size, after }, reverse);
    const map = await this.#open(plan, options, onBacklog);
    let rest: Rest | null = cut(plan, after, reverse);
    const found: Found[] = [];
    while (rest !== null && found.length <= size) {
      const range = { from: rest.from, to: rest.to, reverse, limit: size + 1 - found.length };
      const page = await map.page(range, options, onRun);
      found.push(...(await this.#rowsOf(plan.index, page.entries, options)));
      rest = page.rest;
    }
    return pageOf(found, size, reverse);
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
    const { layout, open } = this.#context;
    await open(options);
    return scan(this.#context, this.#options, layout.rows.pages(WHOLE, options, onRun));
  }
}

function plain({ equal, ranges, ...others }: QueryOptions): object {
  return { ...others, equal: Object.fromEntries(equal), ranges: Object.fromEntries(ranges) };
}
