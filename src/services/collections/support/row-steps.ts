import { kindOf } from '../../../kit/checks.ts';
import { transactionGuards } from '../../../kit/transactions.ts';
import { CollectionError, invalid } from '../model/errors.ts';
import type { NewRow, RowId, StoredRow } from '../model/index-entry.ts';
import { checkId } from '../model/schema/row-validator.ts';
import { newCreation } from '../model/values/creation.ts';
import type { RowCall, RowContext, RowStep, TransactionRows, Use } from './backend.ts';
import { checkPatchFields } from './field-warnings.ts';
import type { StoreTransaction } from './store.ts';
import type { WriteMode } from '../model/constraints/constraint.ts';

/**
 * An update: new values for some fields, or a function that returns the new row. The function may run more than once.
 */
export type RowUpdate<Row, Input> = Partial<Input> | ((row: Row) => Input | Promise<Input>);

/** For a transaction or a draft that runs an action: adds the checks of that action to a step. */
export const stepFilters = new WeakMap<
  StoreTransaction,
  (context: RowContext, step: RowStep) => RowStep
>();

/** Replaces some calls of the rows that an action uses. */
export type RowsFilter = (
  context: RowContext,
  rows: TransactionRows,
) => Omit<TransactionRows, 'stored'>;

const rowsFilters = new WeakMap<StoreTransaction, readonly RowsFilter[]>();

/** Passes the calls of `work` through the filter, after those of earlier calls. Checks of constraints pass none. */
export async function withFilter<T>(
  tx: StoreTransaction,
  filter: RowsFilter,
  work: () => T,
): Promise<Awaited<T>> {
  const others = rowsFilters.get(tx) ?? [];
  rowsFilters.set(tx, [filter, ...others]);
  try {
    return await work();
  } finally {
    rowsFilters.set(tx, others);
  }
}

const delays = new WeakMap<StoreTransaction, Promise<void>>();

/** Makes the transaction's calls of all collections wait for this, so that they keep their order. */
export function delayCalls(tx: StoreTransaction, until: Promise<void>): void {
  delays.set(tx, until);
}

export function runsActions(tx: StoreTransaction): boolean {
  return stepFilters.has(tx);
}

function validRow({ validator, environment }: RowContext, input: unknown): Promise<NewRow> {
  return validator.validate(input, newCreation(environment));
}

export function stepFor(context: RowContext, call: RowCall): Promise<RowStep> {
  if (call.type === 'delete') return deleteStep(context, call.id);
  if (call.type === 'update') {
    checkPatchFields(context, call.update);
    return updateStep(context, call.id, call.update);
  }
  return (call.type === 'insert' ? insertStep : putStep)(context, call.input);
}

/** Such an update can be neither saved nor sent. */
export function hasFunction(call: RowCall): boolean {
  return call.type === 'update' && typeof call.update === 'function';
}

export async function insertStep(context: RowContext, input: unknown): Promise<RowStep> {
  return insertValidStep(context, await validRow(context, input));
}

export function insertValidStep({ key }: RowContext, { id, row }: NewRow): RowStep {
  const change: RowStep['change'] = async before => {
    if (!before) return row;
    throw new CollectionError(
      'duplicate',
      `a row with the ${key} ${JSON.stringify(id)} already exists`,
    );
  };
  return { id, row, change };
}

export async function putStep(context: RowContext, input: unknown): Promise<RowStep> {
  return putValidStep(context, await validRow(context, input));
}

export function putValidStep({ validator }: RowContext, { id, row }: NewRow): RowStep {
  return { id, row, change: before => validator.replace(before, row) };
}

export async function updateStep(
  { validator, key }: RowContext,
  id: RowId,
  update: unknown,
): Promise<RowStep> {
  if (typeof update !== 'function' && (typeof update !== 'object' || update === null)) {
    throw invalid(
      `an update must be an object with new values, or a function, got ${kindOf(update)}`,
    );
  }
  const change: RowStep['change'] = async before => {
    if (before) return validator.update(before, update);
    throw new CollectionError('not-found', `no row has the ${key} ${JSON.stringify(id)}`);
  };
  return { id: checkId(id, key), change };
}

export async function deleteStep({ key }: RowContext, id: RowId): Promise<RowStep> {
  return { id: checkId(id, key), change: async () => undefined };
}

/** Stands in for a transaction while an action runs against local rows, or a live function runs. */
export class Draft {
  readonly rowsOf: (context: RowContext) => TransactionRows;
  /** Whether a view has the rows now. They must not throw while it is drawn. */
  isShown = false;

  constructor(rowsOf: Draft['rowsOf']) {
    this.rowsOf = rowsOf;
  }
}

/** Uses the rows of a collection in a transaction or a draft. */
export function useIn(context: RowContext, tx: StoreTransaction): Use<TransactionRows> {
  const filtered = (all: TransactionRows): TransactionRows =>
    (rowsFilters.get(tx) ?? []).reduce(
      (rows, filter) => ({ ...filter(context, rows), stored: id => all.stored(id) }),
      all,
    );
  return async work => {
    if (tx instanceof Draft) return await work(filtered(tx.rowsOf(context)));

    const guard = transactionGuards.get(tx);
    guard?.use(context.name);

    const delay = delays.get(tx);
    if (delay) await delay;

    // The function of a transaction may pass rows on before it ends, so each step is guarded.
    const using = context.use(rows => work(filtered(rows.in(tx))));
    return await (guard?.run([], () => using) ?? using);
  };
}

/** A row as the function of a transaction or a draft gets it. */
export function guardedIn(context: RowContext, tx: StoreTransaction, row: StoredRow): StoredRow {
  return context.validator.guarded(row, () => !(tx instanceof Draft && tx.isShown));
}

/** Applies one step in a transaction or a draft, and returns its result. */
export function applyStep(
  context: RowContext,
  tx: StoreTransaction,
  given: RowStep,
  mode?: WriteMode,
): Promise<unknown> {
  const step = stepFilters.get(tx)?.(context, given) ?? given;
  return useIn(context, tx)(rows => rows.apply(step, mode));
}
