import { base64url } from 'jose';
import type { Wait } from '../../kit/waiting.ts';
import { FilesError, hashOf, type FileId, type Files } from '../../services/files/index.ts';
import { concat } from './chunks.ts';
import { BackupError } from './errors.ts';
import type { Keys } from './keys.ts';
import type { SnapshotRecord } from './records.ts';
import { decodeIndex, encodeIndex, readStored, type Chunk, type Item } from './snapshot-index.ts';

const PACK_BYTES = 8 * 2 ** 20;
/** The codes of a stored file that cannot be read now. */
const UNAVAILABLE: ReadonlySet<string> = new Set(['away', 'lost', 'gone', 'not-found', 'damaged']);

interface Pack {
  /** Empty while the pack is being filled. */
  id: FileId;
  /** Its position in the new index, once the snapshot uses it. */
  position?: number;
  /** Whether it can be read. Undefined until that is checked. */
  isAvailable?: boolean;
}

interface Place {
  readonly pack: Pack;
  readonly offset: number;
  readonly length: number;
}

/** Puts the chunks of one snapshot into encrypted packs, except those that a readable pack already has. */
export class Packer {
  /** The encrypted bytes that this snapshot has added. */
  addedBytes = 0;
  readonly #files: Files;
  readonly #keys: Keys;
  readonly #call: Wait;
  readonly #earlier: readonly SnapshotRecord[];
  /** The sizes of all files of the account. */
  readonly #sizes: Map<FileId, number>;
  readonly #places = new Map<string, Place>();
  readonly #known = new Map<FileId, Pack>();
  readonly #used: Pack[] = [];
  #open = { pack: newPack(), chunks: [] as Uint8Array[], length: 0 };

  constructor(files: Files, keys: Keys, earlier: readonly SnapshotRecord[], call: Wait) {
    this.#files = files;
    this.#keys = keys;
    this.#call = call;
    this.#earlier = earlier;
    this.#sizes = new Map(earlier.flatMap(({ stored }) => stored));
  }

  /** Reads where the chunks of the newest snapshot, and of the newest one with this label, are. */
  async learn(label: string): Promise<void> {
    for (const record of new Set([this.#earlier[0], this.#earlier.find(s => s.label === label)])) {
      const bytes =
        record &&
        (await ifAvailable(readStored(this.#files, this.#keys, record.index, this.#call)));
      if (!bytes) continue;
      const index = decodeIndex(bytes);
      const packs = index.packs.map(id => this.#knownPack(id));
      for (const [hash, position, offset, length] of index.items.flatMap(item => item[2] ?? [])) {
        const pack = packs[position];
        if (pack) this.#places.set(base64url.encode(hash), { pack, offset, length });
      }
    }
  }

  async add(bytes: Uint8Array<ArrayBuffer>): Promise<Chunk> {
    const hash = await hashOf(bytes, this.#files.ring.environment);
    const key = base64url.encode(hash);
    let place = this.#places.get(key);
    if (!place || !(await this.#isAvailable(place.pack))) {
      if (this.#open.length + bytes.length > PACK_BYTES) await this.#flush();
      place = { pack: this.#open.pack, offset: this.#open.length, length: bytes.length };
      this.#open.chunks.push(bytes);
      this.#open.length += bytes.length;
      this.#places.set(key, place);
    }
    place.pack.position ??= this.#used.push(place.pack) - 1;
    return [hash, place.pack.position, place.offset, place.length];
  }

  /** Stores the last pack and the index. */
  async finish(items: Item[]): Promise<Pick<SnapshotRecord, 'index' | 'stored'>> {
    await this.#flush();
    const packs = this.#used.map(({ id }) => id);
    const index = await this.#store(encodeIndex(packs, items));
    return { index, stored: [...packs, index].map(id => [id, this.#sizes.get(id) ?? 0]) };
  }

  #knownPack(id: FileId): Pack {
    const pack = this.#known.get(id) ?? { id };
    this.#known.set(id, pack);
    return pack;
  }

  /** A new snapshot must not depend on a pack whose keepers are away or lost. */
  async #isAvailable(pack: Pack): Promise<boolean> {
    if (pack.isAvailable === undefined) {
      const status = await ifAvailable(this.#files.status(pack.id, this.#call));
      pack.isAvailable = status !== undefined && !UNAVAILABLE.has(status.state);
    }
    return pack.isAvailable;
  }

  async #flush(): Promise<void> {
    const { pack, chunks } = this.#open;
    if (chunks.length === 0) return;
    this.#open = { pack: newPack(), chunks: [], length: 0 };
    pack.id = await this.#store(concat(chunks));
  }

  async #store(plain: Uint8Array): Promise<FileId> {
    const bytes = await this.#keys.encrypt(plain);
    const { space, copies } = this.#files;
    const quota = Math.floor(space / copies);
    if ([...this.#sizes.values()].reduce((sum, size) => sum + size, bytes.length) > quota) {
      const text = `the backup must not exceed ${quota} bytes, which is this browser's space divided by ${copies} copies`;
      throw new BackupError('over-quota', `${text}: forget a snapshot, or offer more space`);
    }
    const { id, size } = await this.#files.add(bytes, { ...this.#call, elsewhere: true });
    this.#sizes.set(id, size);
    this.addedBytes += size;
    return id;
  }
}

function newPack(): Pack {
  return { id: '', isAvailable: true };
}

/** Earlier snapshots only save work. If they cannot be read, the contents are stored again. */
async function ifAvailable<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof FilesError && UNAVAILABLE.has(error.code)) return undefined;
    throw error;
  }
}
