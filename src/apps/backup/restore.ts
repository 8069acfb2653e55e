import { hashOf, type FileId } from '../../services/files/index.ts';
import type { Environment } from '../../index.ts';
import { BackupError } from './errors.ts';
import type { Chunk, Item } from './snapshot-index.ts';
import type { RestoredItem } from './types.ts';

/** Decrypted packs in memory. A changed file alternates between old and new packs. */
const CACHED_PACKS = 4;

/** Yields the items in the order of their packs, so that a pack is usually decrypted once. */
export async function* restoreItems(
  environment: Environment,
  { packs, items }: { readonly packs: readonly FileId[]; readonly items: readonly Item[] },
  readPack: (id: FileId) => Promise<Uint8Array>,
): AsyncGenerator<RestoredItem> {
  const cache = new Map<number, Uint8Array>();

  async function read([hash, position, offset, length]: Chunk, path: string): Promise<Blob> {
    const pack = cache.get(position) ?? (await readPack(packs[position] ?? ''));
    cache.delete(position);
    cache.set(position, pack);
    for (const oldest of [...cache.keys()].slice(0, -CACHED_PACKS)) cache.delete(oldest);
    const bytes = pack.slice(offset, offset + length);
    if (String(await hashOf(bytes, environment)) === String(hash)) return new Blob([bytes]);
    throw new BackupError('damaged', `a part of "${path}" fails its hash`);
  }

  const firstPack = ([, , chunks]: Item): number => chunks?.[0]?.[1] ?? -1;
  for (const [path, modifiedAt, chunks] of items.toSorted((a, b) => firstPack(a) - firstPack(b))) {
    const parts: Blob[] = [];
    for (const chunk of chunks ?? []) parts.push(await read(chunk, path));
    yield {
      path,
      ...(modifiedAt !== null && { modifiedAt }),
      ...(chunks && { data: new Blob(parts) }),
    };
  }
}
