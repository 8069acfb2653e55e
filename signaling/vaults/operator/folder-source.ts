import { existsSync } from 'node:fs';
import { lstat, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  blobFolderOf,
  DELETED,
  fileOf,
  generationOf,
  isTokensFile,
  listVault,
  namesIn,
  PIECES,
  syncFolder,
  unlessMissing,
  vaultsIn,
  withFile,
  type Listing,
  type SegmentName,
} from '../files.ts';
import { checkFollows, damaged, HEADER_BYTES, isZero, parseRecords } from '../records.ts';
import { needsMarker } from '../storage.ts';
import { checkListing } from '../vault-folder.ts';
import { COMPLETE } from './backup-folder.ts';
import { stateOf, type VaultImage, type VaultSource, type VaultSummary } from './source.ts';

/** A reading is repeated only if a compaction or a new generation has begun during it, and each is shorter than the last. */
const READING_COUNT_MAX = 100;

/** The vaults in a folder that a server may be writing. */
export class FolderSource implements VaultSource {
  readonly #root: string;

  constructor(root: string) {
    if (!existsSync(root)) throw new Error(`The folder ${root} does not exist.`);
    this.#root = root;
  }

  async list(): Promise<string[]> {
    const found = [await vaultsIn(this.#root), await vaultsIn(join(this.#root, COMPLETE))];
    const ids: string[] = [];
    for (const id of new Set(found.flat().sort())) {
      // `read` reports a vault that cannot be listed.
      if (await listVault(this.#pathOf(id)).then(isVault, () => true)) ids.push(id);
    }
    return ids;
  }

  async summaryOf(id: string): Promise<VaultSummary | null> {
    const path = this.#pathOf(id);
    const { files, access, segments } = await listVault(path);
    const tail = segments.at(-1) ?? null;
    const stats =
      (tail && (await unlessMissing(stat(join(path, fileOf(tail)))))) ??
      (await unlessMissing(stat(path)));
    if (!stats) return null;
    const logs = files.filter(file => generationOf(file) > 0);
    const bytes = await sizeOf(path, logs);
    const fileBytes = await sizeOf(path, [PIECES]);
    return { id, state: stateOf(access, tail), bytes, fileBytes, lastUsed: stats.mtime };
  }

  async read(id: string): Promise<VaultImage | null> {
    const fetched = new Map<string, Uint8Array>();
    for (let count = 0; count < READING_COUNT_MAX; count++) {
      const reading = await unlessMissing(readOnce(this.#pathOf(id), fetched));
      if (reading) return imageOf(reading);
    }
    throw new Error(`it has changed during each of ${READING_COUNT_MAX} readings`);
  }

  async *piecesOf(id: string): AsyncGenerator<[string, Uint8Array]> {
    const folder = join(this.#pathOf(id), PIECES);
    for (const file of await namesIn(folder)) {
      for (const own of await namesIn(join(folder, file))) {
        const bytes = await unlessMissing(readFile(join(folder, file, own)));
        if (bytes) yield [file + own, bytes];
      }
    }
  }

  async delete(id: string): Promise<void> {
    const path = this.#pathOf(id);
    await withFile(join(path, DELETED), 'a', file => file.sync());
    await syncFolder(path);
    for (const file of await readdir(path)) {
      if (!(generationOf(file) > 0 || isTokensFile(file) || file === PIECES)) continue;
      await rm(join(path, file), { recursive: true, force: true, maxRetries: 5 });
    }
  }

  async close(): Promise<void> {}

  #pathOf(id: string): string {
    const waiting = join(this.#root, COMPLETE, id);
    return existsSync(waiting) ? waiting : join(this.#root, id);
  }
}

type Reading = {
  readonly listing: Listing;
  readonly segments: readonly (readonly [SegmentName, Buffer])[];
  readonly blobs: ReadonlyMap<string, Uint8Array>;
};

/**
 * Null if the reading must be repeated. `fetched` keeps the blobs for that, by their paths.
 *
 * A blob that the records name has existed when they were read. It is in the listing before or in the one after, unless it
 * was written and deleted between the two. That takes two compactions, and the second one begins a segment.
 */
async function readOnce(path: string, fetched: Map<string, Uint8Array>): Promise<Reading | null> {
  const listing = await listVault(path);
  const { generation = 0 } = listing.segments.at(-1) ?? {};
  const blobs = new Map<string, Uint8Array>();
  const fetchBlobs = async (): Promise<boolean> => {
    const folder = join(path, blobFolderOf(generation));
    const names = await namesIn(folder);
    for (const name of names) {
      const file = join(folder, name);
      const bytes = fetched.get(file) ?? (await unlessMissing(readFile(file)));
      if (!bytes) continue;
      fetched.set(file, bytes);
      blobs.set(name, bytes);
    }
    return names.every(name => blobs.has(name));
  };
  await fetchBlobs(); // The records no longer name a blob that is deleted by now.
  const segments: [SegmentName, Buffer][] = [];
  for (const name of listing.segments.filter(one => one.generation === generation)) {
    segments.push([name, await readFile(join(path, fileOf(name)))]);
  }
  if (!(await fetchBlobs())) return null;
  const markOf = (one: Listing): unknown[] => [
    one.segments.at(-1),
    one.access,
    one.format,
    isVault(one),
  ];
  const isSame = isDeepStrictEqual(markOf(listing), markOf(await listVault(path)));
  return isSame ? { listing, segments, blobs } : null;
}

function imageOf({ listing, segments, blobs }: Reading): VaultImage | null {
  if (!isVault(listing)) return null;
  checkListing(listing);
  const { network, access, format } = listing;
  const start = segments[0]?.[0];
  if (network === null) throw damaged('it has no label with its network');
  if (!start && hasData(listing)) throw damaged('it has blobs or files, but no log');
  if (!start) return { network, access, origin: null, records: [], blobs };
  const records: Buffer[] = [];
  for (const [i, [{ first }, bytes]] of segments.entries()) {
    checkFollows(first, start.first + records.length);
    let end = 0;
    for (const record of parseRecords(bytes, first)) {
      records.push(record);
      end += HEADER_BYTES + record.length;
    }
    // The last segment may end with the beginning of a record, or after a loss of power with zeros.
    const rest = bytes.subarray(end);
    const isTorn =
      i === segments.length - 1 && (isZero(rest) || !isZero(rest.subarray(0, HEADER_BYTES)));
    if (end === 0 || (rest.length > 0 && !isTorn)) {
      throw damaged(`record ${start.first + records.length} is incomplete`);
    }
  }
  return {
    network,
    access,
    origin: { first: start.first, format, isEnd: start.isEnd },
    records,
    blobs,
  };
}

const isVault = (listing: Listing): boolean =>
  listing.segments.length > 0 || needsMarker(listing.access) || hasData(listing);

const hasData = ({ files, staged, isErased }: Listing): boolean =>
  !isErased && staged.length === 0 && files.some(file => file === PIECES || generationOf(file) > 0);

/** Of these files, and of all in these folders. */
async function sizeOf(folder: string, names: readonly string[]): Promise<number> {
  const sizes = names.map(async name => {
    const path = join(folder, name);
    const stats = await unlessMissing(lstat(path));
    if (!stats?.isDirectory()) return stats?.size ?? 0;
    return sizeOf(path, (await unlessMissing(readdir(path))) ?? []);
  });
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}
