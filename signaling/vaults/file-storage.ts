import { mkdir, realpath, statfs } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { VaultRefusal } from '../../src/runtime/vault/frames.ts';
import type { Disk } from './disk-guard.ts';
import { FileLog } from './file-log.ts';
import { codeOf, HEALTH, unlessMissing, vaultsIn } from './files.ts';
import { Ledger } from './ledger.ts';
import { FolderLock } from './lock.ts';
import { LogsInUse, needsMarker, type Storage, type StorageOptions } from './storage.ts';

/** The vaults in the operator's folder. A vault's `FileLog` stays while it has a log, so that its files are verified once. */
export class FileStorage implements Storage {
  readonly isNew: boolean;
  readonly #path: string;
  readonly #disk: Disk;
  readonly #logs: LogsInUse<FileLog>;
  /** The vaults that the last survey could not read. */
  readonly #unreadable = new Set<string>();

  private constructor(path: string, disk: Disk, isNew: boolean) {
    this.#path = path;
    this.#disk = disk;
    this.isNew = isNew;
    this.#logs = new LogsInUse(
      id => new FileLog(join(path, id), disk),
      (log, id) => this.#isStored(log, id),
    );
  }

  /** Creates the folder if necessary. Rejects if it cannot be read and written, or if another server uses it. */
  static async open(given: string, options: StorageOptions): Promise<FileStorage> {
    const ledger = new Ledger(options);
    const isNew = (await mkdir(given, { recursive: true, mode: 0o700 })) !== undefined;
    const path = await realpath(given);
    const lock = await FolderLock.take(path);
    const storage = new FileStorage(path, { ledger, lock, onError: options.onError }, isNew);
    try {
      if (!options.isCopy) await storage.#probe();
      // There may be a million blobs. A visit measures those of its vault, and the next survey all others.
      await storage.survey({ isQuick: true });
      return storage;
    } catch (error) {
      await storage.close();
      throw error;
    }
  }

  /** The real path of the folder. */
  get path(): string {
    return this.#path;
  }

  get status(): Storage['status'] {
    return this.#disk.ledger.status;
  }

  get reached(): Storage['reached'] {
    return this.#disk.ledger.reached;
  }

  async vaultOf(network: string): ReturnType<Storage['vaultOf']> {
    const { ledger, lock } = this.#disk;
    await lock.check(); // Another server may have created it.
    const folder = ledger.vaultOf(network);
    const entry = folder && ledger.entryOf(folder);
    return entry
      ? {
          id: basename(folder),
          isInUse: entry.state === 'used',
          isEnded: entry.state === 'ended',
          ...entry.access,
        }
      : null;
  }

  /** Rejects if another server has taken the folder. */
  checkLock(): Promise<void> {
    return this.#disk.lock.check();
  }

  async list(): Promise<string[]> {
    return [...this.#logs.all].filter(([id, log]) => this.#isStored(log, id)).map(([id]) => id);
  }

  use<Result>(id: string, use: (log: FileLog) => Promise<Result>): Promise<Result> {
    return this.#logs.use(id, use);
  }

  async fault(): Promise<string | null> {
    try {
      await this.#probe();
    } catch (error) {
      return error instanceof VaultRefusal ? error.message : codeOf(error);
    }
    const failing = await Promise.all(
      [...this.#logs.all.values()].map(log => log.guard.isFailing()),
    );
    return failing.includes(true) ? "a write to a vault's files has failed" : null;
  }

  async survey({ isQuick = false } = {}): Promise<void> {
    await this.#disk.lock.check();
    const disk = await unlessMissing(statfs(this.#path));
    if (disk) this.#disk.ledger.freeBytes = disk.bavail * disk.bsize;
    const found = await vaultsIn(this.#path);
    for (const id of new Set([...this.#logs.all.keys(), ...found])) {
      await this.use(id, async log => {
        try {
          await log.refresh({ isQuick });
          if (!isQuick) await log.files.freeBytes(); // That measures them.
          this.#unreadable.delete(id);
        } catch (cause) {
          this.#noteUnreadable(id, cause as Error);
        }
      });
    }
    this.#disk.ledger.isComplete ||= !isQuick;
  }

  close(): Promise<void> {
    return this.#disk.lock.release();
  }

  #isStored(log: FileLog, id: string): boolean {
    return log.exists || needsMarker(log.access) || this.#unreadable.has(id);
  }

  #noteUnreadable(id: string, cause: Error): void {
    if (this.#unreadable.has(id)) return;
    this.#unreadable.add(id);
    this.#disk.onError(new Error(`${cause.message} (${join(this.#path, id)})`, { cause }));
  }

  async #probe(): Promise<void> {
    await this.#disk.lock.check();
    await this.#disk.lock.create(join(this.#path, HEALTH), 'ok\n');
  }
}
