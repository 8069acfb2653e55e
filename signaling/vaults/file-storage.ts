import { mkdir, readdir, realpath, statfs } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { VaultRefusal } from '../../src/runtime/vault/frames.ts';
import { FileLog } from './file-log.ts';
import { codeOf, unlessMissing } from './files.ts';
import { Ledger } from './ledger.ts';
import { FolderLock } from './lock.ts';
import type { Storage, StorageOptions, VaultName } from './storage.ts';
import type { Disk } from './vault-folder.ts';

/** The vaults in the operator's folder. A vault's `FileLog` stays while it has a log, so that its files are verified once. */
export class FileStorage implements Storage {
  readonly isNew: boolean;
  readonly #path: string;
  readonly #disk: Disk;
  readonly #vaults = new Map<string, { readonly log: FileLog; userCount: number }>();
  /** The vaults that the last survey could not read. */
  readonly #unreadable = new Map<string, Error>();

  private constructor(path: string, disk: Disk, isNew: boolean) {
    this.#path = path;
    this.#disk = disk;
    this.isNew = isNew;
  }

  /** Creates the folder if necessary. Rejects if it cannot be read and written, or if another server uses it. */
  static async open(given: string, options: StorageOptions): Promise<FileStorage> {
    const ledger = new Ledger(options);
    const isNew = (await mkdir(given, { recursive: true, mode: 0o700 })) !== undefined;
    const path = await realpath(given);
    const lock = await FolderLock.take(path);
    const storage = new FileStorage(path, { ledger, lock, onError: options.onError }, isNew);
    try {
      await storage.#probe();
      // There may be a million blobs. A visit measures those of its vault, and the next survey all others.
      await storage.survey({ isQuick: true });
      return storage;
    } catch (error) {
      await storage.close();
      throw error;
    }
  }

  get status(): Storage['status'] {
    return this.#disk.ledger.status;
  }

  async vaultOf(network: string): ReturnType<Storage['vaultOf']> {
    const { ledger } = this.#disk;
    const folder = ledger.vaultOf(network);
    if (folder === undefined) return null;
    return { id: basename(folder), isInUse: ledger.entryOf(folder)?.state === 'used' };
  }

  async list(): Promise<VaultName[]> {
    for (const error of this.#unreadable.values()) throw error;
    return [...this.#vaults.keys()].map(id => {
      const network = this.#disk.ledger.entryOf(join(this.#path, id))?.network;
      if (!network) throw new Error(`the vault ${id} has no label`);
      return { id, network };
    });
  }

  async use<Result>(id: string, use: (log: FileLog) => Promise<Result>): Promise<Result> {
    const vault = this.#vaults.get(id) ?? {
      log: new FileLog(join(this.#path, id), this.#disk),
      userCount: 0,
    };
    this.#vaults.set(id, vault);
    vault.userCount += 1;
    try {
      return await use(vault.log);
    } finally {
      vault.userCount -= 1;
      const isKept = vault.log.exists || this.#unreadable.has(id);
      if (vault.userCount === 0 && !isKept) this.#vaults.delete(id);
    }
  }

  async fault(): Promise<string | null> {
    try {
      await this.#probe();
    } catch (error) {
      return error instanceof VaultRefusal ? error.message : codeOf(error);
    }
    const failing = await Promise.all([...this.#vaults.values()].map(({ log }) => log.isFailing()));
    return failing.includes(true) ? "a write to a vault's files has failed" : null;
  }

  async survey({ isQuick = false } = {}): Promise<void> {
    await this.#disk.lock.check();
    const disk = await unlessMissing(statfs(this.#path));
    if (disk) this.#disk.ledger.freeBytes = disk.bavail * disk.bsize;
    const names = (await unlessMissing(readdir(this.#path))) ?? [];
    const found = names.filter(name => /^[\da-f]{64}$/.test(name));
    for (const id of new Set([...this.#vaults.keys(), ...found])) {
      await this.use(id, log =>
        log.refresh({ isQuick }).then(
          () => void this.#unreadable.delete(id),
          (cause: Error) => this.#noteUnreadable(id, cause),
        ),
      );
    }
  }

  close(): Promise<void> {
    return this.#disk.lock.release();
  }

  #noteUnreadable(id: string, cause: Error): void {
    if (this.#unreadable.has(id)) return;
    const error = new Error(`${cause.message} (${join(this.#path, id)})`, { cause });
    this.#unreadable.set(id, error);
    this.#disk.onError(error);
  }

  async #probe(): Promise<void> {
    await this.#disk.lock.check();
    await this.#disk.lock.create(join(this.#path, 'health'), 'ok\n');
  }
}
