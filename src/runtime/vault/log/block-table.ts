import { bytesToHex } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { count, parserOf } from '../../../core/kernel/schema.ts';
import type { Block } from './block.ts';
import { TAG_BYTES } from '../frames.ts';

const tags = v.custom<Uint8Array>(
  value => value instanceof Uint8Array && value.length > 0 && value.length % TAG_BYTES === 0,
);

/** The tags of a block's blobs, one after the other, and the size of these blobs together. */
const blockRef = v.tuple([tags, count]);

/** An entry of the log's table `blocks`. The blocks have the slot's items as of the record number `through`. */
const slotBlocks = v.object({ through: count, blocks: v.array(blockRef) });

export type BlockRef = v.InferOutput<typeof blockRef>;
export type SlotBlocks = v.InferOutput<typeof slotBlocks>;

export const parseSlotBlocks = parserOf(slotBlocks);

/** The names of a block's blobs, in order. */
export function namesOf([ofBlobs]: BlockRef): string[] {
  return Array.from({ length: ofBlobs.length / TAG_BYTES }, (_, i) =>
    bytesToHex(ofBlobs.subarray(i * TAG_BYTES, (i + 1) * TAG_BYTES)),
  );
}

/** `block` is null until its blobs have been read. */
export type NamedBlock = { readonly ref: BlockRef; readonly names: string[]; block: Block | null };

export type BlockTotals = Pick<Block, 'bytes' | 'valueCount'> & { readonly storedBytes: number };

/** The blocks that a log names, by slot, in the order of their keys. */
export class BlockTable {
  readonly #slots = new Map<number, NamedBlock[]>();
  #totals: BlockTotals | null = null;

  /** Of the blocks that have been read. */
  get totals(): BlockTotals {
    if (this.#totals) return this.#totals;
    const totals = { bytes: 0, valueCount: 0, storedBytes: 0 };
    for (const { ref, block } of this.all()) {
      totals.bytes += block?.bytes ?? 0;
      totals.valueCount += block?.valueCount ?? 0;
      totals.storedBytes += block ? ref[1] : 0;
    }
    return (this.#totals = totals);
  }

  slots(): Iterable<number> {
    return this.#slots.keys();
  }

  in(slot: number): readonly NamedBlock[] {
    return this.#slots.get(slot) ?? [];
  }

  all(): NamedBlock[] {
    return [...this.#slots.values()].flat();
  }

  /** The names of all blobs. */
  names(): string[] {
    return this.all().flatMap(({ names }) => names);
  }

  /** A block that the slot has already stays read. */
  set(slot: number, refs: readonly BlockRef[]): void {
    const known = new Map(this.in(slot).map(named => [named.names[0], named]));
    const next = refs.map(ref => {
      const names = namesOf(ref);
      return known.get(names[0]) ?? { ref, names, block: null };
    });
    if (next.length > 0) this.#slots.set(slot, next);
    else this.#slots.delete(slot);
    this.#totals = null;
  }

  fill(named: NamedBlock, block: Block): void {
    named.block = block;
    this.#totals = null;
  }
}
