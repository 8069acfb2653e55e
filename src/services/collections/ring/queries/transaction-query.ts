import { codeOf, messageOf } from '../../../../kit/errors.ts';
import { CollectionError } from '../../model/errors.ts';
import type { IndexField } from '../../model/folded.ts';
import type { OperationContext } from '../operation-context.ts';
import { WHOLE } from '../runs/sorted-map.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { entriesIn, mapOf, rowsIn } from './index-reader.ts';
import { openSource } from './open-source.ts';
import {
  cut,
  pageOf,
  planOf,
  readOrder,
  readSize,
  scan,
  scanPage,
  type FoundPage,
  type QueryOptions,
} from './query-steps.ts';
import type { Page, PageOptions } from './query-types.ts';
import { RowOrder, type RowPage, type RowWindow } from '../../model/queries/row-order.ts';

/** Answers queries while an action runs against local rows. */
export interface LocalRows {
  /** Includes pending actions, and this action's writes. Null if the browser has no copy of the collection. */
  select(context: OperationContext, order: RowOrder, window: RowWindow): RowPage | null;
}

export interface TransactionQueryPorts {
  readonly context: OperationContext;
  readonly tx: StoreTransaction;
  /** Set if `tx` stands in for a transaction. */
  readonly local: LocalRows | undefined;
}

/**
 * An immutable query that is part of a transaction. The transaction commits only if each call would still return the
 * same rows, and runs again otherwise. The rows include the transaction's awaited writes.
 */
export class TransactionQuery<Row> {
  readonly #ports: TransactionQueryPorts;
  readonly #options: QueryOptions;

  /** Use `collection.in(tx).where` to create such a query. */
  constructor(ports: TransactionQueryPorts, options: QueryOptions) {
    this.#ports = ports;
    this.#options = options;
  }

  /** Returns a query that sorts by these fields: ascending, or descending with `reverse`. */
  orderBy(
    fields: IndexField<Row> | readonly IndexField<Row>[],
    { reverse = false }: { readonly reverse?: boolean } = {},
  ): TransactionQuery<Row> {
    const order = readOrder(fields);
    return new TransactionQuery(this.#ports, { ...this.#options, order, isReversed: reverse });
  }

  /** Returns the first matching row, or undefined. Writes behind that row rarely cause a conflict. */
  async first(): Promise<Row | undefined> {
    return (await this.#find({ size: 1 }, 1)).rows[0] as Row | undefined;
  }

  /** Reads one page of rows. Its cursors are the same as those of the query outside a transaction. */
  async page(options: Pick<PageOptions, 'size' | 'after'> = {}): Promise<Page<Row>> {
    const [size, { after }] = [readSize(options.size), options];
    if (after === null) return { rows: [], end: null };
    const { rows, end } = await this.#find({ size, after }, size + 1);
    return { rows: rows as readonly Row[], end };
  }

  /** Reads all matching rows. Any write to one of them, or between them, causes a conflict. */
  async all(): Promise<Row[]> {
    return (await this.#find({ size: Infinity }, Infinity)).rows as Row[];
  }

  /** Counts the matching rows by reading their index entries. It conflicts as `all` does. */
  async count(): Promise<number> {
    const { context, tx, local } = this.#ports;
    const plan = planOf(context, this.#options);
    if (local || plan === null) return (await this.all()).length;
    const range = { from: plan.from, to: plan.to, limit: Infinity };
    return this.#withinLimits(async () => {
      const source = await openSource(context, tx, plan.index, range);
      return (await entriesIn(tx, mapOf(source), range)).length;
    });
  }

  /** `limit` is the number of rows to read from the index. */
  async #find(window: RowWindow, limit: number): Promise<RowPage> {
    const { context, local } = this.#ports;
    if (local) return this.#findLocal(local, window);
    const { found, end } = await this.#withinLimits(() => this.#read(window, limit));
    return { rows: await Promise.all(found.map(({ row }) => context.validator.read(row))), end };
  }

  async #read(window: RowWindow, limit: number): Promise<FoundPage> {
    const { context, tx } = this.#ports;
    const [plan, reverse] = [planOf(context, this.#options), this.#options.isReversed];
    if (plan === null) {
      const whole = { ...WHOLE, limit: Infinity };
      const entries = await entriesIn(tx, mapOf(await openSource(context, tx, null, whole)), whole);
      return scanPage(await scan(context, this.#options, [entries]), window, reverse);
    }
    const range = { ...cut(plan, window.after, reverse), reverse, limit };
    const source = await openSource(context, tx, plan.index, range);
    return pageOf(await rowsIn(tx, source, range), window.size, reverse);
  }

  #findLocal(local: LocalRows, window: RowWindow): RowPage {
    const { context, tx } = this.#ports;
    const plan = planOf(context, this.#options);
    if (plan) cut(plan, window.after, this.#options.isReversed); // Throws for another query's cursor.
    const page = local.select(context, new RowOrder(this.#options, plan, context.key), window);
    const text = `this browser has no local copy of the rows of ${context.name}`;
    return page ?? tx.abort(new CollectionError('incomplete', text));
  }

  /** The ring names its limit in keys and ranges, which says little to the author of a query. */
  async #withinLimits<T>(read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (cause) {
      const isFull = /^a transaction \w+ \w+ at most [\d,]+ (keys|ranges)/.test(messageOf(cause));
      if (!isFull || codeOf(cause) !== 'invalid-argument') throw cause;
      const subject = `this query of ${this.#ports.context.name} reads too many rows for its transaction`;
      const text = `${subject}: narrow its conditions, or use first or page (${messageOf(cause)})`;
      throw new CollectionError('invalid-argument', text, { cause });
    }
  }
}
