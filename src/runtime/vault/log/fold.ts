import { bytesToHex, concatBytes } from '@noble/hashes/utils.js';
import { assert, countLeading, pushTo } from '../../../core/kernel/machine.ts';
import type { Item } from '../../../core/replication/replica-message.ts';
import type { BlockRef, NamedBlock } from './block-table.ts';
import { cutIntoBlocks, itemsIn, packBlock, parseBlock, type Block } from './block.ts';
import type { LoggedEntry } from './log-content.ts';
import { CONTENT_BYTES_MAX, tagOf, type RecordCipher } from './record-cipher.ts';
import { applyTail } from './stamps.ts';

/**
 * The blocks of a slot with its tail applied, in order: each is one that stays, or the items of a new one. A key belongs
 * to the last block that does not begin behind it. A block is unpacked only when the caller has dealt with those before it.
 */
export function* fold(
  blocks: readonly NamedBlock[],
  tail: readonly LoggedEntry[],
): Iterable<NamedBlock | Item[]> {
  const changes = new Map<number, LoggedEntry[]>();
  for (const entry of tail) {
    const count = countLeading(blocks, named => blockOf(named).key <= entry.key);
    pushTo(changes, Math.max(0, count - 1), entry);
  }
  for (const [i, named] of (blocks.length > 0 ? blocks : [null]).entries()) {
    const entries = changes.get(i);
    if (named && !entries) yield named;
    else yield* changed(named, entries ?? []);
  }
}

function changed(
  named: NamedBlock | null,
  entries: readonly LoggedEntry[],
): (NamedBlock | Item[])[] {
  const before = named ? itemsIn(blockOf(named)) : [];
  const items = new Map(before.map(item => [item.key, item]));
  applyTail(items, entries);
  const lists = cutIntoBlocks([...items.values()].sort((a, b) => (a.key < b.key ? -1 : 1)));
  // A large value stays in its block when a neighbour is added.
  const isSame = (list: readonly Item[]): boolean =>
    list.length === before.length && list.every((item, i) => item === before[i]);
  return lists.map(list => (named && isSame(list) ? named : list));
}

function blockOf({ block }: NamedBlock): Block {
  assert(block !== null, 'a runner has read all blocks');
  return block;
}

export type SealedBlock = {
  readonly ref: BlockRef;
  readonly block: Block;
  /** By name, in order. */
  readonly blobs: ReadonlyMap<string, Uint8Array>;
};

export async function sealBlock(
  cipher: RecordCipher,
  items: readonly Item[],
): Promise<SealedBlock> {
  const bytes = packBlock(items);
  const pieces = Array.from({ length: Math.ceil(bytes.length / CONTENT_BYTES_MAX) }, (_, i) =>
    bytes.subarray(i * CONTENT_BYTES_MAX, (i + 1) * CONTENT_BYTES_MAX),
  );
  const blobs = await Promise.all(pieces.map(piece => cipher.sealBlob(piece)));
  const block = parseBlock(bytes);
  assert(block !== null, 'a block is read as it was packed');
  return {
    ref: [concatBytes(...blobs.map(tagOf)), blobs.reduce((sum, { length }) => sum + length, 0)],
    block,
    blobs: new Map(blobs.map(blob => [bytesToHex(tagOf(blob)), blob])),
  };
}
