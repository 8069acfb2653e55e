import { messageOf } from '../../../../kit/errors.ts';
import { CollectionError, limitOf } from '../../model/errors.ts';
import { rowKey, versionOf, type RowId } from '../../model/index-entry.ts';
import { hasFilter, type Plan } from '../../model/queries/query-plan.ts';
import type { RowPage, RowWindow } from '../../model/queries/row-order.ts';
import type { StoredRow } from '../../model/values/stored-row.ts';
import type { RowStep, TransactionRows } from '../../support/backend.ts';
import { planOf, rowOrderOf, spansOf } from '../../support/query-steps.ts';
import {
  ALL_ROWS,
  filtered,
  readPage,
  scan,
  scanPage,
  scanPlan,
  type FoundPage,
  type SpanReader,
} from './read-steps.ts';
import type { QueryOptions } from '../../support/query-types.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { OperationContext } from '../operation-context.ts';
import { hearOfVersion } from '../schema/later-rows.ts';
import { inRows } from '../writes/row-limit.ts';
import { applySteps } from '../writes/row-operations.ts';
import { entriesIn, mapOf, rowsIn, type Source } from './index-reader.ts';
import { openSource } from './open-source.ts';
import type { WriteMode } from '../../model/constraints/constraint.ts';

/** The rows of one collection in a transaction of the ring. */
export class RingTransaction implements TransactionRows {
  readonly #context: OperationContext;
  readonly #tx: StoreTransaction;

  constructor(context: OperationContext, tx: StoreTransaction) {
    this.#context = context;
    this.#tx = tx;
  }

  async get(id: RowId): Promise<StoredRow | undefined> {
    const row = await this.stored(id);
    await hearOfVersion(this.#context, row);
    return row && this.#context.validator.read(row);
  }

  async stored(id: RowId): Promise<StoredRow | undefined> {
    const { layout, open, guard } = this.#context;
    await open();
    await guard(this.#tx, layout.rows.locate(this.#tx, rowKey(id)));
    return (await layout.rows.locate(this.#tx, rowKey(id))).value as StoredRow | undefined;
  }

  async apply(step: RowStep, mode?: WriteMode): Promise<unknown> {
    try {
      const [result] = await applySteps(this.#context, this.#tx, [step], mode);
      return (result as PromiseFulfilledResult<unknown>).value;
    } catch (error) {
      throw inRows(this.#tx, error);
    }
  }

  async find(query: QueryOptions, window: RowWindow, limit: number): Promise<RowPage> {
    const { validator } = this.#context;
    const { found, end } = await this.#withinLimits(() => this.#read(query, window, limit));
    await hearOfVersion(
      this.#context,
      found.find(({ row }) => versionOf(row) > validator.version)?.row,
    );
    return { rows: await Promise.all(found.map(({ row }) => validator.read(row))), end };
  }

  async count(query: QueryOptions): Promise<number> {
    const plan = planOf(this.#context, query);
    const countRows = async (): Promise<number> =>
      (await this.find(query, { size: Infinity }, Infinity)).rows.length;
    if (plan === null || hasFilter(query)) return await countRows();
    let opening: Promise<Source> | undefined;
    const counts = await this.#withinLimits(() =>
      Promise.all(
        spansOf(plan).map(async span => {
          const range = { ...span, limit: Infinity };
          const source = await (opening ??= openSource(this.#context, this.#tx, plan.index, range));
          return (await entriesIn(this.#tx, mapOf(source), range)).length;
        }),
      ),
    );
    if ((await opening)?.isMisleading) return await countRows();
    return counts.reduce((sum, count) => sum + count, 0);
  }

  async #read(query: QueryOptions, window: RowWindow, limit: number): Promise<FoundPage> {
    const context = this.#context;
    const tx = this.#tx;
    const { plan, isReversed: reverse } = rowOrderOf(context, query, window.after);
    // Null if the index has a row in the wrong place.
    const pageIn = async (source: Plan): Promise<FoundPage | null> => {
      // The first span opens the index alone, because that may rewrite rows.
      let opening: Promise<Source> | undefined;
      const read: SpanReader = async range =>
        rowsIn(tx, await (opening ??= openSource(context, tx, source.index, range)), range);
      const scanned = async (): Promise<FoundPage> => {
        const pages = spansOf(source).map(span =>
          read({ ...span, reverse: false, limit: Infinity }),
        );
        return scanPage(
          await scan(context, query, await Promise.all(pages), plan),
          window,
          reverse,
        );
      };
      const page = await (source === plan
        ? readPage(plan, { ...window, reverse, limit }, filtered(context, query, read))
        : scanned());
      return (await opening)?.isMisleading ? null : page;
    };
    return (
      (await pageIn(plan ?? scanPlan(context, query))) ?? ((await pageIn(ALL_ROWS)) as FoundPage)
    );
  }

  /** The ring names its limit in keys and ranges, which says little to the author of a query. */
  async #withinLimits<T>(read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (cause) {
      const limit = limitOf(cause);
      if (limit?.name !== 'transaction-keys' || cause instanceof CollectionError) throw cause;
      const subject = `this query of ${this.#context.name} reads too many rows for its transaction`;
      const text = `${subject}: narrow its conditions, or use first or page (${messageOf(cause)})`;
      throw new CollectionError('invalid-argument', text, { cause, limit });
    }
  }
}
