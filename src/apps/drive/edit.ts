import type { RowOperations, StoreCallOptions } from '../../services/collections/index.ts';
import type { FileId, Pins } from '../../services/files/index.ts';
import type { Transaction } from '../../index.ts';
import { codeOf } from '../../kit/errors.ts';
import { asOwnUse } from '../../kit/own-use.ts';
import { asService } from '../../kit/transactions.ts';
import { DriveError, pathError } from './errors.ts';
import { numbered } from './names.ts';
import { isFolder, isRow, placed, placeOf, ROOT_ROW, type Row } from './rows.ts';
import type { Tree } from './tree.ts';
import type { Version } from './types.ts';

const VERSIONS_MAX = 20;
const ATTEMPTS_MAX = 20;

/** Runs `work` in a transaction, and again if a name that it took for free was not. */
export async function edit<T>(
  tree: Tree,
  work: (edit: Edit) => Promise<T>,
  options: StoreCallOptions,
): Promise<T> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      return await asService(tree.files.ring).transaction(
        tx => work(new Edit(tree, tx, options, attempt > 0)),
        options,
      );
    } catch (error) {
      if (codeOf(error) !== 'duplicate') throw error;
    }
  }
  throw new DriveError('busy', `other tabs changed the path in each of ${ATTEMPTS_MAX} attempts`);
}

/**
 * A drive within one transaction.
 * 1. Names are looked up inside the transaction, so the commit depends on each folder of a path.
 * 2. A name that is only assumed to be free is protected by the unique index.
 * 3. A row and the pins of its versions change together.
 */
export class Edit {
  readonly #tree: Tree;
  readonly #rows: RowOperations<Row, Row>;
  readonly #pins: Pins;
  readonly #options: StoreCallOptions;
  readonly #isRetry: boolean;
  /** The ids of this transaction's new rows, which have no stored children. */
  readonly #created = new Set<string>();

  constructor(tree: Tree, tx: Transaction, options: StoreCallOptions, isRetry: boolean) {
    this.#tree = tree;
    this.#rows = tree.rows.in(tx);
    this.#pins = tree.files.in(tx);
    this.#options = options;
    this.#isRetry = isRetry;
  }

  async get(id: string): Promise<Row | undefined> {
    const row = await this.#rows.get(id);
    return isRow(row) ? row : undefined;
  }

  /**
   * The row of this name in a folder. With `isLikelyFree` the first attempt does not query the index: the caller must
   * then store a row there, so that the unique index objects if the name is taken.
   */
  async child(
    parent: Pick<Row, 'id'>,
    name: string,
    { isLikelyFree = false } = {},
  ): Promise<Row | undefined> {
    if (this.#created.has(parent.id)) return undefined;
    const place = placeOf(parent.id, name);
    const hint = this.#tree.hint(parent.id, name);
    const hinted = hint === undefined ? undefined : await this.get(hint);
    if (hinted?.place === place) return hinted;
    if (isLikelyFree && !this.#isRetry) return undefined;
    const row = await this.#rows.where({ place }).first();
    if (!isRow(row)) return undefined;
    this.#tree.remember(row);
    return row;
  }

  /** The rows along a path of folders, without the root. With `create`, missing folders are added. */
  async folders(names: readonly string[], { create = false } = {}): Promise<Row[]> {
    // A transaction reads nothing twice, so the walk below finds the hinted rows without further round trips.
    const hinted: string[] = [];
    for (const name of names) {
      const id = this.#tree.hint(hinted.at(-1) ?? ROOT_ROW.id, name);
      if (id === undefined) break;
      hinted.push(id);
    }
    await Promise.all(hinted.map(id => this.get(id)));
    const rows: Row[] = [];
    for (const [i, name] of names.entries()) {
      const parent = rows.at(-1) ?? ROOT_ROW;
      let row = await this.child(parent, name);
      if (!row && create) row = await this.put(this.newRow(parent, name));
      if (!row || !isFolder(row)) {
        throw pathError(row ? 'not-a-folder' : 'not-found', names.slice(0, i + 1));
      }
      rows.push(row);
    }
    return rows;
  }

  async folder(names: readonly string[], options: { create?: boolean } = {}): Promise<Row> {
    return (await this.folders(names, options)).at(-1) ?? ROOT_ROW;
  }

  /** The names that lead to a folder now. Undefined if it is removed, or no path reaches it. */
  async pathOf(id: string): Promise<string[] | undefined> {
    const names: string[] = [];
    const seen = new Set<string>();
    for (let at = id; at !== ROOT_ROW.id;) {
      const row = seen.has(at) ? undefined : await this.get(at);
      if (row?.place === undefined) return undefined;

      seen.add(at);
      names.unshift(row.name);
      at = row.parent;
    }
    return names;
  }

  async entry(folder: readonly string[], name: string): Promise<Row> {
    const row = await this.child(await this.folder(folder), name);
    if (!row) throw pathError('not-found', [...folder, name]);
    return row;
  }

  /**
   * The name, or its first numbered form, that the folder does not have. It looks outside the transaction, which could
   * not read a range for each of many copies.
   */
  async freeName(parent: string, name: string): Promise<string> {
    for (let number = 1; ; number++) {
      const candidate = numbered(name, number);
      if (!(await this.#tree.child(parent, candidate, this.#options))) return candidate;
    }
  }

  newRow(parent: Row, name: string): Row {
    const id = this.#tree.newId();
    this.#created.add(id);
    return placed({ ...ROOT_ROW, id }, parent.id, name);
  }

  async put(row: Row): Promise<Row> {
    await this.#rows.put(row);
    this.#tree.remember(row);
    return row;
  }

  /** Stores the row with a new current version, and releases the content of a version that drops out. */
  async addVersion(row: Row, content: Omit<Version, 'version'>): Promise<Row> {
    const all = [{ ...content, version: this.#tree.newId() }, ...row.versions];
    const versions = all.slice(0, VERSIONS_MAX);
    for (const { file } of all.slice(VERSIONS_MAX)) {
      if (!versions.some(kept => kept.file === file)) await this.#unpin(row, file);
    }
    const [stored] = await Promise.all([
      this.put({ ...row, versions }),
      this.pin(row, content.file),
    ]);
    return stored;
  }

  async delete(row: Row): Promise<void> {
    await this.#rows.delete(row.id);
    for (const { file } of row.versions) await this.#unpin(row, file);
  }

  pin(row: Row, file: FileId): Promise<void> {
    return this.#pins.pin(file, this.#pinName(row), asOwnUse({}));
  }

  /** Ends the temporary pin under which a write has added its content. */
  endPin(file: FileId, name: string): Promise<void> {
    return this.#pins.unpin(file, name);
  }

  #unpin(row: Row, file: FileId): Promise<void> {
    return this.#pins.unpin(file, this.#pinName(row));
  }

  #pinName({ id }: Row): string {
    return `drive/${this.#tree.name}/${id}`;
  }
}
