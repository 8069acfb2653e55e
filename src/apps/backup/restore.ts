import { FilesError, hashOf, type FileId } from '../../services/files/index.ts';
import type { Environment } from '../../index.ts';
import { messageOf } from '../../kit/errors.ts';
import { isUnreadable, type ItemFailure } from '../../kit/item-failures.ts';
import { BackupError } from './errors.ts';
import type { Chunk, Item } from './snapshot-index.ts';
import type { RestoredItem } from './types.ts';

/** Decrypted packs in memory. A changed file alternates between old and new packs. */
const CACHED_PACKS = 4;

/** The paths in the message of an error. Its `failures` has all of them. */
const NAMED_COUNT_MAX = 5;

export interface Source {
  readonly environment: Environment;
  readonly packs: readonly FileId[];
  /** Fetches and decrypts a pack. */
  read(id: FileId, wait: boolean): Promise<Uint8Array>;
}

type Failure = ItemFailure & { readonly item: Item };

/**
 * Yields every item that can be read, and then throws an error that names the others. With `wait`, it waits for absent
 * keepers only after it has yielded all that needs no waiting.
 */
export async function* restoreItems(
  source: Source,
  items: readonly Item[],
  wait: boolean,
): AsyncGenerator<RestoredItem> {
  let failures = yield* restoreReadable(source, items, false);
  if (wait) {
    const again = failures.map(({ item }) => item);
    failures = yield* restoreReadable(source, again, true);
  }
  if (failures.length > 0) throw errorOf(failures);
}

/** Goes through the items in the order of their packs, so that a pack is usually decrypted once. */
async function* restoreReadable(
  source: Source,
  items: readonly Item[],
  wait: boolean,
): AsyncGenerator<RestoredItem, Failure[]> {
  const packs = new Map<number, Promise<Uint8Array>>();
  const cached = new Set<number>();

  /** A failed read stays in `packs`, so that the other files of its pack fail at once. */
  async function packAt(position: number): Promise<Uint8Array> {
    const reading = packs.get(position) ?? source.read(source.packs[position] ?? '', wait);
    packs.set(position, reading);
    const pack = await reading;
    cached.delete(position);
    for (const oldest of [...cached.add(position)].slice(0, -CACHED_PACKS)) {
      cached.delete(oldest);
      packs.delete(oldest);
    }
    return pack;
  }

  async function read([hash, position, offset, length]: Chunk, path: string): Promise<Blob> {
    const bytes = (await packAt(position)).slice(offset, offset + length);
    if (String(await hashOf(bytes, source.environment)) === String(hash)) return new Blob([bytes]);
    throw new BackupError('damaged', `a part of "${path}" fails its hash`);
  }

  const failures: Failure[] = [];
  const firstPack = ([, , chunks]: Item): number => chunks?.[0]?.[1] ?? -1;
  for (const item of items.toSorted((a, b) => firstPack(a) - firstPack(b))) {
    const [path, modifiedAt, chunks] = item;
    const parts: Blob[] = [];
    try {
      for (const chunk of chunks ?? []) parts.push(await read(chunk, path));
    } catch (error) {
      // The deadline applies to each pack.
      const isLate = error instanceof FilesError && error.code === 'timeout';
      if (!isUnreadable(error) && !isLate) throw error;
      failures.push({ path, error, item });
      continue;
    }
    yield {
      path,
      ...(modifiedAt !== null && { modifiedAt }),
      ...(chunks && { data: new Blob(parts) }),
    };
  }
  return failures;
}

/** An error with the class and code of the first failure, and all of them as `failures`. */
function errorOf(all: readonly Failure[]): Error {
  const failures = all.map(({ path, error }) => ({ path, error }));
  const cause = failures[0]?.error;
  const named = failures.slice(0, NAMED_COUNT_MAX).map(({ path }) => JSON.stringify(path));
  const more = failures.length > named.length ? ` and ${failures.length - named.length} more` : '';
  const text = `${named.join(', ')}${more} could not be restored: ${messageOf(cause)}`;
  const error =
    cause instanceof FilesError
      ? new FilesError(cause.code, text, { cause })
      : new BackupError('damaged', text, { cause });
  return Object.assign(error, { failures });
}
