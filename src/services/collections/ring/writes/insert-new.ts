import { codeOf } from '../../../../kit/errors.ts';
import { pushTo } from '../../../../kit/lists.ts';
import { asService } from '../../../../kit/transactions.ts';
import { constraintCount } from '../../model/constraints/constraint.ts';
import { isOld } from '../../model/schema/versions.ts';
import type { SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import type { Entry, PlannedRow } from './planned-row.ts';
import { isWithin } from '../runs/run-directory.ts';
import { hasDeclaredChecks } from '../../support/declared-checks.ts';
import { historians } from '../../support/row-changes.ts';
import { bulkOptions, type StoreCallOptions, type StoreTransaction } from '../../support/store.ts';
import { isEnforced } from '../constraints/row-checks.ts';

/** An owner handles all entries of a transaction in one task. More would block its page. */
const ENTRIES_MAX = 1_200;
const BYTES_MAX = 2 ** 19;

/** Each run costs a transaction two of its 256 keys: its bounds, and its new entries. */
const RUNS_MAX = 120;

/** Rows for one transaction, and their entries by the name of the run that the directory gives for them. */
export interface RowBatch {
  readonly rows: PlannedRow[];
  readonly runs: Map<string, Entry[]>;
}

/** Ends a transaction whose rows have to be written one by one. */
const NOT_AS_PLANNED = Symbol('not as planned');

/** Consecutive rows together, as many as one transaction can insert, and at least one. */
export async function* inBatches(rows: readonly PlannedRow[]): AsyncGenerator<RowBatch> {
  let batch: RowBatch = { rows: [], runs: new Map() };
  let entryCount = 0;
  let bytes = 0;
  for (const row of rows) {
    const { entries, byteCount } = row;
    const isFull =
      batch.runs.size + entries.length > RUNS_MAX ||
      entryCount + entries.length > ENTRIES_MAX ||
      bytes + byteCount > BYTES_MAX;
    if (isFull && batch.rows.length > 0) {
      yield batch;
      batch = { rows: [], runs: new Map() };
      entryCount = 0;
      bytes = 0;
    }
    batch.rows.push(row);
    for (const entry of entries) {
      pushTo(batch.runs, (await entry.map.knownRunOf(entry.key)).name, entry);
    }
    entryCount += entries.length;
    bytes += byteCount;
  }
  if (batch.rows.length > 0) yield batch;
}

/** Whether the first rows fall into so many runs that a transaction carries fewer than it could. */
export async function areScattered(rows: readonly PlannedRow[]): Promise<boolean> {
  for await (const batch of inBatches(rows)) {
    const next = rows[batch.rows.length];
    return next !== undefined && batch.runs.size + next.entries.length > RUNS_MAX;
  }
  return false;
}

/** Whether a field of `files` has a value in one of the rows. A single write checks that value, and pins its file. */
function hasFiles(
  context: OperationContext,
  schema: SchemaRecord,
  rows: readonly PlannedRow[],
): boolean {
  const fields = [...context.files, ...(schema.files ?? [])];
  return fields.some(field => rows.some(({ row }) => (row[field] ?? null) !== null));
}

/**
 * Inserts rows that are all new in one transaction, without reading them first. Returns false, and writes nothing, if
 * a row or a unique value exists already, or the collection has changed since the rows were planned.
 */
export async function insertIfNew(
  context: OperationContext,
  schema: SchemaRecord,
  { rows, runs }: RowBatch,
  given: StoreCallOptions & { readonly partOf?: object },
): Promise<boolean> {
  const { layout, guard } = context;
  const options = bulkOptions(given);
  const isRepeated = [...runs.values()].some(
    entries => new Set(entries.map(({ key }) => key)).size < entries.length,
  );
  const isCurrent = (await layout.schema(1)).number === schema.number;
  // A network that continues another one has to note each row in its journal.
  if (isRepeated || !isCurrent || layout.rows.journal?.isActive) return false;
  // Such rows need the checks of a single write.
  const isOutdated =
    isOld(context, schema) &&
    (schema.latest !== undefined || schema.indexes.some(one => one.isUnique));
  const hasChecks = constraintCount(schema.indexes) > 0 || schema.indexes.some(({ span }) => span);
  if (schema.checks || hasDeclaredChecks(context)) return false;
  if (hasChecks || isOutdated || !isEnforced(schema)) return false;
  if (hasFiles(context, schema, rows)) return false;
  const insertRun = async (
    tx: StoreTransaction,
    entries: readonly Entry[],
    used: Set<string>,
  ): Promise<void> => {
    const [first] = entries;
    if (!first) return;
    const { name, run, bounds } = await first.map.runOf(tx, first.key);
    const isAsPlanned =
      !used.has(name) && // An empty run has been dropped, and its neighbour has a batch already.
      bounds.schema <= schema.number &&
      !first.map.journal?.isActive &&
      entries.every(({ key }) => isWithin(key, bounds));
    if (!isAsPlanned || !run.insertAll) return tx.abort(NOT_AS_PLANNED);
    used.add(name);
    run.insertAll(entries.map(({ key, value }) => [key, value]));
  };
  try {
    await asService(layout.store).transaction(async tx => {
      const used = new Set<string>();
      const inserts = [...runs.values()].map(run => insertRun(tx, run, used));
      await guard(tx, Promise.all(inserts), options);
      // The tab has moved to a network that keeps the rows elsewhere.
      if ((await layout.schema(1)).rows !== schema.rows) tx.abort(NOT_AS_PLANNED);
      const historian = historians.get(layout.store);
      historian?.join(tx, given.partOf ?? given);
      for (const { id, row } of rows) {
        historian?.note(tx, { context, id, before: undefined, after: row });
      }
    }, options);
    return true;
  } catch (error) {
    if (error === NOT_AS_PLANNED || codeOf(error) === 'conflict') return false;
    throw error;
  }
}
