import { randomHex } from '../../kit/bytes.ts';
import {
  collection,
  type Collection,
  type Query,
  type StoreCallOptions,
} from '../../services/collections/index.ts';
import type { Files } from '../../services/files/index.ts';
import { pathError } from './errors.ts';
import { isFolder, isRow, mergeRows, placeOf, ROOT_ROW, Row } from './rows.ts';
import type { DriveOptions } from './types.ts';

const HINTS_MAX = 10_000;

/** The rows of a drive, and reads outside a transaction. */
export class Tree {
  readonly files: Files;
  readonly name: string;
  readonly rows: Collection<Row>;
  /** The id last seen at each place. A read by id takes one round trip, a query of the index several. */
  readonly #hints = new Map<string, string>();

  constructor(files: Files, name: string, { onError }: DriveOptions = {}) {
    this.files = files;
    this.name = name;
    const unique = { place: ['place'] } as const;
    this.rows = collection(files.ring, `drive:${name}`, {
      row: Row,
      unique,
      onMerge: mergeRows,
      onError,
    });
  }

  newId(): string {
    return randomHex(this.files.ring.environment, 10);
  }

  /** The id that may be at this place. The caller must check the row. */
  hint(parent: string, name: string): string | undefined {
    return this.#hints.get(placeOf(parent, name));
  }

  remember({ id, place }: Row): void {
    if (this.#hints.size >= HINTS_MAX) this.#hints.clear();
    if (place !== undefined) this.#hints.set(place, id);
  }

  at(parent: string, name: string): Query<Row> {
    return this.rows.where({ place: placeOf(parent, name) });
  }

  /** The rows of a folder in the order of their names; with `after`, only those behind that name. */
  under(parent: string, after?: string): Query<Row> {
    // No name contains U+0000, so U+0001 gives the first possible successor. '0' follows '/'.
    const from = after === undefined ? `${parent}/` : `${placeOf(parent, after)}\u0001`;
    return this.rows.where({ place: { from, to: `${parent}0` } });
  }

  async child(parent: string, name: string, options: StoreCallOptions): Promise<Row | undefined> {
    const row = (await this.at(parent, name).all({ ...options, outside: true })).find(isRow);
    if (row) this.remember(row);
    else this.#hints.delete(placeOf(parent, name));
    return row;
  }

  async children(parent: string, options: StoreCallOptions): Promise<Row[]> {
    const rows = (await this.under(parent).all({ ...options, outside: true })).filter(isRow);
    for (const row of rows) this.remember(row);
    return rows;
  }

  async find(names: readonly string[], options: StoreCallOptions): Promise<Row | undefined> {
    let row: Row | undefined = ROOT_ROW;
    for (const name of names) row &&= await this.#hintedChild(row.id, name, options);
    return row;
  }

  async require(
    names: readonly string[],
    kind: 'file' | 'folder',
    options: StoreCallOptions,
  ): Promise<Row> {
    const row = await this.find(names, options);
    if (!row) throw pathError('not-found', names);
    if (isFolder(row) !== (kind === 'folder')) throw pathError(`not-a-${kind}`, names);
    return row;
  }

  async #hintedChild(
    parent: string,
    name: string,
    options: StoreCallOptions,
  ): Promise<Row | undefined> {
    const id = this.hint(parent, name);
    const row = id === undefined ? undefined : await this.rows.get(id, options);
    return isRow(row) && row.place === placeOf(parent, name)
      ? row
      : this.child(parent, name, options);
  }
}
