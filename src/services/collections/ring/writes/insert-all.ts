import { asService } from '../../../../kit/transactions.ts';
import { sleep } from '../../../../kit/waiting.ts';
import { Batches } from './batches.ts';
import { KEYS_PER_CHECK, prepareChecks, writeChecked } from '../constraints/checked-write.ts';
import { constraintCount } from '../../model/constraints/constraint.ts';
import { CollectionError } from '../../model/errors.ts';
import { inParts } from './in-parts.ts';
import { rowKey, type NewRow } from '../../model/index-entry.ts';
import { areScattered, inBatches, insertIfNew, type RowBatch } from './insert-new.ts';
import type { SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { makeRoomForAll, planRow, type PlannedRow } from './planned-row.ts';
import { prepareRows, type RowChange } from './row-writer.ts';
import { isFarTooLarge, type PlannedWrite } from '../runs/run-split.ts';
import { groupedByRuns } from '../runs/scattered-rows.ts';
import { historians } from '../../support/row-changes.ts';
import { bulkOptions, type StoreCallOptions, type StoreTransaction } from '../../support/store.ts';
import { newCreation } from '../../model/values/creation.ts';
import { checkedAtEnd } from '../../support/last-checks.ts';
import { isEnforced } from '../constraints/row-checks.ts';
import { unlessAborted } from '../../support/waiting.ts';

/** An ordinary transaction has at most 256 keys and 1.5 MiB, of which some are left for runs that are split meanwhile. */
const KEYS_MAX = 240;
const BYTES_MAX = 2 ** 20;

/** Room is made for so many rows at once, before they are written: runs that are empty still are cheap to split. */
const PLANNED_ROWS_MAX = 100_000;
const PLANNED_BYTES_MAX = 2 ** 27;

/** Scattered rows change places within such a part. Its progress shows only at its end. Few rows gain nothing. */
const REORDERED = { countMax: 10_000, bytesMax: 2 ** 24, countMin: 1_000 };

/** After validating so many rows the page may handle its events. */
const ROWS_IN_ONE_TASK = 500;

/** Options of `Collection.insertAll`. `timeoutMs` applies to each transaction. */
export interface InsertAllOptions extends StoreCallOptions {
  /** Replaces existing rows with the same key, instead of rejecting with `duplicate`. Default false. */
  readonly replace?: boolean;
  /** If false, the rows skip the validator; they must be in the form that reads return. Default true. */
  readonly validate?: boolean;
  /** Called with the number of leading rows that are stored. Some later rows may be stored too. */
  readonly onProgress?: (count: number) => void;
}

/** The same for an import. */
export interface BulkInsertOptions extends InsertAllOptions {
  /** Writes all rows in one transaction, and checks the constraints at its end. */
  readonly isAtomic?: boolean;
  /** Calls with the same object share one entry of the history. Without it, each call has its own. */
  readonly partOf?: object;
}

interface Job extends OperationContext {
  /** The schema by which the rows were planned. */
  readonly schema: SchemaRecord;
  readonly options: BulkInsertOptions;
  /** By the name of a run: the entries that have gone there since room was last made. */
  readonly sent: Map<string, readonly PlannedWrite[]>;
}

/** Returns how many rows were written. */
export async function insertInBatches(
  inputs: Iterable<unknown>,
  context: OperationContext,
  options: BulkInsertOptions,
): Promise<number> {
  const { layout, validator } = context;
  const batches = new Batches(written => options.onProgress?.(written));
  // Outside the transactions, whose time this would use up.
  if (!isEnforced(await layout.schema(1))) {
    await unlessAborted(context.untilBuilt(), options.signal);
  }
  let schema = await layout.schema(1);
  let count = 0;
  try {
    let rows: PlannedRow[] = [];
    let bytes: number = 0;
    for (const input of inputs) {
      const creation = newCreation(layout.environment);
      const next = await (options.validate === false
        ? validator.accept(input, creation)
        : validator.validate(input, creation));
      const row = planRow(layout, schema, next);
      rows.push(row);
      bytes += row.byteCount;
      if (++count % ROWS_IN_ONE_TASK === 0) await sleep(layout.environment, 0);
      if (rows.length < PLANNED_ROWS_MAX && bytes < PLANNED_BYTES_MAX) continue;
      await begin(batches, rows, { ...context, schema, options, sent: new Map() });
      schema = await layout.schema(1);
      rows = [];
      bytes = 0;
    }
    await begin(batches, rows, { ...context, schema, options, sent: new Map() });
  } finally {
    await batches.end(); // Whatever happens, nothing is being written any more when the caller hears of it.
  }
  return count;
}

/** Adds the rows to the batches, in their order unless they are scattered over many runs. */
async function begin(batches: Batches, rows: readonly PlannedRow[], job: Job): Promise<void> {
  const { layout, schema, options } = job;
  await makeRoomForAll(layout, rows);
  if (options.isAtomic && rows.length > 0) {
    return batches.add(keysOf(rows), () => commit(job, rows));
  }
  // A replaced row may give up a unique value that a later row takes.
  const keepsOrder =
    isConstrained(job) || (options.replace && schema.indexes.some(({ isUnique }) => isUnique));
  for (const part of inParts(rows, REORDERED)) {
    const gains = !keepsOrder && part.length >= REORDERED.countMin && (await areScattered(part));
    const grouped = gains ? await groupedByRuns(part) : null;
    if (grouped) await addAsOne(batches, grouped, job);
    else await addInOrder(batches, part, job);
  }
}

/** Writes the rows after all earlier ones and before all later ones. They count as stored when all of them are. */
async function addAsOne(batches: Batches, rows: readonly PlannedRow[], job: Job): Promise<void> {
  await batches.end();
  await batches.add(keysOf(rows), async () => {
    const own = new Batches(() => {});
    try {
      await addInOrder(own, rows, job);
    } finally {
      await own.end();
    }
  });
  await batches.end();
}

/**
 * The room that was made for the rows may be gone: any reader drops the runs that are still empty, and a split may have
 * failed. So room is made again for the rest, as soon as a run would get far more than its share.
 */
async function addInOrder(batches: Batches, rows: readonly PlannedRow[], job: Job): Promise<void> {
  let rest = rows;
  let hasNewRoom = false;
  for (;;) {
    let count = 0;
    for await (const batch of inBatches(rest)) {
      // The first batch after new room goes in any case, so that the import advances.
      if (!noteSent(job, batch) && !hasNewRoom) break;
      await addBatch(batches, batch, job);
      count += batch.rows.length;
      hasNewRoom = false;
    }
    rest = rest.slice(count);
    if (rest.length === 0) return;

    await batches.end();
    await makeRoomForAll(job.layout, rest);
    job.sent.clear();
    hasNewRoom = true;
  }
}

/** Returns whether all runs of the batch can take its entries. */
function noteSent({ sent }: Job, { runs }: RowBatch): boolean {
  let fits = true;
  for (const [name, entries] of runs) {
    const all = [...(sent.get(name) ?? []), ...entries];
    sent.set(name, all);
    fits &&= !isFarTooLarge(all);
  }
  return fits;
}

/** Most rows of an import are new, so that is tried first. */
async function addBatch(batches: Batches, batch: RowBatch, job: Job): Promise<void> {
  const { schema, options } = job;
  const keys = keysOf(batch.rows);
  await batches.add(keys, async onProgress => {
    for (const key of keys) job.onWrite(key);
    // A single row may be larger than a batch, and gains nothing from one.
    if (keys.length > 1 && (await insertIfNew(job, schema, batch, options))) return;
    await writeEach(batch.rows, job, onProgress);
  });
  if (isConstrained(job)) await batches.end();
}

/** Reads each row before it writes it, in several small transactions. */
async function writeEach(
  rows: readonly PlannedRow[],
  job: Job,
  onProgress: (count: number) => void,
): Promise<void> {
  const { layout, options } = job;
  const usedCount = new Set(rows.flatMap(({ entries }) => entries.map(({ map }) => map))).size - 1;
  // Each entry may be in a run of its own, whose bounds count as well; one that is replaced has another one to delete.
  const copies = options.replace && layout.rows.journal?.isActive ? 2 : 1;
  const { indexes, files = [], checks = [] } = await layout.schema(1);
  const checkKeys = KEYS_PER_CHECK * (constraintCount(indexes) + checks.length + 2 * files.length);
  const keysPerRow = 1 + copies + usedCount * (options.replace ? 4 : 2) + checkKeys;
  const countMax = Math.max(1, Math.floor(KEYS_MAX / keysPerRow));
  const batches = new Batches(onProgress);
  for (const part of inParts(rows, { countMax, bytesMax: BYTES_MAX / copies })) {
    await batches.add(keysOf(part), () => commit(job, part));
    if (isConstrained(job)) await batches.end();
  }
  await batches.end();
}

/** The checks of a row read its neighbours, so such rows are written in order, in one transaction after the other. */
function isConstrained({ schema }: Job): boolean {
  return constraintCount(schema.indexes) > 0 || schema.checks !== undefined;
}

function keysOf(rows: readonly NewRow[]): string[] {
  return rows.map(({ id }) => rowKey(id));
}

function commit(job: Job, rows: readonly NewRow[]): Promise<void> {
  for (const key of keysOf(rows)) job.onWrite(key);
  return asService(job.layout.store).transaction(
    tx => checkedAtEnd(tx, () => writeRows(job, tx, rows)),
    bulkOptions(job.options),
  );
}

async function writeRows(job: Job, tx: StoreTransaction, rows: readonly NewRow[]): Promise<void> {
  const { layout, validator, guard, options } = job;
  const { replace = false, isAtomic: isDeferred = false } = options;
  const [{ id: first }] = rows as [NewRow];
  historians.get(layout.store)?.join(tx, options.partOf ?? options);
  await guard(tx, layout.rows.runOf(tx, rowKey(first)), bulkOptions(options));
  await prepareRows(layout, tx, rows);
  if (!isDeferred) await prepareChecks(job, tx, rows);
  for (const { id, row } of rows) {
    const change: RowChange = before => {
      if (!before || replace) return validator.replace(before, row);
      throw new CollectionError(
        'duplicate',
        `a row with the key ${JSON.stringify(id)} already exists`,
      );
    };
    await writeChecked(job, tx, id, change, { isDeferred });
  }
}
