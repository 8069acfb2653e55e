import { shuffled } from '../../../../kit/lists.ts';
import { isSameValue } from '../../../../kit/same-value.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import { askHook } from '../merges/ask-hook.ts';
import { inParts } from '../writes/in-parts.ts';
import {
  rowKey,
  type IndexEntry,
  type NewRow,
  type RowId,
  type StoredRow,
} from '../../model/index-entry.ts';
import { asSchema, SCHEMA, type Founding, type Layout } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { TWICE_BYTES_MAX, type RowConflicts } from '../merges/row-conflicts.ts';
import { visible } from '../../model/schema/row-validator.ts';
import { retire, runsOf } from './foundings.ts';
import { makeRoomFor, prepareRows, writeRow } from '../writes/row-writer.ts';
import { creationsOf, withCreations } from '../../model/values/creation.ts';
import { decodeKey, KEY_END } from '../../model/sort-key.ts';
import { BACKGROUND, pagesOf, type StoreTransaction } from '../../support/store.ts';
import { withoutTakenValues, type FreedRow } from '../indexes/taken-values.ts';
import { sizeOf } from '../../model/values/value-size.ts';
import { isEnforced } from '../constraints/row-checks.ts';
import { listReturned, readTaken } from '../merges/taken-rows.ts';

/** An ordinary transaction has at most 256 keys. */
const KEYS_MAX = 200;

/** Entries of an index that are deleted at once. */
const DELETED_MAX = 200;

/**
 * Two networks of one name that were founded apart have become one, and both had this collection: of one of them only
 * the rows are there, in maps that the schema does not name. They are inserted here, and taken out there.
 */
export class TakeOver {
  readonly #context: OperationContext;
  readonly #conflicts: RowConflicts;

  constructor(context: OperationContext, conflicts: RowConflicts) {
    this.#conflicts = conflicts;
    this.#context = context;
  }

  /** Takes over the rows that have arrived; more may arrive later. Returns how many there were. */
  async moveRows(founding: Founding): Promise<number> {
    let count = 0;
    const runs = await retire(this.#layout, founding);
    // Another order in each tab, so that they help each other instead of taking the same rows.
    for (const run of shuffled(runs, this.#layout.environment)) {
      for await (const rows of this.#rowsIn(run)) count += await this.#move(run, rows);
    }
    return count;
  }

  /** The same; if no row was left, it deletes the entries of the founding's indexes. */
  async run(founding: Founding): Promise<number> {
    const count = await this.moveRows(founding);
    if (count > 0) return count;
    for (const id of founding.indexes) {
      for (const run of await runsOf(this.#layout, `index/${id}`)) await this.#clear(run);
    }
    return 0;
  }

  /** Takes over all rows of other foundings that have arrived. */
  async runAll(): Promise<void> {
    for (const founding of await this.#layout.otherFoundings()) {
      while ((await this.run(founding)) > 0);
    }
  }

  /** Some rows at a time. */
  async *#rowsIn(run: string): AsyncGenerator<readonly NewRow[]> {
    const { indexes } = await this.#layout.schema(1);
    const limit = Math.floor(KEYS_MAX / (5 + 4 * indexes.length));
    const partition = this.#layout.store.partition(run);
    for await (const entries of pagesOf(partition, { to: KEY_END, limit })) {
      const rows = entries.map(([key, value]) => ({
        id: decodeKey(key)[0] as RowId,
        row: value as StoredRow,
        byteCount: sizeOf(value),
      }));
      yield* inParts(rows, { countMax: limit, bytesMax: TWICE_BYTES_MAX });
    }
  }

  /** Returns how many rows were still there. */
  async #move(run: string, rows: readonly NewRow[]): Promise<number> {
    // An incomplete unique index would let a duplicate in, and then fail.
    if (!isEnforced(await this.#layout.schema(1))) await this.#context.untilBuilt();
    await makeRoomFor(this.#layout, rows, false);
    const { store, name } = this.#layout;
    const moving = asUpkeep(store).transaction(async tx => {
      const schema = asSchema(await tx.partition(name).get(SCHEMA));
      const isCurrent = schema.rows === (await this.#layout.schema(1)).rows;
      if (!isCurrent) return 0; // This tab has joined another network, and is to read its schema first.
      const old = tx.partition(run);
      const read = async (one: NewRow) => {
        const [row, taken] = await Promise.all([
          old.get(rowKey(one.id)),
          readTaken(this.#context, tx, run, one),
        ]);
        return { id: one.id, row: row as StoredRow | undefined, taken };
      };
      const [found] = await Promise.all([
        Promise.all(rows.map(read)),
        prepareRows(this.#layout, tx, rows),
      ]);
      let count = 0;
      for (const { id, row, taken } of found) {
        if (!row) continue; // Another tab was faster.
        this.#context.onWrite(rowKey(id), true);
        const isDeleted = taken.isRepeat && !(await this.#stored(tx, id));
        if (isDeleted) await listReturned(this.#context, tx, { id, row });
        else if (!(await this.#insert(tx, { id, row }, taken.isRepeat))) return null; // Such a large row is alone in its batch.
        await taken.note(await this.#stored(tx, id));
        old.delete(rowKey(id));
        count += 1;
      }
      return count;
    }, BACKGROUND);
    return (await moving) ?? (await this.#move(run, rows));
  }

  /** Returns false if it has only recorded a conflict, and another transaction has to insert the row. */
  async #insert(
    tx: StoreTransaction,
    { id, row: mine }: NewRow,
    isRepeat: boolean,
  ): Promise<boolean> {
    const theirs = await this.#stored(tx, id);
    const row = theirs ? await this.#unite(mine, theirs, isRepeat) : mine;
    if (row === theirs) return true;
    if (!row) {
      await this.#conflicts.record(tx, {
        id,
        row: mine,
        fields: [this.#context.key],
        kept: theirs,
      });
      return true;
    }
    let free = await this.#freed(tx, { id, row });
    const holder = free.holder === undefined ? undefined : await this.#stored(tx, free.holder);
    const decided =
      holder && (await askHook(this.#context, 'onConflict', { mine: row, theirs: holder }));
    if (decided) free = await this.#freed(tx, { id, row: decided });
    if (
      !(await this.#conflicts.record(tx, { id, row: mine, fields: free.fields, kept: free.row }))
    ) {
      return false;
    }
    await writeRow(this.#layout, tx, id, () => free.row);
    return true;
  }

  async #stored(tx: StoreTransaction, id: RowId): Promise<StoredRow | undefined> {
    return (await this.#layout.rows.locate(tx, rowKey(id))).value as StoredRow | undefined;
  }

  /** One row for two with the same key, if they can become one. Pending edits of either row then apply to it. */
  async #unite(
    mine: StoredRow,
    theirs: StoredRow,
    isRepeat: boolean,
  ): Promise<StoredRow | undefined> {
    const isSame = isSameValue(visible(mine), visible(theirs));
    if (isRepeat && !isSame) return undefined; // A hook would add its numbers again.
    const ask = (hook: 'onMerge' | 'onConflict') => askHook(this.#context, hook, { mine, theirs });
    const row = isSame ? theirs : ((await ask('onMerge')) ?? (await ask('onConflict')));
    return row && withCreations(row, [...creationsOf(theirs), ...creationsOf(mine)]);
  }

  #freed(tx: StoreTransaction, row: NewRow): Promise<FreedRow> {
    return withoutTakenValues(this.#context, row, async (index, key) => {
      const { value } = await this.#layout.entries(index).locate(tx, key);
      return (value as IndexEntry | undefined)?.id;
    });
  }

  /** Deletes the entries of a run of an index. */
  async #clear(run: string): Promise<void> {
    const partition = this.#layout.store.partition(run);
    for await (const entries of pagesOf(partition, { to: KEY_END, limit: DELETED_MAX })) {
      if (entries.length === 0) continue;
      await asUpkeep(this.#layout.store).transaction(async tx => {
        for (const [key] of entries) tx.partition(run).delete(key);
      }, BACKGROUND);
    }
  }

  get #layout(): Layout {
    return this.#context.layout;
  }
}
