import { deflateSync, inflateSync } from 'fflate';
import * as v from 'valibot';
import { decode, encode, LARGE_BYTES_MAX } from '../../../core/kernel/codec.ts';
import { count, parserOf } from '../../../core/kernel/schema.ts';
import { Digest } from '../../../core/replication/content/digest.ts';
import { itemBytes } from '../../../core/replication/content/item-bytes.ts';
import { partitionOf } from '../../../core/replication/content/partition-key.ts';
import type { Item } from '../../../core/replication/replica-message.ts';

/*
 * A block has some items of one slot, in the order of their keys. Its bytes are the length of its summary in four bytes,
 * the summary, the compressed list of the items, and zeros.
 */

const LENGTH_BYTES = 4;

/** A change rewrites a whole block, and smaller blocks compress worse. */
const ITEMS_BYTES_MAX = 128 * 1024;

const PADDING_BYTES_MIN = 256;

const summary = v.object({
  /** That of its first item. */
  key: v.string(),
  count,
  valueCount: count,
  /** The sum of `itemBytes`. */
  bytes: count,
  plainBytes: count,
  packedBytes: count,
  /** For each partition, the count and the two halves of the digest of its items with a value. */
  digests: v.array(v.tuple([v.string(), count, v.number(), v.number()])),
});

const parseSummary = parserOf(summary);

export type Block = v.InferOutput<typeof summary> & { readonly packed: Uint8Array };

/** Cuts sorted items into lists of about equal size, each for one block. A large item gets a block of its own. */
export function cutIntoBlocks(items: readonly Item[]): Item[][] {
  const isLarge = (item: Item): boolean => itemBytes(item) > ITEMS_BYTES_MAX / 2;
  const smallBytes = bytesOf(items.filter(item => !isLarge(item)));
  const shareBytes = smallBytes / Math.ceil(smallBytes / ITEMS_BYTES_MAX);
  const lists: Item[][] = [];
  let roomBytes = 0;
  for (const item of items) {
    if (roomBytes <= 0 || isLarge(item)) {
      lists.push([]);
      roomBytes = isLarge(item) ? 0 : shareBytes;
    }
    lists.at(-1)?.push(item);
    roomBytes -= itemBytes(item);
  }
  return lists;
}

/** The bytes of a block with these sorted items. */
export function packBlock(items: readonly Item[]): Uint8Array {
  const plain = encode(items);
  const packed = deflateSync(plain, { level: 4 });
  const head = encode({
    key: items[0]?.key ?? '',
    count: items.length,
    valueCount: items.filter(({ value }) => value !== null).length,
    bytes: bytesOf(items),
    plainBytes: plain.length,
    packedBytes: packed.length,
    digests: digestsOf(items),
  });
  const bytes = new Uint8Array(padded(LENGTH_BYTES + head.length + packed.length));
  new DataView(bytes.buffer).setUint32(0, head.length);
  bytes.set(head, LENGTH_BYTES);
  bytes.set(packed, LENGTH_BYTES + head.length);
  return bytes;
}

/** Reads only the summary; null if it is malformed. */
export function parseBlock(bytes: Uint8Array): Block | null {
  if (bytes.length < LENGTH_BYTES) return null;
  const start = LENGTH_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  const head = parseSummary(decode(bytes.subarray(LENGTH_BYTES, start), LARGE_BYTES_MAX)?.value);
  if (!head || start + head.packedBytes > bytes.length) return null;
  return { ...head, packed: bytes.subarray(start, start + head.packedBytes) };
}

/** Throws unless the block has the items that its summary counts. */
export function itemsIn(block: Block): Item[] {
  const plain = inflateSync(block.packed, { out: new Uint8Array(block.plainBytes) });
  const items = decode(plain, LARGE_BYTES_MAX)?.value;
  if (Array.isArray(items) && items.length === block.count) return items as Item[];
  throw new Error(`the block that begins with ${JSON.stringify(block.key)} has no list of items`);
}

/** A compressed size says something about the content. So there are only eight sizes between two powers of two. */
function padded(length: number): number {
  const step = Math.max(PADDING_BYTES_MIN, 2 ** (28 - Math.clz32(length)));
  return Math.ceil(length / step) * step;
}

function bytesOf(items: readonly Item[]): number {
  return items.reduce((sum, item) => sum + itemBytes(item), 0);
}

function digestsOf(items: readonly Item[]): Block['digests'] {
  const digests = new Map<string, Digest>();
  for (const { key, version, value } of items) {
    const partition = partitionOf(key);
    if (partition === null || value === null) continue;
    const digest = digests.get(partition) ?? new Digest();
    digests.set(partition, digest);
    digest.change(key, version, 1);
  }
  return Array.from(digests, ([partition, one]) => [partition, one.count, one.high, one.low]);
}
