import { base64url } from 'jose';
import type { Files } from '../../services/files/index.ts';
import { TabringError, type CallOptions } from '../../index.ts';
import { waitOf, withDeadline } from '../../kit/waiting.ts';
import { BackupError, checks } from './errors.ts';
import type { Keys } from './keys.ts';
import { Packer } from './packer.ts';
import { readFolder } from './read-folder.ts';
import { missing, Records, type SnapshotRecord } from './records.ts';
import { restoreItems } from './restore.ts';
import { decodeIndex, readStored } from './snapshot-index.ts';
import type { BackupFolder, RestoredItem, RestoreOptions, SaveOptions, Snapshot } from './types.ts';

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

  /** Saves a folder. Resolves when `copies` other browsers keep all of it, and waits while there are fewer. */
  async save(folder: BackupFolder, options: SaveOptions = {}): Promise<Snapshot> {
    const { label = '' } = checks.wait(options);
    checkSave(folder, label);
    return withDeadline(this.#files.ring.environment, options, BackupError, wait =>
      this.#save(folder, label, { ...options, ...wait }),
    );
  }

  /** The snapshots, the newest first. */
  async snapshots(options: CallOptions = {}): Promise<Snapshot[]> {
    const records = await this.#records.all(options);
    return records.filter(({ state }) => state === 'saved').map(toSnapshot);
  }

  /** Yields the files and folders of a snapshot, in no particular order. Each file is checked before it is yielded. */
  async *restore(
    snapshot: Snapshot | string,
    { path, ...fetching }: RestoreOptions = {},
  ): AsyncGenerator<RestoredItem> {
    const record = await this.#records.saved(idOf(snapshot), waitOf(fetching));
    const read = (id: string): Promise<Uint8Array> =>
      readStored(this.#files, this.#keys, id, fetching);
    const { packs, items: all } = decodeIndex(await read(record.index));
    const items = path ? all.filter(([each]) => `${each}/`.startsWith(`${path}/`)) : all;
    if (path && items.length === 0) {
      throw new BackupError('not-found', `the snapshot does not contain "${path}"`);
    }
    yield* restoreItems(this.#files.ring.environment, { packs, items }, read);
  }

  /** Deletes a snapshot. Keepers delete the packs that no other snapshot uses. */
  async forget(snapshot: Snapshot | string, options: CallOptions = {}): Promise<void> {
    const id = idOf(snapshot);
    const didExist = await this.#records.forget(id, 'saved', options);
    await this.#records.tidy(options);
    if (!didExist) throw missing(id);
  }

  async #save(folder: BackupFolder, label: string, options: SaveOptions): Promise<Snapshot> {
    const call = waitOf(options);
    const { environment } = this.#files.ring;
    const earlier = await this.#records.tidy(call);
    const packer = new Packer(this.#files, this.#keys, earlier, call);
    await packer.learn(label);
    const { items, ...totals } = await readFolder(environment, folder, packer, options);
    const stored = await packer.finish(items);
    const record: SnapshotRecord = {
      ...totals,
      ...stored,
      id: base64url.encode(environment.randomBytes(new Uint8Array(12))),
      state: 'saving',
      label,
      savedAt: environment.wallMs(),
      addedBytes: packer.addedBytes,
    };
    try {
      await this.#records.begin(record, call);
      await this.#untilKept(record, options);
      await this.#records.finish(record.id, call);
    } catch (error) {
      await this.#abandon(record.id);
      throw error;
    }
    return toSnapshot(record);
  }

  async #untilKept({ stored }: SnapshotRecord, { signal, onProgress }: SaveOptions): Promise<void> {
    const packCount = stored.length;
    for (const [keptCount, [id]] of stored.entries()) {
      onProgress?.({ phase: 'keeping', keptCount, packCount });
      await this.#files.kept(id, { signal });
    }
    onProgress?.({ phase: 'keeping', keptCount: packCount, packCount });
  }

  async #abandon(id: string): Promise<void> {
    try {
      await this.#records.forget(id, 'saving', {});
    } catch (error) {
      // Without the ring the record stays, and a later `save` or `forget` releases it.
      if (!(error instanceof TabringError)) this.#files.ring.environment.reportError(error);
    }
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

function toSnapshot({ id, label, savedAt, fileCount, size, addedBytes }: SnapshotRecord): Snapshot {
  return { id, label, savedAt, fileCount, size, addedBytes };
}
