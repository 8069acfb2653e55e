import { Handle } from '../../kit/closing.ts';
import { isSameValue } from '../../kit/same-value.ts';
import { observeQuery, type ObservedRows, type QueryObserver } from './live/observe-query.ts';
import { peekRows, peeks } from './live/rows-in-memory.ts';
import { checks, invalid } from './model/errors.ts';
import { PendingView } from './local/pending-writes.ts';
import type { IndexField } from './model/folded.ts';
import type { RowPage, RowWindow } from './model/queries/row-order.ts';
import { unlessOutdated } from './support/latest-version.ts';
import { reportIfInside } from './support/outside-report.ts';
import { FIRST_SIZE, readOrder, readSize, rowOrderOf } from './support/query-steps.ts';
import type {
  ObserveRowsOptions,
  OfflineReadOptions,
  Page,
  PageOptions,
  QueryOptions,
  ReadOptions,
  RowsDetails,
} from './support/query-types.ts';
import { bulkOptions, readOptions, type StoreCallOptions } from './support/store.ts';

/** What a query needs of its collection. */
export interface QueryPorts extends ObservedRows {
  /** See `guardCall`. */
  readonly guard: <T>(read: () => Promise<T>) => Promise<T>;
  deleteRows(query: QueryOptions, options: StoreCallOptions): Promise<number>;
}

/**
 * An immutable query on a collection. Creating it reads nothing; `first`, `page`, `all`, `count` and `observe` each read the
 * current rows.
 */
export class Query<Row> extends Handle {
  readonly #ports: QueryPorts;
  readonly #options: QueryOptions;

  /** Use `Collection.where` to create a query. */
  constructor(ports: QueryPorts, options: QueryOptions) {
    super();
    this.#ports = ports;
    this.#options = options;
    peeks.set(this, size => peekRows(ports.context, options, size));
  }

  /** The primary key field of the collection. */
  get key(): string {
    return this.#ports.context.key;
  }

  /** Whether both queries have the same collection, conditions and order. */
  isSameAs(other: Query<Row>): boolean {
    const isOneCollection = this.#ports.context === other.#ports.context;
    return isOneCollection && isSameValue(plain(this.#options), plain(other.#options));
  }

  /**
   * Returns a query that sorts by these fields: ascending, or descending with `reverse` or `'desc'`.
   *
   * @example
   * ```ts
   * // The index ['owner', 'title'] has the field of the condition, and then the field to sort by.
   * const sorted = await tasks.where({ owner: 'ann' }).orderBy('title', 'desc').all();
   * ```
   */
  orderBy(
    fields: IndexField<Row> | readonly IndexField<Row>[],
    options: { readonly reverse?: boolean } | 'asc' | 'desc' = {},
  ): Query<Row> {
    const order = readOrder(this.#ports.context, fields, options);
    return new Query(this.#ports, { ...this.#options, ...order });
  }

  /**
   * Reads one page of rows. Paging returns each row that keeps its position exactly once, even while other rows are
   * inserted or deleted.
   *
   * @example
   * ```ts
   * const first = await tasks.where({}).page({ size: 20 });
   * const second = await tasks.where({}).page({ size: 20, after: first.end });
   * ```
   */
  async page(options: PageOptions = {}): Promise<Page<Row>> {
    reportIfInside(this.#ports.context, options);
    const size = readSize(options.size);
    const { after } = options;
    if (after === null) return { rows: [], end: null };
    const { rows, end, isLocal } = await this.#find({ size, after }, options);
    return { rows: rows as readonly Row[], end, ...(isLocal && { isLocal }) };
  }

  /** Returns the first matching row, or undefined. */
  async first(options: ReadOptions = {}): Promise<Row | undefined> {
    reportIfInside(this.#ports.context, options);
    const size = options.optimistic ? FIRST_SIZE : 1;
    return (await this.#find({ size }, options)).rows[0] as Row | undefined;
  }

  /**
   * Reads all matching rows.
   *
   * @example
   * ```ts
   * for (const task of await tasks.where({}).all()) console.log(task.title);
   * ```
   */
  async all(options: ReadOptions = {}): Promise<Row[]> {
    reportIfInside(this.#ports.context, options);
    return (await this.#find({ size: Infinity }, options)).rows as Row[];
  }

  /**
   * Counts the matching rows by reading their index entries.
   *
   * @example
   * ```ts
   * const count = await tasks.where({ owner: 'ann' }).count();
   * ```
   */
  async count(options: ReadOptions = {}): Promise<number> {
    reportIfInside(this.#ports.context, options);
    if (options.optimistic) return (await this.#find({ size: Infinity }, options)).rows.length;
    const call = { ...options, ...readOptions(options) };
    const count = await this.#ports.guard(() =>
      this.#ports.use((rows, isInside) => rows.count(this.#options, forReader(call, isInside))),
    );
    return unlessOutdated(this.#ports.context, this.#options, count);
  }

  /**
   * Deletes the matching rows in several transactions, and returns their number. A row that has stopped matching by
   * then is kept. If the call fails, some rows may be deleted. It rejects with `invalid-argument` if all bounds of a range
   * are undefined.
   */
  async delete(options: StoreCallOptions = {}): Promise<number> {
    const { unbounded } = this.#options;
    if (unbounded !== undefined) {
      throw invalid(
        `the range of ${unbounded} has no bound, so nothing was deleted: pass a bound, or omit the condition`,
      );
    }
    return this.#ports.deleteRows(this.#options, bulkOptions(options));
  }

  /**
   * Calls back with the rows, and again when they change. Changes in quick succession may be reported together.
   * Returns an unsubscribe function.
   *
   * @example
   * ```ts
   * const stop = tasks.where({ owner: 'ann' }).observe(rows => console.table(rows));
   * ```
   */
  observe(
    observer: (rows: readonly Row[], details: RowsDetails) => void,
    options: ObserveRowsOptions = {},
  ): () => void {
    checks.type('observer', observer, 'function');
    return observeQuery(this.#ports, this.#options, observer as QueryObserver, options);
  }

  /** With `optimistic`, it draws the writes that are under way on the rows. */
  async #find(window: RowWindow, options: ReadOptions): Promise<RowPage> {
    const { context, use, guard } = this.#ports;
    const call = { ...options, ...readOptions(options) };
    const read = async (): Promise<RowPage> =>
      unlessOutdated(
        context,
        this.#options,
        await use((rows, isInside) => rows.read(this.#options, window, forReader(call, isInside))),
      );
    if (!options.optimistic) return guard(read);
    const view = new PendingView(context, rowOrderOf(context, this.#options), window);
    try {
      return view.draw(await guard(read));
    } finally {
      view.close();
    }
  }
}

function forReader(options: ReadOptions, isInside = false): OfflineReadOptions {
  return { ...options, isInside };
}

function plain({ equal, ranges, ...others }: QueryOptions): object {
  return { ...others, equal: Object.fromEntries(equal), ranges: Object.fromEntries(ranges) };
}
