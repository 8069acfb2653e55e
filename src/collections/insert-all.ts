import { Batches } from './batches.ts';
import { CollectionError } from './errors.ts';
import { withFolded } from './folded.ts';
import { inParts } from './in-parts.ts';
import { entryOf, hasEntry, rowKey } from './index-entry.ts';
import type { Layout } from './layout.ts';
import type { RowValidator } from './row-validator.ts';
import { makeRoomFor, prepareRows, writeRow, type NewRow } from './row-writer.ts';
import { bulkOptions, type StoreCallOptions, type StoreTransaction } from './store.ts';
import { sizeOf } from './value-size.ts';

/** A transaction has at most 256 keys and 1.5 MiB, of which some are left for runs that are split meanwhile. */
const KEYS_MAX = 240;
const BYTES_MAX = 2 ** 20;

/** Room is made for so many rows at once, before they are written: runs that are empty still are cheap to split. */
const PLANNED_ROWS_MAX = 10_000;
const PLANNED_BYTES_MAX = 2 ** 24;

/** Options of `Collection.insertAll`. `timeoutMs` applies to each transaction. */
export interface InsertAllOptions extends StoreCallOptions {
  /** Replaces existing rows with the same key, instead of rejecting with `duplicate`. Default false. */
  readonly replace?: boolean;
  /** If false, the rows skip the validator; they must be in the form that reads return. Default true. */
  readonly validate?: boolean;
  /** Called with the number of leading rows that are stored. Some later rows may be stored too. */
  readonly onProgress?: (count: number) => void;
}

interface BatchOptions extends InsertAllOptions {
  onWrite(key: string): void;
}

interface Context {
  readonly layout: Layout;
  readonly validator: RowValidator;
}

interface SizedRow extends NewRow {
  readonly byteCount: number;
}

/** Returns how many rows were written. */
export async function insertInBatches(
  inputs: Iterable<unknown>,
  { layout, validator }: Context,
  options: BatchOptions,
): Promise<number> {
  const { indexes } = await layout.schema(1);
  const batches = new Batches(written => options.onProgress?.(written));
  let count = 0;
  const write = async (rows: readonly SizedRow[]): Promise<void> => {
    count += rows.length;
    const used = indexes.filter(index =>
      rows.some(({ row }) => hasEntry(index, withFolded(indexes, row))),
    );
    // Each entry may be in a run of its own, whose bounds count as well; one that is replaced has another one to delete.
    const copies = options.replace && layout.rows.journal?.isActive ? 2 : 1;
    const keysPerRow = 1 + copies + used.length * (options.replace ? 4 : 2);
    const rowsMax = Math.max(1, Math.floor(KEYS_MAX / keysPerRow));
    await makeRoomFor(layout, rows);
    for (const batch of inParts(rows, { countMax: rowsMax, bytesMax: BYTES_MAX / copies })) {
      const keys = batch.map(({ id }) => rowKey(id));
      await batches.add(keys, () => writeBatch({ layout, validator }, batch, options));
    }
  };
  try {
    let [rows, bytes]: [SizedRow[], number] = [[], 0];
    for (const input of inputs) {
      const next = await (options.validate === false
        ? validator.accept(input)
        : validator.validate(input));
      const byteCount = sizeOf(next.row) + indexes.length * sizeOf(entryOf(next.id, next.row));
      rows.push({ ...next, byteCount });
      bytes += byteCount;
      if (rows.length < PLANNED_ROWS_MAX && bytes < PLANNED_BYTES_MAX) continue;
      await write(rows);
      [rows, bytes] = [[], 0];
    }
    await write(rows);
  } finally {
    await batches.end(); // Whatever happens, nothing is being written any more when the caller hears of it.
  }
  return count;
}

async function writeBatch(
  context: Context,
  rows: readonly NewRow[],
  options: BatchOptions,
): Promise<void> {
  for (const { id } of rows) options.onWrite(rowKey(id));
  const work = (tx: StoreTransaction): Promise<void> => writeRows(context, tx, rows, options);
  await context.layout.store.transaction(work, bulkOptions(options));
}

async function writeRows(
  { layout, validator }: Context,
  tx: StoreTransaction,
  rows: readonly NewRow[],
  { replace = false }: InsertAllOptions,
): Promise<void> {
  await prepareRows(layout, tx, rows);
  for (const { id, row } of rows) {
    await writeRow(layout, tx, id, before => {
      if (!before || replace) return validator.replace(before, row);
      throw new CollectionError(
        'duplicate',
        `a row with the key ${JSON.stringify(id)} already exists`,
      );
    });
  }
}
