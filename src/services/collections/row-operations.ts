import { tieTo } from '../../kit/unawaited.ts';
import type { RowId } from './model/index-entry.ts';
import { copyInput } from './model/input.ts';
import { checkId } from './model/schema/row-validator.ts';
import type { RowCall, RowContext } from './support/backend.ts';
import { queryOf } from './support/query-steps.ts';
import type { Conditions, WhereOptions } from './support/query-types.ts';
import { applyStep, guardedIn, stepFor, useIn, type RowUpdate } from './support/row-steps.ts';
import type { StoreTransaction } from './support/store.ts';
import { TransactionQuery } from './transaction-query.ts';
import { checks } from './model/errors.ts';

/** Options of `Collection.in`. */
export interface InOptions {
  /** Checks the constraints of these writes at the end of the transaction, instead of at once. Default false. */
  readonly deferred?: boolean;
}

/** Reads and writes rows inside a transaction. All its writes commit together or not at all. */
export class RowOperations<Row, Input> {
  readonly #context: RowContext;
  readonly #tx: StoreTransaction;
  readonly #isDeferred: boolean;

  /** Use `Collection.in` to get this object. */
  constructor(context: RowContext, tx: StoreTransaction, { deferred = false }: InOptions = {}) {
    this.#isDeferred = checks.type('deferred', deferred, 'boolean');
    this.#context = context;
    this.#tx = tx;
  }

  /** Returns the row with this key, or undefined. */
  async get(id: RowId): Promise<Row | undefined> {
    checkId(id, this.#context.key);
    const row = await useIn(this.#context, this.#tx)(rows => rows.get(id));
    return (row && guardedIn(this.#context, this.#tx, row)) as Row | undefined;
  }

  /** Creates a query that is part of the transaction; `{}` matches all rows. Reads nothing yet. */
  where(conditions: Conditions<Row>, options: WhereOptions = {}): TransactionQuery<Row> {
    return new TransactionQuery(
      this.#context,
      this.#tx,
      queryOf(this.#context, conditions, options),
    );
  }

  /** Adds a row and returns it. Rejects with `duplicate` if its key or one of its unique values is taken. */
  insert(input: Input): Promise<Row> {
    return this.#apply({ type: 'insert', input });
  }

  /** Adds a row, or replaces the row with the same key. Returns the stored row. */
  put(input: Input): Promise<Row> {
    return this.#apply({ type: 'put', input });
  }

  /** Changes the named fields of a row and returns the row. Rejects with `not-found` if it does not exist. */
  update(id: RowId, update: RowUpdate<Row, Input>): Promise<Row> {
    return this.#apply({ type: 'update', id, update });
  }

  /** Deletes a row. Returns whether it existed. */
  delete(id: RowId): Promise<boolean> {
    return this.#apply({ type: 'delete', id });
  }

  #apply<Result>(call: RowCall): Promise<Result> {
    const step = stepFor(this.#context, copyInput(call));
    const apply = async (): Promise<unknown> =>
      await applyStep(this.#context, this.#tx, await step, { isDeferred: this.#isDeferred });
    return tieTo(this.#tx, apply()) as Promise<Result>;
  }
}
