import { pieceBytesOf } from '../disk/disk.ts';
import type { Bytes, Manifest } from '../manifest.ts';
import type { Bitmap } from './bitmap.ts';
import { BLOCK_BYTES, BLOCKS_PER_PIECE, pieceOf } from './wire.ts';

/** A block is late if a second supplier could have delivered it twice, and this time has passed too. */
const LATE_MS = 500;

/** Begun pieces that no supplier is working on are kept up to this number. */
const ORPHAN_COUNT_MAX = 16;

/** The pieces that one call wants now: `from` up to, but not including, `to`. */
export interface Window {
  readonly from: number;
  readonly to: number;
  /** Whether a reader waits for the pieces in order. */
  readonly isOrdered: boolean;
}

/** A peer from which blocks can be requested. */
export interface Supplier {
  readonly pieces: Bitmap;
  /** Whether it answers requests now. */
  readonly isServing: boolean;
  /** The usual time from a request to its block. */
  readonly latencyMs: number;
  /** Where the search for the rarest piece begins. The picker moves it. */
  cursor: number;
  /** Whether it has the piece, and has not deferred it. */
  offers(piece: number): boolean;
  /** Withdraws a request. */
  cancel(block: number): void;
}

type Slot<S> = { askers: S[]; askedMs: number; sender: S | null };

type Begun<S> = {
  readonly index: number;
  readonly bytes: Bytes;
  readonly slots: readonly Slot<S>[];
  owner: S | null;
  /** Only the owner may supply blocks, so that a bad piece shows who sent it. */
  readonly isSolo: boolean;
};

/** A piece whose blocks have all arrived. It stays reserved until `finish` is called. */
export interface Assembled<S> {
  readonly index: number;
  readonly bytes: Bytes;
  readonly senders: ReadonlySet<S>;
}

/** What the picker needs to know of the download. */
export interface Situation<S> {
  readonly held: Bitmap;
  readonly windows: readonly Window[];
  readonly suppliers: readonly S[];
  readonly nowMs: number;
}

/**
 * Chooses the blocks to request, and assembles them into pieces. It does no I/O. The order is:
 * 1. the piece that a reader waits for, from a second supplier if it is late;
 * 2. the rest of begun pieces;
 * 3. the pieces ahead of readers, in order;
 * 4. the rarest wanted piece;
 * 5. the open blocks of other suppliers' pieces;
 * 6. late blocks again, once every piece has been begun (the endgame).
 */
export class Picker<S extends Supplier> {
  readonly #size: number;
  readonly #begun = new Map<number, Begun<S>>();
  /** Pieces that failed their hash with blocks of several senders. */
  readonly #disputed = new Set<number>();

  constructor({ size }: Pick<Manifest, 'size'>) {
    this.#size = size;
  }

  /** The next block to request from this supplier; null if there is none. */
  pick(supplier: S, situation: Situation<S>): number | null {
    const { windows, held, nowMs } = situation;
    for (const { from, to, isOrdered } of windows) {
      if (!isOrdered || from >= to || held.has(from) || !supplier.offers(from)) continue;
      const piece = this.#begun.get(from) ?? this.#begin(from);
      const block = this.#take(piece, supplier, nowMs) ?? this.#takeLate(piece, supplier, nowMs);
      if (block !== null) return block;
    }
    const begun = [...this.#begun.values()].filter(({ index }) => supplier.offers(index));
    for (const piece of begun) {
      const block = (piece.owner ?? supplier) === supplier && this.#take(piece, supplier, nowMs);
      if (typeof block === 'number') return block;
    }
    const index = this.#nextInOrder(supplier, situation) ?? this.#rarest(supplier, situation);
    if (index !== null) return this.#take(this.#begin(index), supplier, nowMs);
    for (const piece of begun) {
      const block = this.#take(piece, supplier, nowMs);
      if (block !== null) return block;
    }
    for (const piece of begun.length > 0 && this.#isEndgame(situation) ? begun : []) {
      const block = this.#takeLate(piece, supplier, nowMs);
      if (block !== null) return block;
    }
    return null;
  }

  /** The length of a block of this file; at most 0 if the file has no such block. */
  lengthOf(block: number): number {
    return Math.min(BLOCK_BYTES, this.#size - block * BLOCK_BYTES);
  }

  /** Stores a block, unless another supplier was faster. Returns the piece if this was its last block. */
  receive(sender: S, block: number, bytes: Uint8Array): Assembled<S> | null {
    const piece = this.#begun.get(pieceOf(block));
    const slot = piece?.slots[block % BLOCKS_PER_PIECE];
    if (!piece || !slot || slot.sender || (piece.isSolo && piece.owner !== sender)) return null;
    piece.bytes.set(bytes, (block % BLOCKS_PER_PIECE) * BLOCK_BYTES);
    slot.sender = sender;
    for (const asker of slot.askers.splice(0)) if (asker !== sender) asker.cancel(block);
    const senders = piece.slots.flatMap(each => each.sender ?? []);
    if (senders.length < piece.slots.length) return null;
    return { index: piece.index, bytes: piece.bytes, senders: new Set(senders) };
  }

  /** Ends the reservation of an assembled piece. A bad one will be picked again. */
  finish({ index, senders }: Assembled<S>, isGood: boolean): void {
    this.#begun.delete(index);
    if (isGood) this.#disputed.delete(index);
    else if (senders.size > 1) this.#disputed.add(index);
  }

  /** Frees the blocks that were asked of this supplier: all of them, or those of one piece. */
  release(supplier: S, index?: number): void {
    for (const piece of this.#begun.values()) {
      if (index !== undefined && piece.index !== index) continue;
      for (const slot of piece.slots) slot.askers = slot.askers.filter(each => each !== supplier);
      if (piece.owner !== supplier) continue;
      piece.owner = null;
      const isUntouched = piece.slots.every(slot => !slot.sender && slot.askers.length === 0);
      if (piece.isSolo || isUntouched) this.#drop(piece);
    }
  }

  /** Gives up begun pieces that are not wanted any more, and the oldest ones without a supplier. */
  prune({ windows, held }: Situation<S>): void {
    const orphans = [...this.#begun.values()].filter(({ owner }) => !owner);
    for (const piece of orphans.slice(0, -ORPHAN_COUNT_MAX)) this.#drop(piece);
    for (const piece of this.#begun.values()) {
      const isWanted = windows.some(({ from, to }) => from <= piece.index && piece.index < to);
      if (!isWanted || held.has(piece.index)) this.#drop(piece);
    }
  }

  /** Whether all blocks of the piece have arrived, and it is being checked. */
  isAssembled(index: number): boolean {
    return this.#begun.get(index)?.slots.every(({ sender }) => sender) ?? false;
  }

  #drop({ index, slots }: Begun<S>): void {
    if (this.isAssembled(index)) return;
    this.#begun.delete(index);
    slots.forEach(({ askers }, i) => {
      for (const asker of askers) asker.cancel(index * BLOCKS_PER_PIECE + i);
    });
  }

  #begin(index: number): Begun<S> {
    const bytes = new Uint8Array(pieceBytesOf(this.#size, index));
    const length = Math.ceil(bytes.length / BLOCK_BYTES);
    const slots = Array.from({ length }, () => ({ askers: [], askedMs: 0, sender: null }));
    const piece = { index, bytes, slots, owner: null, isSolo: this.#disputed.has(index) };
    this.#begun.set(index, piece);
    return piece;
  }

  /** Takes a block that has not been asked of any supplier. */
  #take(piece: Begun<S>, supplier: S, nowMs: number): number | null {
    if (piece.isSolo && (piece.owner ?? supplier) !== supplier) return null;
    const at = piece.slots.findIndex(({ askers, sender }) => !sender && askers.length === 0);
    const slot = piece.slots[at];
    if (!slot) return null;
    piece.owner ??= supplier;
    slot.askers.push(supplier);
    slot.askedMs = nowMs;
    return piece.index * BLOCKS_PER_PIECE + at;
  }

  #takeLate(piece: Begun<S>, supplier: S, nowMs: number): number | null {
    if (piece.isSolo) return null;
    const isLate = ({ askers, askedMs }: Slot<S>): boolean => {
      const [first] = askers;
      if (!first || askers.includes(supplier)) return false;
      // A supplier that has delivered nothing yet is assumed to be as slow as the first one.
      return nowMs - askedMs > LATE_MS + 2 * (supplier.latencyMs || first.latencyMs);
    };
    const at = piece.slots.findIndex(isLate);
    const slot = piece.slots[at];
    if (!slot) return null;
    slot.askers.push(supplier);
    slot.askedMs = nowMs;
    return piece.index * BLOCKS_PER_PIECE + at;
  }

  /** Whether every missing piece of the calls that take any order has been begun. Streams have no endgame. */
  #isEndgame({ windows, held }: Situation<S>): boolean {
    const unordered = windows.filter(({ isOrdered }) => !isOrdered);
    for (const { from, to } of unordered) {
      for (let i = from; i < to; i++) if (!held.has(i) && !this.#begun.has(i)) return false;
    }
    return unordered.length > 0;
  }

  #isFree(index: number, supplier: S, held: Bitmap): boolean {
    return !held.has(index) && supplier.offers(index) && !this.#begun.has(index);
  }

  /** A seed is asked first for the pieces that no other reader can supply. */
  #nextInOrder(supplier: S, { windows, held, suppliers }: Situation<S>): number | null {
    const readers = supplier.pieces.isFull
      ? suppliers.filter(({ pieces, isServing }) => isServing && !pieces.isFull)
      : [];
    let best: number | null = null;
    let bestRank: number = Infinity;
    for (const { from, to } of windows.filter(({ isOrdered }) => isOrdered)) {
      for (let index = from; index < to; index++) {
        if (!this.#isFree(index, supplier, held)) continue;
        const isShared = readers.some(({ pieces }) => pieces.has(index));
        const rank = index - from + (isShared ? held.length : 0);
        if (rank < bestRank) {
          best = index;
          bestRank = rank;
        }
        if (!isShared) break;
      }
    }
    return best;
  }

  /** Of equally rare pieces, the first after the supplier's cursor wins. */
  #rarest(supplier: S, { windows, held, suppliers }: Situation<S>): number | null {
    const others = suppliers.filter(other => other !== supplier && !other.pieces.isFull);
    let best: number | null = null;
    let bestCount: number = Infinity;
    for (const { from, to } of windows.filter(({ isOrdered }) => !isOrdered)) {
      const { cursor } = supplier;
      const start = from <= cursor && cursor < to ? cursor - from : 0;
      for (let step = 0; step < to - from && bestCount > 0; step++) {
        const index = from + ((start + step) % (to - from));
        if (!this.#isFree(index, supplier, held)) continue;
        const count = others.reduce((sum, { pieces }) => sum + Number(pieces.has(index)), 0);
        if (count < bestCount) {
          best = index;
          bestCount = count;
        }
      }
    }
    if (best !== null) supplier.cursor = best;
    return best;
  }
}
