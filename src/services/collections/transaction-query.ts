import type { IndexField } from './model/folded.ts';
import type { RowId } from './model/index-entry.ts';
import type { RowPage, RowWindow } from './model/queries/row-order.ts';
import type { RowContext, TransactionRows } from './support/backend.ts';
import { readOrder, readSize } from './support/query-steps.ts';
import type { Page, PageOptions, QueryOptions } from './support/query-types.ts';
import { unlessOutdated } from './support/latest-version.ts';
import { guardedIn, useIn } from './support/row-steps.ts';
import type { StoreTransaction } from './support/store.ts';

/**
 * An immutable query that is part of a transaction. The transaction commits only if each call would still return the
 * same rows, and runs again otherwise. The rows include the transaction's awaited writes.
 */
export class TransactionQuery<Row> {
  readonly #context: RowContext;
  readonly #tx: StoreTransaction;
  readonly #options: QueryOptions;

  /** Use `collection.in(tx).where` to create such a query. */
  constructor(context: RowContext, tx: StoreTransaction, options: QueryOptions) {
    this.#context = context;
    this.#tx = tx;
    this.#options = options;
  }

  /** Returns a query that sorts by these fields: ascending, or descending with `reverse` or `'desc'`. */
  orderBy(
    fields: IndexField<Row> | readonly IndexField<Row>[],
    options: { readonly reverse?: boolean } | 'asc' | 'desc' = {},
  ): TransactionQuery<Row> {
    const order = readOrder(this.#context, fields, options);
    return new TransactionQuery(this.#context, this.#tx, { ...this.#options, ...order });
  }

  /** Returns the first matching row, or undefined. Writes behind that row rarely cause a conflict. */
  async first(): Promise<Row | undefined> {
    return (await this.#find({ size: 1 }, 1)).rows[0] as Row | undefined;
  }

  /** Reads one page of rows. Its cursors are the same as those of the query outside a transaction. */
  async page(options: Pick<PageOptions, 'size' | 'after'> = {}): Promise<Page<Row>> {
    const size = readSize(options.size);
    const { after } = options;
    if (after === null) return { rows: [], end: null };
    const { rows, end } = await this.#find({ size, after }, size + 1);
    return { rows: rows as readonly Row[], end };
  }

  /** Reads all matching rows. Any write to one of them, or between them, causes a conflict. */
  async all(): Promise<Row[]> {
    return (await this.#find({ size: Infinity }, Infinity)).rows as Row[];
  }

  /** Counts the matching rows by reading their index entries. It conflicts as `all` does. */
  count(): Promise<number> {
    return this.#read(rows => rows.count(this.#options));
  }

  /**
   * In a live function: the keys of the matching rows that have edits which are not committed yet. The function runs again
   * when these change. In a transaction it is empty.
   */
  pending(): Promise<ReadonlySet<RowId>> {
    return this.#read(async rows => (await rows.pending?.(this.#options)) ?? new Set<RowId>());
  }

  async #find(window: RowWindow, limit: number): Promise<RowPage> {
    const page = await this.#read(rows => rows.find(this.#options, window, limit));
    return { ...page, rows: page.rows.map(row => guardedIn(this.#context, this.#tx, row)) };
  }

  async #read<T>(read: (rows: TransactionRows) => Promise<T>): Promise<T> {
    return unlessOutdated(this.#context, this.#options, await useIn(this.#context, this.#tx)(read));
  }
}
