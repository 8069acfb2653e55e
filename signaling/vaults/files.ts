import { createHash } from 'node:crypto';
import { open, readdir, stat, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { VaultRefusal } from '../../src/runtime/vault/frames.ts';

/** The version of the names and the contents of a vault's files. */
const FORMAT = 1;

/** What the name of a segment's file says. Each replacement of the log begins a generation. */
export type SegmentName = {
  readonly generation: number;
  readonly first: number;
  readonly isEnd: boolean;
};

/** What a vault's folder holds, as far as names and sizes tell. */
export type Listing = {
  /** The hash of the network's name. */
  readonly network: string | null;
  /** The segments of all generations, the oldest first. */
  readonly segments: readonly SegmentName[];
  readonly bytes: number;
};

export const NO_FILES: Listing = { network: null, segments: [], bytes: 0 };

/** The label is an empty file, so it cannot be torn. */
export const labelOf = (network: string): string => `format-${FORMAT}-network-${network}`;

export function fileOf({ generation, first, isEnd }: SegmentName): string {
  return `${String(generation).padStart(4, '0')}-${String(first).padStart(12, '0')}.${isEnd ? 'end' : 'log'}`;
}

export async function listVault(folder: string): Promise<Listing> {
  const segments: SegmentName[] = [];
  let network: string | null = null;
  let bytes = 0;
  for (const file of (await unlessMissing(readdir(folder))) ?? []) {
    const [, format, hash] = /^format-(\d+)(?:-network-([\da-f]{64})$)?/.exec(file) ?? [];
    if (format !== undefined && Number(format) !== FORMAT) {
      // This is not `damaged`, because people may replace a damaged log.
      throw new VaultRefusal(
        'failed',
        `the vault has format ${format}, but this server reads format ${FORMAT}`,
      );
    }
    network = hash ?? network;
    const [, generation, first, kind] = /^(\d{4,})-(\d{12,})\.(log|end)$/.exec(file) ?? [];
    if (kind === undefined) continue;
    segments.push({ generation: Number(generation), first: Number(first), isEnd: kind === 'end' });
    bytes += (await unlessMissing(stat(join(folder, file))))?.size ?? 0;
  }
  segments.sort((a, b) => a.generation - b.generation || a.first - b.first);
  return { network, segments, bytes };
}

export async function withFile<Result>(
  path: string,
  flags: string | number,
  use: (file: FileHandle) => Promise<Result>,
): Promise<Result> {
  const file = await open(path, flags);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

/** Makes the names in a folder durable. Windows has no call for that. */
export async function syncFolder(path: string): Promise<void> {
  if (process.platform !== 'win32') await withFile(path, 'r', folder => folder.sync());
}

/** Null if the file does not exist: the operator may delete files at any time. */
export async function unlessMissing<Result>(call: Promise<Result>): Promise<Result | null> {
  try {
    return await call;
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

/** The code of a system error. Unlike the message, it contains no path. */
export const codeOf = (error: unknown): string =>
  (error as NodeJS.ErrnoException).code ?? 'internal error';

export const hashOf = (data: string | Uint8Array): string =>
  createHash('sha256').update(data).digest('hex');

/** Runs tasks one at a time, in order. */
export class Queue {
  #last: Promise<unknown> = Promise.resolve();

  run<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(task);
    // The caller gets the result or the error. The queue keeps neither in memory.
    this.#last = result.then(
      () => {},
      () => {},
    );
    return result;
  }
}
