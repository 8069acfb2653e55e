import { codeOf } from '../../kit/errors.ts';
import { failuresIn, isUnreadable, type ItemFailure } from '../../kit/item-failures.ts';
import { waitOf, type Wait, type WaitOptions } from '../../kit/waiting.ts';
import type { FileData } from '../../services/files/index.ts';
import { DriveError } from './errors.ts';
import { parsePath } from './names.ts';
import type { Entry, FileEntry, Folder, FolderItem, WriteOptions } from './types.ts';

/** Small files wait for round trips, not for the disk. */
const CONCURRENCY = 8;

/** How far `Drive.writeAll` is. */
export interface WriteProgress {
  /** The number of files written. */
  readonly fileCount: number;
  /** The bytes stored, including those of unfinished files. */
  readonly bytes: number;
}

/** Options of `Drive.writeAll`. */
export interface WriteAllOptions extends WaitOptions {
  readonly onProgress?: (progress: WriteProgress) => void;
}

/** The result of `Drive.writeAll`. */
export interface WriteAllResult extends WriteProgress {
  /** The files that were written under another name, because theirs was taken meanwhile. */
  readonly renamed: readonly FileEntry[];
  /** The items that were not written: a name is not allowed, a file is in the way, or the source is unreadable. */
  readonly failures: readonly ItemFailure[];
}

interface Target {
  list(path: string, options: Wait): Promise<Entry[]>;
  mkdir(path: string, options: Wait): Promise<unknown>;
  write(path: string, data: FileData, options: WriteOptions): Promise<FileEntry>;
}

export function checkFolder(folder: Folder): void {
  if (typeof folder === 'object' && folder !== null) {
    if (Symbol.iterator in folder || Symbol.asyncIterator in folder) return;
  }
  throw new DriveError('invalid-argument', 'a folder must be an iterable of { path, data }');
}

export function checkItem(item: FolderItem): void {
  const hasValidData = item?.data === undefined || typeof item.data?.stream === 'function';
  if (typeof item?.path === 'string' && hasValidData) return;
  throw new DriveError('invalid-argument', 'an item must have a path, and a Blob as data or none');
}

/** One call of `Drive.writeAll`. */
export class FolderWriter {
  readonly #target: Target;
  readonly #folder: readonly string[];
  readonly #options: WriteAllOptions;
  readonly #call: Wait;
  readonly #renamed: FileEntry[] = [];
  readonly #failures: ItemFailure[] = [];
  /** The latest write to each path. Two items can have one path, such as a name in both Unicode forms. */
  readonly #writes = new Map<string, Promise<unknown>>();
  /** The versions that the files of each folder had when the call first came to it, by name. */
  readonly #folders = new Map<string, Promise<ReadonlyMap<string, string>>>();
  #progress: WriteProgress = { fileCount: 0, bytes: 0 };

  constructor(target: Target, folder: readonly string[], options: WriteAllOptions) {
    this.#target = target;
    this.#folder = folder;
    this.#options = options;
    this.#call = waitOf(options);
  }

  async run(items: Folder): Promise<WriteAllResult> {
    checkFolder(items);
    const running = new Set<Promise<unknown>>();
    const fatal: unknown[] = [];
    try {
      for await (const item of items) {
        checkItem(item);
        const task: Promise<unknown> = this.#add(item)
          .catch((error: unknown) => {
            if (concernsOneItem(error)) this.#failures.push({ path: item.path, error });
            else fatal.push(error);
          })
          .finally(() => running.delete(task));
        running.add(task);
        if (running.size >= CONCURRENCY) await Promise.race(running);
        if (fatal.length > 0) break;
      }
    } catch (error) {
      for (const failure of failuresIn(error)) this.#failures.push(failure);
    } finally {
      await Promise.all(running);
    }
    if (fatal.length > 0) throw fatal[0];
    return { ...this.#progress, renamed: this.#renamed, failures: this.#failures };
  }

  async #add({ path: relative, data, modifiedAt }: FolderItem): Promise<unknown> {
    const names = [...this.#folder, ...parsePath(relative)];
    if (!data) return this.#open(names);
    const path = names.join('/');
    const earlier = this.#writes.get(path);
    const write = async (): Promise<void> => {
      await Promise.allSettled([earlier]);
      const versions = await this.#open(names.slice(0, -1));
      let counted = 0;
      const onProgress = (bytes: number, fileCount = 0): void => {
        this.#count(fileCount, bytes - counted);
        counted = bytes;
      };
      const entry = await this.#target.write(path, data instanceof Blob ? data : data.stream(), {
        ...this.#call,
        ifVersion: earlier ? null : (versions.get(names.at(-1) ?? '') ?? null),
        keepBoth: true,
        modifiedAt,
        onProgress,
      });
      if (entry.path !== path) this.#renamed.push(entry);
      onProgress(entry.size, 1);
    };
    const writing = write();
    this.#writes.set(path, writing);
    return writing;
  }

  /** Creates each folder once and after its parent, so that the concurrent writes do not conflict over it. */
  #open(names: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const path = names.join('/');
    const open = async (): Promise<ReadonlyMap<string, string>> => {
      if (names.length > this.#folder.length) await this.#open(names.slice(0, -1));
      await this.#target.mkdir(path, this.#call);
      const files = (await this.#target.list(path, this.#call)).filter(
        each => each.kind === 'file',
      );
      return new Map(files.map(({ name, version }) => [name, version]));
    };
    const opening = this.#folders.get(path) ?? open();
    this.#folders.set(path, opening);
    return opening;
  }

  #count(fileCount: number, bytes: number): void {
    const before = this.#progress;
    this.#progress = { fileCount: before.fileCount + fileCount, bytes: before.bytes + bytes };
    this.#options.onProgress?.(this.#progress);
  }
}

/** Other errors, such as a full disk or an absent ring, would repeat for every further item. */
function concernsOneItem(error: unknown): boolean {
  return isUnreadable(error) || error instanceof DriveError || codeOf(error) === 'too-large';
}
