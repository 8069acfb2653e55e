import { reportOutsideWrite } from '../../kit/transactions.ts';
import type { FileId, Files } from '../../services/files/index.ts';
import type { CallOptions } from '../../index.ts';
import { waitOf, withDeadline } from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import { BackupError, checks } from './errors.ts';
import type { Keys } from './keys.ts';
import { missing, Records, type SnapshotRecord } from './records.ts';
import { restoreItems } from './restore.ts';
import { saveFolder } from './save.ts';
import { decodeIndex, readStored, type SnapshotIndex } from './snapshot-index.ts';
import type {
  BackupFolder,
  RestoredItem,
  RestoreOptions,
  SavedSnapshot,
  SaveOptions,
  Snapshot,
  SnapshotEntry,
} from './types.ts';

const LABEL_LENGTH_MAX = 255;

/** The encrypted snapshots of one account. Created by `createBackup` or `openBackup`. */
export class Backup {
  /** The name of the account. */
  readonly account: string;
  readonly #files: Files;
  readonly #keys: Keys;
  readonly #records: Records;

  /** Use `createBackup` or `openBackup`. */
  constructor(files: Files, account: string, keys: Keys) {
    this.account = account;
    this.#files = files;
    this.#keys = keys;
    this.#records = new Records(files, account, keys);
  }

  /**
   * Saves a folder, except the files that cannot be read. Resolves when `copies` other browsers keep all of it, and
   * waits while there are fewer. After an interruption, the next call reuses what was sent.
   */
  async save(folder: BackupFolder, options: SaveOptions = {}): Promise<SavedSnapshot> {
    reportOutsideWrite('backup.save');
    const { label = '' } = checks.wait(options);
    checkSave(folder, label);
    const files = this.#files;
    const keys = this.#keys;
    const records = this.#records;
    return trackWrite(
      this.#files,
      withDeadline(files.ring.environment, options, BackupError, async call => {
        const save = { files, keys, records, id: records.newId(), label, call };
        const { record, failures } = await saveFolder(save, folder, { ...options, ...call });
        return { ...toSnapshot(record), failures };
      }),
    );
  }

  /** The snapshots, the newest first. */
  async snapshots(options: CallOptions = {}): Promise<Snapshot[]> {
    const records = await this.#records.all(options);
    return records.filter(({ state }) => state === 'saved').map(toSnapshot);
  }

  /** The paths of a snapshot, sorted. It reads only the snapshot's index. */
  async list(snapshot: Snapshot | string, options: RestoreOptions = {}): Promise<SnapshotEntry[]> {
    const { items, skipped = [] } = await this.#index(snapshot, options);
    const entries = items.map(([path, modifiedAt, chunks]): SnapshotEntry => ({
      path,
      kind: chunks ? 'file' : 'folder',
      size: (chunks ?? []).reduce((sum, [, , , length]) => sum + length, 0),
      ...(modifiedAt !== null && { modifiedAt }),
    }));
    const lacking = skipped.map((path): SnapshotEntry => ({ path, kind: 'skipped', size: 0 }));
    return [...entries, ...lacking].sort((a, b) => (a.path < b.path ? -1 : 1));
  }

  /**
   * Yields the files and folders of a snapshot, in no particular order. Each file is checked before it is yielded. If
   * some cannot be read, it yields all others first, and then throws an error whose `failures` name them.
   */
  async *restore(
    snapshot: Snapshot | string,
    options: RestoreOptions = {},
  ): AsyncGenerator<RestoredItem> {
    const { packs, items, skipped = [] } = await this.#index(snapshot, options);
    if (options.path && items.length === 0 && skipped.length > 0) {
      throw new BackupError('not-found', `"${options.path}" could not be read when it was saved`);
    }
    const read = (id: FileId, wait: boolean): Promise<Uint8Array> =>
      readStored(this.#files, this.#keys, id, { ...waitOf(options), wait });
    const { environment } = this.#files.ring;
    yield* restoreItems({ environment, packs, read }, items, options.wait ?? false);
  }

  /** Deletes a snapshot. The packs that no other snapshot uses are freed at once. */
  async forget(snapshot: Snapshot | string, options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('backup.forget');
    return trackWrite(this.#files, async () => {
      const id = idOf(snapshot);
      const didExist = await this.#records.forget(id, 'saved', options);
      await this.#records.tidy(options);
      if (!didExist) throw missing(id);
    });
  }

  /** The index of a snapshot, with only the paths at and below `path`. */
  async #index(
    snapshot: Snapshot | string,
    { path, ...fetching }: RestoreOptions,
  ): Promise<SnapshotIndex> {
    checks.optional('string', { path });
    const record = await this.#records.saved(idOf(snapshot), waitOf(fetching));
    const index = decodeIndex(await readStored(this.#files, this.#keys, record.index, fetching));
    if (!path) return index;
    const isWanted = (each: string): boolean => `${each}/`.startsWith(`${path}/`);
    const items = index.items.filter(([each]) => isWanted(each));
    const skipped = index.skipped?.filter(isWanted) ?? [];
    if (items.length + skipped.length > 0) return { ...index, items, skipped };
    throw new BackupError('not-found', `the snapshot does not contain "${path}"`);
  }
}

function checkSave(folder: unknown, label: unknown): void {
  const isObject = typeof folder === 'object' && folder !== null;
  if (!isObject || !(Symbol.iterator in folder || Symbol.asyncIterator in folder)) {
    throw checks.refusal('folder', 'an iterable of File objects or of { path, data }', folder);
  }
  if (typeof label !== 'string' || label.length > LABEL_LENGTH_MAX) {
    throw checks.refusal('label', `a string of at most ${LABEL_LENGTH_MAX} characters`, label);
  }
}

function idOf(snapshot: Snapshot | string): string {
  const id = typeof snapshot === 'string' ? snapshot : snapshot?.id;
  if (typeof id === 'string') return id;
  throw new BackupError('invalid-argument', 'snapshot must be a result of snapshots(), or its id');
}

function toSnapshot(record: SnapshotRecord): Snapshot {
  const { id, label, savedAt, fileCount, size, addedBytes, skippedCount = 0 } = record;
  return { id, label, savedAt, fileCount, size, addedBytes, skippedCount };
}
