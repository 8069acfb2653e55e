import type { RowOperations, StoreCallOptions } from '../collections/index.ts';
import type { FileId, Pins } from '../files/index.ts';
import type { Transaction } from '../index.ts';
import { codeOf, DriveError, pathError } from './errors.ts';
import { numbered } from './names.ts';
import { isFolder, isRow, placed, placeOf, ROOT_ROW, type Row } from './rows.ts';
import type { Tree } from './tree.ts';
import type { Version } from './types.ts';

const VERSIONS_MAX = 20;
const ATTEMPTS_MAX = 20;

/** The index named a row that the transaction finds in another place. */
class Moved extends Error {}

/** Runs `work` in a transaction, and again if a path changed between its lookup and the commit. */
export async function edit<T>(
  tree: Tree,
  work: (edit: Edit) => Promise<T>,
  options: StoreCallOptions,
): Promise<T> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      return await tree.files.ring.transaction(tx => work(new Edit(tree, tx, options)), options);
    } catch (error) {
      if (!(error instanceof Moved) && codeOf(error) !== 'duplicate') throw error;
    }
  }
  throw new DriveError('busy', `other tabs changed the path in each of ${ATTEMPTS_MAX} attempts`);
}

/**
 * A drive within one transaction. A transaction cannot query an index, so names are looked up outside it:
 * 1. Every row that a lookup finds is read again inside. The commit therefore depends on each folder of a path.
 * 2. A name that was free is protected by the unique index.
 * 3. A row and the pins of its versions change together.
 */
export class Edit {
  readonly #tree: Tree;
  readonly #rows: RowOperations<Row, Row>;
  readonly #pins: Pins;
  readonly #options: StoreCallOptions;

  constructor(tree: Tree, tx: Transaction, options: StoreCallOptions) {
    this.#tree = tree;
    this.#rows = tree.rows.in(tx);
    this.#pins = tree.files.in(tx);
    this.#options = options;
  }

  async get(id: string): Promise<Row | undefined> {
    const row = await this.#rows.get(id);
    return isRow(row) ? row : undefined;
  }

  async child(parent: Row, name: string): Promise<Row | undefined> {
    const listed = await this.#tree.child(parent.id, name, this.#options);
    if (!listed) return undefined;
    const row = await this.get(listed.id);
    if (row?.place !== placeOf(parent.id, name)) throw new Moved();
    return row;
  }

  /** The rows along a path of folders, without the root. With `create`, missing folders are added. */
  async folders(names: readonly string[], { create = false } = {}): Promise<Row[]> {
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

  async entry(folder: readonly string[], name: string): Promise<Row> {
    const row = await this.child(await this.folder(folder), name);
    if (!row) throw pathError('not-found', [...folder, name]);
    return row;
  }

  /** The name, or its first numbered form, that the folder does not have. */
  async freeName(parent: string, name: string): Promise<string> {
    for (let number = 1; ; number++) {
      const candidate = numbered(name, number);
      if (!(await this.#tree.child(parent, candidate, this.#options))) return candidate;
    }
  }

  newRow(parent: Row, name: string): Row {
    return placed({ ...ROOT_ROW, id: this.#tree.newId() }, parent.id, name);
  }

  put(row: Row): Promise<Row> {
    return this.#rows.put(row);
  }

  /** Stores the row with a new current version, and releases the content of a version that drops out. */
  async addVersion(row: Row, content: Omit<Version, 'version'>): Promise<Row> {
    const all = [{ ...content, version: this.#tree.newId() }, ...row.versions];
    const versions = all.slice(0, VERSIONS_MAX);
    await this.pin(row, content.file);
    for (const { file } of all.slice(VERSIONS_MAX)) {
      if (!versions.some(kept => kept.file === file)) await this.#unpin(row, file);
    }
    return this.put({ ...row, versions });
  }

  async delete(row: Row): Promise<void> {
    await this.#rows.delete(row.id);
    for (const { file } of row.versions) await this.#unpin(row, file);
  }

  pin(row: Row, file: FileId): Promise<void> {
    return this.#pins.pin(file, this.#pinName(row));
  }

  #unpin(row: Row, file: FileId): Promise<void> {
    return this.#pins.unpin(file, this.#pinName(row));
  }

  #pinName({ id }: Row): string {
    return `drive/${this.#tree.name}/${id}`;
  }
}
