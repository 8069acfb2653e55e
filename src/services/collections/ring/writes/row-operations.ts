import { kindOf } from '../../../../kit/checks.ts';
import { tieTo } from '../../../../kit/unawaited.ts';
import { writeChecked } from '../constraints/checked-write.ts';
import { checkLocalOverlaps } from '../constraints/no-overlap.ts';
import { CollectionError, invalid } from '../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { OperationContext } from '../operation-context.ts';
import { readWhere } from '../queries/query-steps.ts';
import type { Conditions, WhereOptions } from '../queries/query-types.ts';
import { TransactionQuery, type LocalRows } from '../queries/transaction-query.ts';
import { checkId, visible } from '../../model/schema/row-validator.ts';
import { inRows } from './row-limit.ts';
import { keepRoomFor, prepareRow, type NewRow } from './row-writer.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { changesOf } from './row-changes.ts';
import { newCreation } from '../../model/values/creation.ts';

/**
 * An update: new values for some fields, or a function that returns the new row. The function may run more than once.
 */
export type RowUpdate<Row, Input> = Partial<Input> | ((row: Row) => Input | Promise<Input>);

/** One call's change of a row. */
export interface RowStep {
  readonly id: RowId;
  /** The new row, if it is known before the old one is read. */
  readonly row?: StoredRow;
  /** Returns undefined to delete the row. */
  change(before: StoredRow | undefined): Promise<StoredRow | undefined>;
}

/** Stands in for a transaction while an action runs against local rows. */
export interface Draft extends LocalRows {
  get(context: OperationContext, id: RowId): Promise<StoredRow | undefined>;
  /** Resolves as `applyStep` does. */
  apply(context: OperationContext, step: RowStep): Promise<unknown>;
}

/** The transactions that are drafts. */
export const drafts = new WeakMap<StoreTransaction, Draft>();

/** For a transaction or a draft that runs an action: adds the checks of that action to a step. */
export const stepFilters = new WeakMap<
  StoreTransaction,
  (context: OperationContext, step: RowStep) => RowStep
>();

function validRow({ validator, layout }: OperationContext, input: unknown): Promise<NewRow> {
  return validator.validate(input, newCreation(layout.environment));
}

export async function insertStep(context: OperationContext, input: unknown): Promise<RowStep> {
  return insertValidStep(context, await validRow(context, input));
}

export function insertValidStep({ key }: OperationContext, { id, row }: NewRow): RowStep {
  const change: RowStep['change'] = async before => {
    if (!before) return row;
    throw new CollectionError(
      'duplicate',
      `a row with the ${key} ${JSON.stringify(id)} already exists`,
    );
  };
  return { id, row, change };
}

export async function putStep(context: OperationContext, input: unknown): Promise<RowStep> {
  return putValidStep(context, await validRow(context, input));
}

export function putValidStep({ validator }: OperationContext, { id, row }: NewRow): RowStep {
  return { id, row, change: before => validator.replace(before, row) };
}

export async function updateStep(
  { validator, key }: OperationContext,
  id: RowId,
  update: unknown,
): Promise<RowStep> {
  if (typeof update !== 'function' && (typeof update !== 'object' || update === null)) {
    throw invalid(
      `an update must be an object with new values, or a function, got ${kindOf(update)}`,
    );
  }
  // The caller may reuse its object while this call waits.
  const own = typeof update === 'function' ? update : { ...update };
  const change: RowStep['change'] = async before => {
    if (before) return validator.update(before, own);
    throw new CollectionError('not-found', `no row has the ${key} ${JSON.stringify(id)}`);
  };
  return { id: checkId(id, key), change };
}

export async function deleteStep({ key }: OperationContext, id: RowId): Promise<RowStep> {
  return { id: checkId(id, key), change: async () => undefined };
}

/**
 * Applies steps to one row in their order, with one write. A step that throws is skipped. The result of a step is the
 * row after it, or for a deletion whether there was a row.
 */
export async function applySteps(
  context: OperationContext,
  tx: StoreTransaction,
  steps: readonly RowStep[],
): Promise<readonly PromiseSettledResult<unknown>[]> {
  const { layout, validator } = context;
  const [{ id, row: known }] = steps as [RowStep];
  await context.open();
  if (known) await keepRoomFor(layout, { id, row: known }, tx);
  await context.guard(
    tx,
    known ? prepareRow(layout, tx, { id, row: known }) : layout.rows.locate(tx, rowKey(id)),
  );
  context.onWrite(rowKey(id));
  const recorded = changesOf(tx);
  let results: PromiseSettledResult<unknown>[] = [];
  let before: StoredRow | undefined;
  const after = await writeChecked(context, tx, id, async found => {
    // Undo takes back the user's change, not the upgrade that is written with it.
    before = recorded && found ? await validator.current(found) : found;
    results = [];
    let row = before;
    for (const step of steps) {
      try {
        const next = await step.change(row);
        results.push({ status: 'fulfilled', value: next ? visible(next) : row !== undefined });
        row = next;
      } catch (reason) {
        if (steps.length === 1) throw reason;
        results.push({ status: 'rejected', reason });
      }
    }
    if (row && !known) await keepRoomFor(layout, { id, row }, tx);
    return row;
  });
  // Copies, as the caller may write to what it has given or is given.
  recorded?.push({ context, ...structuredClone({ id, before, after }) });
  return results;
}

/** Applies one step in a transaction or a draft, and returns its result. */
export async function applyStep(
  context: OperationContext,
  tx: StoreTransaction,
  given: RowStep,
): Promise<unknown> {
  const step = stepFilters.get(tx)?.(context, given) ?? given;
  const draft = drafts.get(tx);
  if (draft) {
    const change: RowStep['change'] = async before => {
      const after = await step.change(before);
      checkLocalOverlaps(context, draft, { id: step.id, before, after });
      return after;
    };
    return draft.apply(context, { ...step, change });
  }
  try {
    const [result] = await applySteps(context, tx, [step]);
    return (result as PromiseFulfilledResult<unknown>).value;
  } catch (error) {
    throw inRows(tx, error);
  }
}

/** Reads and writes rows inside a transaction. All its writes commit together or not at all. */
export class RowOperations<Row, Input> {
  readonly #context: OperationContext;
  readonly #tx: StoreTransaction;

  /** Use `Collection.in` to get this object. */
  constructor(context: OperationContext, tx: StoreTransaction) {
    this.#context = context;
    this.#tx = tx;
  }

  /** Returns the row with this key, or undefined. */
  async get(id: RowId): Promise<Row | undefined> {
    const { layout, validator, key: field } = this.#context;
    const key = rowKey(checkId(id, field));
    const draft = drafts.get(this.#tx);
    if (draft) return (await draft.get(this.#context, id)) as Row | undefined;
    await this.#context.open();
    await this.#context.guard(this.#tx, layout.rows.locate(this.#tx, key));
    const { value } = await layout.rows.locate(this.#tx, key);
    return value === undefined ? undefined : ((await validator.read(value as StoredRow)) as Row);
  }

  /** Creates a query that is part of the transaction; `{}` matches all rows. Reads nothing yet. */
  where(conditions: Conditions<Row>, { scan = false }: WhereOptions = {}): TransactionQuery<Row> {
    const ports = { context: this.#context, tx: this.#tx, local: drafts.get(this.#tx) };
    return new TransactionQuery(ports, readWhere(conditions, scan));
  }

  /** Adds a row and returns it. Rejects with `duplicate` if its key or one of its unique values is taken. */
  insert(input: Input): Promise<Row> {
    return this.#apply(insertStep(this.#context, input));
  }

  /** Adds a row, or replaces the row with the same key. Returns the stored row. */
  put(input: Input): Promise<Row> {
    return this.#apply(putStep(this.#context, input));
  }

  /** Changes the named fields of a row and returns the row. Rejects with `not-found` if it does not exist. */
  update(id: RowId, update: RowUpdate<Row, Input>): Promise<Row> {
    return this.#apply(updateStep(this.#context, id, update));
  }

  /** Deletes a row. Returns whether it existed. */
  delete(id: RowId): Promise<boolean> {
    return this.#apply(deleteStep(this.#context, id));
  }

  #apply<Result>(step: Promise<RowStep>): Promise<Result> {
    const apply = async (): Promise<unknown> =>
      await applyStep(this.#context, this.#tx, await step);
    return tieTo(this.#tx, apply()) as Promise<Result>;
  }
}
