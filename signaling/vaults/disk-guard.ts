import { join } from 'node:path';
import { BLOB_BYTES_MAX, VaultRefusal } from '../../src/runtime/vault/frames.ts';
import { codeOf, unlessMissing } from './files.ts';
import type { Ledger } from './ledger.ts';
import { LockLost, type FolderLock } from './lock.ts';
import { changed } from './segment.ts';

/** What the vaults of one folder share. */
export type Disk = {
  readonly ledger: Ledger;
  readonly lock: FolderLock;
  readonly onError: (error: unknown) => void;
};

/** A failed write fails the health check for this long. From then on, a trial write decides. */
const FAILURE_MS = 30_000;

/** Runs the calls on one vault's folder under the lock, and turns the disk's errors into refusals. */
export class DiskGuard {
  readonly #path: string;
  readonly #disk: Disk;
  readonly #onLockLost: () => void;
  /** When a write last failed, unless one has succeeded since. */
  #failedAtMs: number | null = null;
  #hasReported = false;

  constructor(path: string, disk: Disk, onLockLost: () => void) {
    this.#path = path;
    this.#disk = disk;
    this.#onLockLost = onLockLost;
  }

  /** Whether a write has failed, and none has worked since. */
  async isFailing(): Promise<boolean> {
    if (this.#failedAtMs === null) return false;
    if (performance.now() - this.#failedAtMs < FAILURE_MS) return true;
    // A load balancer sends no tab to an unhealthy server, so no other write may ever come.
    const { lock } = this.#disk;
    const trial = join(this.#path, 'health');
    await this.write(async () => {
      await unlessMissing(lock.create(trial, Buffer.alloc(BLOB_BYTES_MAX)));
      await unlessMissing(lock.remove(trial));
    }).catch(() => {}); // `write` has noted the failure.
    return this.#failedAtMs !== null;
  }

  /** Notes the outcome for the health check. */
  async write<Result>(task: () => Promise<Result>): Promise<Result> {
    try {
      const result = await task();
      this.#failedAtMs = null;
      this.#hasReported = false;
      return result;
    } catch (error) {
      const isFault = !(error instanceof VaultRefusal) && codeOf(error) !== 'ENOENT';
      if (isFault) this.#failedAtMs = performance.now();
      throw error;
    }
  }

  /** Succeeds only if this server has had the lock from the task's beginning to its end. */
  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    const { lock, onError } = this.#disk;
    try {
      await lock.check();
      const { id } = lock;
      const result = await task();
      await lock.check();
      if (lock.id !== id) throw changed();
      return result;
    } catch (error) {
      if (error instanceof LockLost) this.#onLockLost();
      if (error instanceof VaultRefusal) throw error;
      if (codeOf(error) === 'ENOENT') throw changed();
      // Runners keep trying while a disk fails, so only the first error is reported.
      if (!this.#hasReported) onError(error);
      this.#hasReported = true;
      throw new VaultRefusal('failed', `the server cannot use the vault's files: ${codeOf(error)}`);
    }
  }
}
