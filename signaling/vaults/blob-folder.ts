import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { BLOB_BYTES_MAX } from '../../src/runtime/vault/frames.ts';
import { batchesIn, createFolder, firstNamesIn, syncFolder, unlessMissing } from './files.ts';
import { blobUsage, NO_USAGE, sum, type Usage } from './limits.ts';
import type { FolderLock } from './lock.ts';
import { damaged } from './records.ts';

/** Blobs, each in a file of its name. Calls may overlap. */
export class BlobFolder {
  readonly #path: string;
  readonly #lock: FolderLock;
  /** The last change of each blob that is being changed. */
  readonly #changes = new Map<string, Promise<unknown>>();
  #measured: { readonly changedMs: number; readonly usage: Usage } | null = null;

  constructor(path: string, lock: FolderLock) {
    this.#path = path;
    this.#lock = lock;
  }

  /** Resolves when the changes so far have ended. */
  get idle(): Promise<unknown> {
    return Promise.allSettled(this.#changes.values());
  }

  /** Calls `reserve` before it writes, unless the blob exists. */
  put(name: string, bytes: Uint8Array, reserve: () => Promise<void>): Promise<void> {
    return this.#change([name], async () => {
      const path = join(this.#path, name);
      // A killed server may have left a blob whose name is not durable yet.
      if (await unlessMissing(stat(path))) return syncFolder(this.#path);
      await reserve();
      await createFolder(this.#path);
      await this.#lock.create(path, bytes);
    });
  }

  async get(name: string): Promise<Uint8Array | null> {
    const bytes = await unlessMissing(readFile(join(this.#path, name)));
    if (bytes === null || (bytes.length > 0 && bytes.length <= BLOB_BYTES_MAX)) return bytes;
    throw damaged(`blob ${name} has ${bytes.length} bytes`);
  }

  list(after: string): Promise<string[]> {
    return firstNamesIn(this.#path, after);
  }

  delete(names: readonly string[]): Promise<void> {
    return this.#change(names, async () => {
      for (const name of names) await unlessMissing(this.#lock.remove(join(this.#path, name)));
      await unlessMissing(syncFolder(this.#path));
    });
  }

  async measure(): Promise<Usage> {
    const changedMs = (await unlessMissing(stat(this.#path)))?.ctimeMs;
    if (changedMs === undefined) return NO_USAGE;
    if (changedMs === this.#measured?.changedMs) return this.#measured.usage;

    const usage = await usageOfFolder(this.#path);
    this.#measured = { changedMs, usage };
    return usage;
  }

  async #change(names: readonly string[], task: () => Promise<void>): Promise<void> {
    const earlier = names.flatMap(name => this.#changes.get(name) ?? []);
    const change = Promise.allSettled(earlier).then(task);
    for (const name of names) this.#changes.set(name, change);
    try {
      await change;
    } finally {
      this.#measured = null;
      for (const name of names) if (this.#changes.get(name) === change) this.#changes.delete(name);
    }
  }
}

/** What the blobs or pieces in a folder count. */
export async function usageOfFolder(folder: string): Promise<Usage> {
  let total = NO_USAGE;
  for await (const names of batchesIn(folder)) {
    const usages = await Promise.all(names.map(name => usageOfFile(join(folder, name))));
    total = sum([total, ...usages]);
  }
  return total;
}

export async function usageOfFile(path: string): Promise<Usage> {
  const file = await unlessMissing(stat(path));
  return file ? blobUsage(file.size) : NO_USAGE;
}
