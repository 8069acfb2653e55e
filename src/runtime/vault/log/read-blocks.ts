import { bytesToHex, concatBytes } from '@noble/hashes/utils.js';
import type { NamedBlock } from './block-table.ts';
import { parseBlock } from './block.ts';
import { laterFormat, type LogContent } from './log-content.ts';
import { Pace } from './pace.ts';
import { PIECE_BYTES, RecordCipher, tagOf } from './record-cipher.ts';
import { FETCH_BYTES, type Ask } from '../vault-connection.ts';
import type { LogSite } from '../vault-contract.ts';

/** The blobs of one read of the cache. They are opened in one task. */
const CACHED_COUNT = 256;

/** Why a blob that the log names cannot be used. */
export type BlobFault = {
  readonly name: string;
  readonly cause: string;
  readonly isMissing: boolean;
};

export type BlockSources = {
  /** Null if only the cache is read. */
  readonly ask: Ask | null;
  readonly usesCache: boolean;
  /** Tells how much of the download is done, from 0 to 1. */
  readonly onProgress?: ((share: number) => void) | undefined;
};

type Wanted = { readonly name: string; readonly bytes: number };

/** Reads and verifies the log's blocks that have not been read. They stay compressed. Returns the first fault. */
export async function readBlocks(
  site: LogSite,
  content: LogContent,
  { ask, usesCache, onProgress }: BlockSources,
): Promise<BlobFault | null> {
  const unread = content.blocks.all().filter(({ block }) => !block);
  const blobs = new OpenedBlobs(site, content);
  const wanted = unread.flatMap(blobsOf);
  const cachedCount = usesCache ? wanted.length : 0;
  for (let at = 0; at < cachedCount; at += CACHED_COUNT) {
    await blobs.readCached(wanted.slice(at, at + CACHED_COUNT).map(({ name }) => name));
  }
  const lacking = wanted.filter(({ name }) => !blobs.opened.has(name));
  if (ask) await blobs.download(ask, lacking, onProgress);
  for (const named of unread) {
    const pieces = named.names.flatMap(name => blobs.opened.get(name) ?? []);
    if (pieces.length < named.names.length) continue;
    const block = parseBlock(concatBytes(...pieces));
    if (!block) throw laterFormat();
    content.blocks.fill(named, block);
    for (const name of named.names) blobs.opened.delete(name);
  }
  const [{ name } = { name: null }] = ask ? [] : lacking;
  if (!name) return blobs.fault;
  return { name, cause: `the browser's copy lacks block ${name}`, isMissing: true };
}

function blobsOf({ names, ref: [, storedBytes] }: NamedBlock): Wanted[] {
  return names.map((name, i) => ({
    name,
    bytes: Math.min(PIECE_BYTES, storedBytes - i * PIECE_BYTES),
  }));
}

class OpenedBlobs {
  readonly opened = new Map<string, Uint8Array>();
  /** The first blob of the server that cannot be used. */
  fault: BlobFault | null = null;
  readonly #site: LogSite;
  readonly #content: LogContent;
  readonly #cipher: RecordCipher;

  constructor(site: LogSite, content: LogContent) {
    this.#site = site;
    this.#content = content;
    this.#cipher = new RecordCipher(site);
  }

  async readCached(names: readonly string[]): Promise<void> {
    const cached = await this.#site.memory.readBlobs(names);
    await Promise.all(names.map((name, i) => this.#open(name, cached[i] ?? null)));
  }

  async download(
    ask: Ask,
    wanted: readonly Wanted[],
    onProgress: BlockSources['onProgress'],
  ): Promise<void> {
    const pace = new Pace(this.#site.environment, FETCH_BYTES);
    const totalBytes = wanted.reduce((sum, { bytes }) => sum + bytes, 0);
    let doneBytes = 0;
    for (const { names, bytes } of requestsFor(wanted)) {
      if (this.fault) break;
      await pace.begin(bytes, async () => {
        const { blobs = [] } = await ask({ type: 'getBlobs', names });
        await Promise.all(names.map((name, i) => this.#take(name, blobs[i] ?? null)));
        onProgress?.((doneBytes += bytes) / totalBytes);
      });
    }
    await pace.finish();
  }

  async #take(name: string, blob: Uint8Array | null): Promise<void> {
    const fault = await this.#open(name, blob);
    if (fault || !blob) {
      this.fault ??= { name, cause: `block ${name} ${fault}`, isMissing: !blob };
      return;
    }
    this.#site.memory.putBlob(name, blob);
    this.#content.unkept.blobs.set(name, blob);
  }

  /** Returns what is wrong with the blob. */
  async #open(name: string, blob: Uint8Array | null): Promise<string | null> {
    if (!blob) return 'is missing';
    const piece = await this.#cipher.openBlob(blob);
    if (!piece) return 'is damaged';
    const tag = bytesToHex(tagOf(blob));
    if (tag !== name) return `has been swapped for block ${tag}`;
    this.opened.set(name, piece);
    return null;
  }
}

/** Each is far below the size at which the server would end its answer early. */
function requestsFor(wanted: readonly Wanted[]): { names: string[]; bytes: number }[] {
  const requests: { names: string[]; bytes: number }[] = [];
  for (const { name, bytes } of wanted) {
    const last = requests.at(-1);
    if (!last || last.bytes + bytes > FETCH_BYTES) {
      requests.push({ names: [name], bytes });
    } else {
      last.names.push(name);
      last.bytes += bytes;
    }
  }
  return requests;
}
