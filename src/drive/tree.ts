import { bytesToHex } from '@noble/hashes/utils.js';
import {
  collection,
  type Collection,
  type Query,
  type StoreCallOptions,
} from '../collections/index.ts';
import type { Files } from '../files/index.ts';
import { pathError } from './errors.ts';
import { isFolder, isRow, placeOf, ROOT_ROW, Row } from './rows.ts';

/** The rows of a drive, and reads outside a transaction. */
export class Tree {
  readonly files: Files;
  readonly name: string;
  readonly rows: Collection<Row>;

  constructor(files: Files, name: string) {
    this.files = files;
    this.name = name;
    this.rows = collection(files.ring, `drive:${name}`, { row: Row, unique: { place: ['place'] } });
  }

  newId(): string {
    return bytesToHex(this.files.ring.environment.randomBytes(new Uint8Array(10)));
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
    return (await this.at(parent, name).all(options)).find(isRow);
  }

  async children(parent: string, options: StoreCallOptions): Promise<Row[]> {
    return (await this.under(parent).all(options)).filter(isRow);
  }

  async find(names: readonly string[], options: StoreCallOptions): Promise<Row | undefined> {
    let row: Row | undefined = ROOT_ROW;
    for (const name of names) row &&= await this.child(row.id, name, options);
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
}
