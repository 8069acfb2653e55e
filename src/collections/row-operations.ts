import type { Value } from '../index.ts';
import { CollectionError, invalid } from './errors.ts';
import { rowKey, type RowId, type StoredRow } from './index-entry.ts';
import type { OperationContext } from './operation-context.ts';
import { checkId } from './row-validator.ts';
import { keepRoomFor, prepareRow, writeRow, type NewRow } from './row-writer.ts';
import type { StoreTransaction } from './store.ts';
import { changesOf } from './undo/row-changes.ts';

/** New values of some fields, or a function that makes the new row of the old one. */
export type RowUpdate<Row, Input> = Partial<Input> | ((row: Row) => Input | Promise<Input>);

/** The rows of a collection within a transaction: all that is done there takes effect together, or not at all. */
export class RowOperations<Row, Input> {
  readonly #context: OperationContext;
  readonly #tx: StoreTransaction;

  /** Made by `Collection.in`. */
  constructor(context: OperationContext, tx: StoreTransaction) {
    this.#context = context;
    this.#tx = tx;
  }

  /** The row with this key, or undefined. */
  async get(id: RowId): Promise<Row | undefined> {
    const key = rowKey(checkId(id, this.#context.key));
    await this.#context.open();
    return (await this.#context.layout.rows.locate(this.#tx, key)).value as Row | undefined;
  }

  /** Adds a row. Throws `duplicate` when its key, or the value of a unique index, is taken. */
  async insert(input: Input): Promise<Row> {
    const { id, row } = await this.#prepare(input);
    return this.#write(id, before => {
      if (!before) return row;
      const text = `there is a row with the ${this.#context.key} ${JSON.stringify(id)}`;
      throw new CollectionError('duplicate', text);
    });
  }

  /** Adds a row, or replaces the one with its key. */
  async put(input: Input): Promise<Row> {
    const { id, row } = await this.#prepare(input);
    return this.#write(id, () => row);
  }

  /** Changes a row that is there. Throws `not-found` when it is not. */
  async update(id: RowId, update: RowUpdate<Row, Input>): Promise<Row> {
    const { key } = this.#context;
    if (typeof update !== 'function' && (typeof update !== 'object' || update === null)) {
      throw invalid('update is given the new values of some fields, or a function');
    }
    return this.#write(checkId(id, key), async before => {
      if (!before) {
        throw new CollectionError('not-found', `no row has the ${key} ${JSON.stringify(id)}`);
      }
      // A copy, as the function may write to it: the entries of the old row are found by what it was.
      const input =
        typeof update === 'function'
          ? await update(structuredClone(before) as Row)
          : { ...before, ...update };
      const after = await this.#validate(input);
      if (after.id === id) return after.row;
      throw invalid(`the ${key} of a row stays: delete the row and insert another one`);
    });
  }

  /** Returns whether there was such a row. */
  async delete(id: RowId): Promise<boolean> {
    let isThere = false;
    const remove = (before: StoredRow | undefined): undefined =>
      void (isThere = before !== undefined);
    await this.#write(checkId(id, this.#context.key), remove);
    return isThere;
  }

  async #prepare(input: unknown): Promise<NewRow> {
    const row = await this.#validate(input);
    await prepareRow(this.#context.layout, this.#tx, row);
    return row;
  }

  async #validate(input: unknown): Promise<NewRow> {
    const { layout, validator, open } = this.#context;
    const row = await validator.validate(input);
    await open();
    await keepRoomFor(layout, row);
    return row;
  }

  async #write(
    id: RowId,
    change: (before: StoredRow | undefined) => StoredRow | undefined | Promise<StoredRow>,
  ): Promise<Row> {
    await this.#context.open();
    this.#context.onWrite(rowKey(id));
    let before: StoredRow | undefined;
    const after = await writeRow(this.#context.layout, this.#tx, id, found => {
      before = found;
      return change(found);
    });
    // Copies, as the caller may write to what it has given or is given.
    changesOf(this.#tx)?.push({
      context: this.#context,
      ...structuredClone({ id, before, after }),
    });
    return after as Value as Row;
  }
}
