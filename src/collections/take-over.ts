import type { Environment, Value } from '../index.ts';
import { invalid } from './errors.ts';
import { sourceOf, withFolded } from './folded.ts';
import { inParts } from './in-parts.ts';
import { indexKey, rowKey, type IndexEntry, type RowId, type StoredRow } from './index-entry.ts';
import { asSchema, SCHEMA, type Founding, type Layout } from './layout.ts';
import type { OperationContext } from './operation-context.ts';
import { readDirectoryEntry } from './run-directory.ts';
import { makeRoomFor, prepareRows, writeRow, type NewRow } from './row-writer.ts';
import { isSameValue } from './same-value.ts';
import { decodeKey, KEY_END } from './sort-key.ts';
import { BACKGROUND, pagesOf, type StoreTransaction } from './store.ts';
import { sizeOf } from './value-size.ts';

/** What becomes of a row that another one is in the way of; undefined leaves that to the collection. */
export type OnRowConflict = (mine: StoredRow, theirs: StoredRow) => unknown;

/** What is moved at once: a transaction has at most 256 keys and 1.5 MiB. */
const KEYS_MAX = 200;
const BYTES_MAX = 2 ** 19;

/** Entries of an index that are deleted at once. */
const DELETED_MAX = 200;

/**
 * Two networks of one name that were founded apart have become one, and both had this collection: of one of them only
 * the rows are there, in maps that the schema does not name. They are inserted here, and taken out there.
 */
export class TakeOver {
  readonly #context: OperationContext;
  readonly #onConflict: OnRowConflict | undefined;

  constructor(context: OperationContext, onConflict: OnRowConflict | undefined) {
    this.#context = context;
    this.#onConflict = onConflict;
  }

  /** Takes over what is there; more may arrive later. Returns how many rows there were. */
  async run(founding: Founding): Promise<number> {
    let count = 0;
    // Another order in each tab, so that they help each other instead of taking the same rows.
    for (const run of shuffled(await this.#runsOf(founding.rows), this.#layout.environment)) {
      for await (const rows of this.#rowsIn(run)) count += await this.#move(run, rows);
    }
    if (count > 0) return count;
    for (const id of founding.indexes) {
      for (const run of await this.#runsOf(`index/${id}`)) await this.#clear(run);
    }
    return 0;
  }

  /** Takes over all rows of other foundings that have arrived. */
  async runAll(): Promise<void> {
    for (const founding of await this.#layout.otherFoundings()) {
      while ((await this.run(founding)) > 0);
    }
  }

  /** The partitions of a map's runs, as far as its directory is there. */
  async #runsOf(map: string): Promise<string[]> {
    const { store, name } = this.#layout;
    const runs: string[] = [];
    for await (const entries of pagesOf(store.partition(`${name}/${map}`), { limit: 1_000 })) {
      runs.push(...entries.map(entry => readDirectoryEntry(...entry).name));
    }
    return runs;
  }

  /** Some rows at a time. */
  async *#rowsIn(run: string): AsyncGenerator<readonly NewRow[]> {
    const { indexes } = await this.#layout.schema(1);
    const limit = Math.floor(KEYS_MAX / (3 + 4 * indexes.length));
    const partition = this.#layout.store.partition(run);
    for await (const entries of pagesOf(partition, { to: KEY_END, limit })) {
      const rows = entries.map(([key, value]) => ({
        id: decodeKey(key)[0] as RowId,
        row: value as StoredRow,
        byteCount: sizeOf(value),
      }));
      yield* inParts(rows, { countMax: limit, bytesMax: BYTES_MAX });
    }
  }

  /** Returns how many rows were still there. */
  async #move(run: string, rows: readonly NewRow[]): Promise<number> {
    await makeRoomFor(this.#layout, rows);
    const { store, name } = this.#layout;
    return store.transaction(async tx => {
      const schema = asSchema(await tx.partition(name).get(SCHEMA));
      const isCurrent = schema.rows === (await this.#layout.schema(1)).rows;
      if (!isCurrent) return 0; // This tab has joined another network, and is to read its schema first.
      const old = tx.partition(run);
      const [found] = await Promise.all([
        Promise.all(rows.map(({ id }) => old.get(rowKey(id)))),
        prepareRows(this.#layout, tx, rows),
      ]);
      let count = 0;
      for (const [i, { id }] of rows.entries()) {
        const row = found[i] as StoredRow | undefined;
        if (!row) continue; // Another tab was faster.
        this.#context.onWrite(rowKey(id));
        await this.#insert(tx, { id, row });
        old.delete(rowKey(id));
        count += 1;
      }
      return count;
    }, BACKGROUND);
  }

  async #insert(tx: StoreTransaction, { id, row: mine }: NewRow): Promise<void> {
    const { value: theirs } = await this.#layout.rows.locate(tx, rowKey(id));
    let row: StoredRow | undefined = mine;
    if (theirs !== undefined) row = await this.#decide(id, mine, theirs as StoredRow);
    if (!row) return;
    let taken = await this.#taken(tx, { id, row });
    const decided = taken[0] && (await this.#decide(id, row, taken[0].by));
    if (decided) {
      row = decided;
      taken = await this.#taken(tx, { id, row });
    }
    const free: Record<string, Value> = { ...row };
    for (const { field } of taken) delete free[field];
    await writeRow(this.#layout, tx, id, () => free);
  }

  /** What the application makes of both, if it does. */
  async #decide(id: RowId, mine: StoredRow, theirs: StoredRow): Promise<StoredRow | undefined> {
    if (!this.#onConflict || isSameValue(mine, theirs)) return undefined;
    try {
      const { validator } = this.#context;
      const [own, other] = await Promise.all([validator.read(mine), validator.read(theirs)]);
      const decided = await this.#onConflict(structuredClone(own), structuredClone(other));
      if (decided === undefined) return undefined;
      // Values that are taken from either row are stored ones, and must not be transformed again.
      const taken = Object.entries(other).filter(
        ([field, value]) =>
          field !== this.#context.key && isSameValue((decided as StoredRow)[field], value),
      );
      const base = { ...(await validator.current(mine)), ...Object.fromEntries(taken) };
      if ((decided as StoredRow)[this.#context.key] === id) {
        return await validator.update(base, () => decided);
      }
      throw invalid(
        `onConflict must return a row with the ${this.#context.key} ${JSON.stringify(id)}`,
      );
    } catch (error) {
      this.#layout.environment.reportError(error); // The rows are not to wait until somebody has mended that.
      return undefined;
    }
  }

  /** Unique values of this row that another one has; one field less, and they equal nothing. */
  async #taken(
    tx: StoreTransaction,
    { id, row }: NewRow,
  ): Promise<{ readonly field: string; readonly by: StoredRow }[]> {
    const taken: { readonly field: string; readonly by: StoredRow }[] = [];
    const { indexes } = await this.#layout.schema(1);
    for (const index of indexes) {
      if (!index.isUnique) continue;
      const { value } = await this.#layout
        .entries(index)
        .locate(tx, indexKey(index, withFolded(indexes, row), id));
      const other = (value as IndexEntry | undefined)?.id ?? id;
      if (other === id) continue;
      const by = (await this.#layout.rows.locate(tx, rowKey(other))).value;
      taken.push({ field: sourceOf(index.fields.at(-1) ?? ''), by: by as StoredRow });
    }
    return taken;
  }

  /** Deletes the entries of a run of an index. */
  async #clear(run: string): Promise<void> {
    const partition = this.#layout.store.partition(run);
    for await (const entries of pagesOf(partition, { to: KEY_END, limit: DELETED_MAX })) {
      if (entries.length === 0) continue;
      await this.#layout.store.transaction(async tx => {
        for (const [key] of entries) tx.partition(run).delete(key);
      }, BACKGROUND);
    }
  }

  get #layout(): Layout {
    return this.#context.layout;
  }
}

function shuffled<T>(values: readonly T[], environment: Environment): T[] {
  const order = values.map(value => ({ value, rank: environment.random() }));
  return order.sort((a, b) => a.rank - b.rank).map(({ value }) => value);
}
