import { closing, onLeave, Resource, type Closing } from '../../kit/closing.ts';
import { guarded, reporterOf } from '../../kit/listeners.ts';
import { sharedTime, type SharedTime } from '../../kit/time/index.ts';
import { reportOutsideWrite } from '../../kit/transactions.ts';
import {
  onAbort,
  sharedDeadline,
  waitOf,
  withDeadline,
  type WaitOptions,
} from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import type { StoreCallOptions } from '../../services/collections/index.ts';
import type { FileData, Files, ReadOptions } from '../../services/files/index.ts';
import { edit, type Edit } from './edit.ts';
import { checks, DriveError, pathError } from './errors.ts';
import { parseEntryPath, parsePath } from './names.ts';
import { observeFolder } from './observe.ts';
import {
  isFolder,
  isRow,
  isTime,
  placed,
  ROOT,
  toEntry,
  toTrashEntry,
  TRASH,
  type Row,
} from './rows.ts';
import { emptyTrash, trashed } from './trash.ts';
import { Tree } from './tree.ts';
import type {
  DriveOptions,
  EmptyTrashOptions,
  Entry,
  FileEntry,
  Folder,
  FolderItem,
  FolderObserver,
  ObserveFolderOptions,
  TrashEntry,
  Version,
  WriteOptions,
} from './types.ts';
import { Upkeep } from './upkeep.ts';
import { FolderWriter, type WriteAllOptions, type WriteAllResult } from './write-all.ts';

type Running = { readonly closing: AbortController; readonly upkeep: Upkeep };

/** The name is a part of a collection's name, which has 64 bytes. */
const NAME_BYTES_MAX = 48;

/** The most rows that an observed query can have. */
const OBSERVED_TRASH_MAX = 10_000;

/** Opens the drive of this name. It need not be created first. */
export function drive(files: Files, name: string, options: DriveOptions = {}): Drive {
  checks.files(files);
  if (checks.text('name', name, NAME_BYTES_MAX).includes('/')) {
    throw checks.refusal('name', 'a string without "/"', name);
  }
  checks.optional('function', { onError: checks.object('options', options).onError });
  return new Drive(files, name, options);
}

/** Folders and files that all tabs of a ring share. Each change of one entry is a transaction. Created by `drive`. */
export class Drive extends Resource {
  /** The files that hold the contents. */
  readonly files: Files;
  /** The name that was passed to `drive`. */
  readonly name: string;
  readonly #tree: Tree;
  readonly #time: SharedTime;
  readonly #onError: DriveOptions['onError'];
  /** Null while the drive is closed. */
  #running: Running | null = null;

  /** Use `drive`. */
  constructor(files: Files, name: string, options: DriveOptions = {}) {
    super();
    this.files = files;
    this.name = name;
    this.#onError = options.onError;
    this.#time = sharedTime(files.ring);
    this.#tree = new Tree(files, name, options);
    this.#run();
  }

  /** The entry at a path, or undefined. */
  async stat(path: string, options: StoreCallOptions = {}): Promise<Entry | undefined> {
    const names = parsePath(path);
    const row = await this.#tree.find(names, this.#begin(options));
    return row && toEntry(row, names.slice(0, -1));
  }

  /** The entries of a folder, in the order of their names' code points. */
  async list(path = '', options: StoreCallOptions = {}): Promise<Entry[]> {
    const names = parsePath(path);
    const call = this.#begin(options);
    const { id } = await this.#tree.require(names, 'folder', call);
    return (await this.#tree.children(id, call)).map(row => toEntry(row, names));
  }

  /** Calls back with the entries of a folder, and again when they change. Returns an unsubscribe function. */
  observe(path: string, observer: FolderObserver, options: ObserveFolderOptions = {}): () => void {
    const { size = 1, onError = this.#onError } = options;
    checks.integer('size', size, [1, 1_000]);
    const reporter = reporterOf(this.files.ring.environment, onError);
    const listener = guarded(reporter, checks.type('observer', observer, 'function'));
    return this.#untilClosed(observeFolder(this.#tree, parsePath(path), listener, options));
  }

  /** All entries below a folder, each folder before its contents. It is not a snapshot. */
  async *walk(path = '', options: StoreCallOptions = {}): AsyncGenerator<Entry> {
    const names = parsePath(path);
    const { id } = await this.#tree.require(names, 'folder', this.#begin(options));
    // A folder that moves during the walk could be met again.
    const seen = new Set([id]);
    const waiting = [{ id, names }];
    for (let next = waiting.pop(); next; next = waiting.pop()) {
      for (const row of await this.#tree.children(next.id, this.#begin(options))) {
        if (seen.has(row.id)) continue;
        seen.add(row.id);
        if (isFolder(row)) waiting.push({ id: row.id, names: [...next.names, row.name] });
        yield toEntry(row, next.names);
      }
    }
  }

  /** Streams a file's current content. For an older version, use `files.read(version.file)`. */
  async read(
    path: string,
    options: ReadOptions = {},
  ): Promise<ReadableStream<Uint8Array<ArrayBuffer>>> {
    const call = this.#begin(options);
    const [{ file }] = await this.versions(path, waitOf(call));
    return this.files.read(file, call);
  }

  /** The contents of a folder, for `zip`, `writeAll` or a backup. A file is fetched when its `data` is read. */
  async *readAll(path = '', options: StoreCallOptions = {}): AsyncGenerator<FolderItem> {
    const folder = parsePath(path).join('/');
    for await (const entry of this.walk(folder, options)) {
      const item = { path: folder === '' ? entry.path : entry.path.slice(folder.length + 1) };
      if (entry.kind === 'folder') yield item;
      else {
        const data = { stream: () => this.files.read(entry.file, { signal: options.signal }) };
        yield { ...item, data, modifiedAt: entry.modifiedAt };
      }
    }
  }

  /** Creates a file or adds a version, and creates missing folders. Unchanged content adds no version. */
  async write(path: string, data: FileData, options: WriteOptions = {}): Promise<FileEntry> {
    reportOutsideWrite('drive.write');
    return trackWrite(this.files, async () => {
      const { folder, name, names } = parseEntryPath(path);
      const { ifVersion, keepBoth, modifiedAt = this.#time.now(), onProgress, ...given } = options;
      if (!isTime(modifiedAt) || typeof (ifVersion ?? '') !== 'string') {
        const text = 'modifiedAt must be a time in ms, and ifVersion a version string or null';
        throw new DriveError('invalid-argument', text);
      }
      const call = this.#begin(given);
      // With a name, the pin of `add` can end with this write, and does not keep a deleted file for a day.
      const pin = `drive/${this.name}/new/${this.#tree.newId()}`;
      const adding = { ...waitOf(call), pin, ...(onProgress && { onProgress }) };
      const { id: file, size } = await this.files.add(data, adding);
      const row = await this.#edit(call, async tx => {
        await tx.endPin(file, pin);
        const parent = await tx.folder(folder, { create: true });
        let target = await tx.child(parent, name, { isLikelyFree: typeof ifVersion !== 'string' });
        const current = target?.versions[0];
        const isStale = ifVersion !== undefined && ifVersion !== (current?.version ?? null);
        if (target && current?.file === file && (keepBoth || !isStale)) return target;
        if (isStale || (target && !current)) {
          if (!keepBoth) throw pathError(target && !current ? 'not-a-file' : 'changed', names);
          target = tx.newRow(parent, await tx.freeName(parent.id, name));
        }
        return tx.addVersion(target ?? tx.newRow(parent, name), { file, size, modifiedAt });
      });
      return toEntry(row, folder) as FileEntry;
    });
  }

  /** Writes the contents of a folder, several files at a time. Each file is a transaction of its own. */
  async writeAll(
    path: string,
    folder: Folder,
    options: WriteAllOptions = {},
  ): Promise<WriteAllResult> {
    reportOutsideWrite('drive.writeAll');
    const call = this.#begin(checks.wait(options));
    return trackWrite(
      this.files,
      withDeadline(this.files.ring.environment, call, DriveError, wait =>
        new FolderWriter(this, parsePath(path), { ...options, ...wait }).run(folder),
      ),
    );
  }

  /** Creates a folder and the missing ones above it. An existing folder is not an error. */
  async mkdir(path: string, options: StoreCallOptions = {}): Promise<Entry> {
    reportOutsideWrite('drive.mkdir');
    return trackWrite(this.files, async () => {
      const names = parsePath(path);
      const row = await this.#edit(options, tx => tx.folder(names, { create: true }));
      return toEntry(row, names.slice(0, -1));
    });
  }

  /** Moves or renames an entry, with all that it contains. `to` is its new path, which must be free. */
  async move(from: string, to: string, options: StoreCallOptions = {}): Promise<Entry> {
    reportOutsideWrite('drive.move');
    return trackWrite(this.files, async () => {
      const source = parseEntryPath(from);
      const target = parseEntryPath(to);
      const moved = await this.#edit(options, async tx => {
        const row = await tx.entry(source.folder, source.name);
        const ancestors = await tx.folders(target.folder);
        if (ancestors.some(({ id }) => id === row.id)) throw pathError('cycle', source.names);
        const parent = ancestors.at(-1)?.id ?? ROOT;
        const other = await tx.child({ id: parent }, target.name);
        if (other && other.id !== row.id) throw pathError('exists', target.names);
        return tx.put(placed(row, parent, target.name));
      });
      return toEntry(moved, target.folder);
    });
  }

  /** Moves an entry to the trash, where it stays for 30 days. */
  async remove(path: string, options: StoreCallOptions = {}): Promise<TrashEntry> {
    reportOutsideWrite('drive.remove');
    return trackWrite(this.files, async () => {
      const { folder, name } = parseEntryPath(path);
      return toTrashEntry(
        await this.#edit(options, async tx =>
          tx.put(trashed(await tx.entry(folder, name), folder, this.files)),
        ),
      );
    });
  }

  /** The last 20 versions of a file, the current one first. */
  async versions(path: string, options: StoreCallOptions = {}): Promise<[Version, ...Version[]]> {
    const { versions } = await this.#tree.require(parsePath(path), 'file', this.#begin(options));
    return versions as [Version, ...Version[]];
  }

  /** Adds a new version that has the content of an older one. */
  async restore(path: string, version: string, options: StoreCallOptions = {}): Promise<FileEntry> {
    reportOutsideWrite('drive.restore');
    return trackWrite(this.files, async () => {
      const { folder, name, names } = parseEntryPath(path);
      const restored = await this.#edit(options, async tx => {
        const row = await tx.entry(folder, name);
        if (isFolder(row)) throw pathError('not-a-file', names);
        const old = row.versions.find(each => each.version === version);
        if (!old) throw new DriveError('not-found', `"${path}" has no version ${version}`);
        if (old.file === row.versions[0]?.file) return row;
        return tx.addVersion(row, { file: old.file, size: old.size, modifiedAt: this.#time.now() });
      });
      return toEntry(restored, folder) as FileEntry;
    });
  }

  /** The removed entries, the latest first. */
  async trash(options: StoreCallOptions = {}): Promise<TrashEntry[]> {
    const rows = await this.#tree.children(TRASH, this.#begin(options));
    return listTrash(rows);
  }

  /** Calls back with up to 10,000 removed entries, the latest first, and again when they change. Returns an unsubscribe function. */
  observeTrash(
    observer: (entries: readonly TrashEntry[]) => void,
    options: Pick<ObserveFolderOptions, 'onError'> = {},
  ): () => void {
    const { onError = this.#onError } = options;
    const reporter = reporterOf(this.files.ring.environment, onError);
    const listener = guarded(reporter, checks.type('observer', observer, 'function'));

    const stop = this.#tree.under(TRASH).observe(rows => listener(listTrash(rows.filter(isRow))), {
      size: OBSERVED_TRASH_MAX,
      ...(onError && { onError }),
    });
    return this.#untilClosed(stop);
  }

  /** Moves an entry of the trash back to its folder, wherever that is now, or to the folder `to`. A removed folder is created again. If its name is taken, it gets a number. */
  async undelete(
    id: string,
    options: StoreCallOptions & { readonly to?: string } = {},
  ): Promise<Entry> {
    reportOutsideWrite('drive.undelete');
    const { to, ...call } = options;
    return trackWrite(
      this.files,
      this.#edit(call, async tx => {
        const row = await tx.get(id);
        if (row?.parent !== TRASH) {
          throw new DriveError('not-found', `the trash has no entry ${id}`);
        }
        const { folder: formerId, from = [] } = row.removed ?? {};
        const former = async () => (formerId === undefined ? undefined : await tx.pathOf(formerId));
        const folder = to === undefined ? ((await former()) ?? from) : parsePath(to);
        const parent = await tx.folder(folder, { create: true });
        const back: Row = placed(row, parent.id, await tx.freeName(parent.id, row.name));
        return toEntry(await tx.put(back), folder);
      }),
    );
  }

  /** Deletes the entries of the trash for good, and returns their number. Contents without another pin are freed at once. */
  async emptyTrash(options: EmptyTrashOptions = {}): Promise<number> {
    reportOutsideWrite('drive.emptyTrash');
    return trackWrite(this.files, async () => {
      const isSelected = selectionOf(options);
      const call = this.#begin(options);

      await this.#run().upkeep.beforeWrite(call);
      return emptyTrash(this.#tree, isSelected, call);
    });
  }

  /** Stops this handle's observers and background work. A later call starts that work again. Its files stay open. */
  close(): Closing {
    this.#running?.closing.abort();
    this.#running = null;
    return closing(this.files.ring.environment, this.#tree.rows.close());
  }

  #run(): Running {
    if (this.#running) return this.#running;
    const { ring } = this.files;
    const closing = new AbortController();
    const reporter = reporterOf(ring.environment, this.#onError);
    this.#running = { closing, upkeep: new Upkeep(this.#tree, closing.signal, reporter) };
    const cancel = onLeave(ring, () => this.close());
    onAbort(closing.signal, cancel);
    return this.#running;
  }

  /** Makes `close` stop an observer. Returns its unsubscribe function. */
  #untilClosed(stop: () => void): () => void {
    const cancel = onAbort(this.#run().closing.signal, stop);
    return () => [cancel, stop].forEach(end => end());
  }

  /** The steps that take the result share one deadline. */
  #begin<Options extends WaitOptions>(options: Options): Options {
    this.#run();
    return sharedDeadline(this.files.ring.environment, options);
  }

  async #edit<T>(options: StoreCallOptions, work: (tx: Edit) => Promise<T>): Promise<T> {
    const call = this.#begin(options);
    await this.#run().upkeep.beforeWrite(call);
    return edit(this.#tree, work, call);
  }
}

function listTrash(rows: readonly Row[]): TrashEntry[] {
  return rows.map(toTrashEntry).sort((a, b) => b.removedAt - a.removedAt);
}

/**
 * Tells the rows of the trash that the options select. A selection that is undefined or in the wrong place throws
 * `invalid-argument`, because it would otherwise delete everything.
 */
function selectionOf(options: EmptyTrashOptions): (row: Row) => boolean {
  checks.object('options', options);
  if ('id' in options || Symbol.iterator in options) {
    throw checks.refusal('options', 'an object such as { only: entries }', options);
  }
  if (!('only' in options)) return () => true;

  const { only } = options;
  if (!Array.isArray(only) || !only.every(entry => typeof entry?.removedAt === 'number')) {
    throw checks.refusal('only', 'an array of entries of the trash', only);
  }

  const removedAt = new Map<string, number>(only.map(entry => [entry.id, entry.removedAt]));
  return row => removedAt.get(row.id) === toTrashEntry(row).removedAt;
}
