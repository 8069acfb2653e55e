import type { DiskFile, Retention } from '../../../../../src/services/files/disk/index.ts';
import { FilesError } from '../../../../../src/services/files/errors.ts';
import type { Clock } from './clock.ts';

/** Every file of the model has this many pieces. */
export const PIECE_COUNT = 3;

/** A piece is `rotten` until a hash check finds it. */
export type Piece = 'good' | 'rotten' | 'missing';

export interface Copy {
  readonly size: number;
  retention: Retention;
  readonly pieces: Piece[];
}

const NO_BITMAP = new Uint8Array();

/** The content of a browser's disk. It stores the state of each piece, not its bytes. */
export class Volume {
  readonly id: string;
  readonly copies = new Map<string, Copy>();
  readonly listeners = new Set<(id: string) => void>();
  /** The files that this browser has added itself. */
  readonly added = new Set<string>();
  /** The last holder of each file's lock. */
  readonly locks = new Map<string, Promise<unknown>>();
  /** When a piece of each file was last found rotten. */
  readonly discardedAt = new Map<string, number>();
  readonly #clock: Clock;
  capacityBytes: number;
  note: unknown;

  constructor(id: string, capacityBytes: number, clock: Clock) {
    this.#clock = clock;
    this.id = id;
    this.capacityBytes = capacityBytes;
  }

  file(id: string): DiskFile | undefined {
    const copy = this.copies.get(id);
    if (!copy) return undefined;
    const missing = copy.pieces.filter(piece => piece === 'missing').length;
    return {
      id,
      size: copy.size,
      retention: copy.retention,
      missing,
      bitmap: NO_BITMAP,
      usedAtMs: 0,
    };
  }

  /** Whether the disk keeps all pieces, as far as it knows. */
  keeps(id: string): boolean {
    const copy = this.copies.get(id);
    return copy?.retention === 'kept' && !copy.pieces.includes('missing');
  }

  keepsIntact(id: string): boolean {
    return this.keeps(id) && !this.copies.get(id)!.pieces.includes('rotten');
  }

  keptBytes(counts: (id: string) => boolean = () => true): number {
    let bytes = 0;
    for (const [id, copy] of this.copies) {
      if (copy.retention === 'kept' && counts(id)) bytes += copy.size;
    }
    return bytes;
  }

  /** Reserves room for a kept file. Throws `no-space`. */
  create(id: string, size: number): void {
    const former = this.copies.get(id);
    if (former?.retention !== 'kept' && this.keptBytes() + size > this.capacityBytes) {
      throw new FilesError('no-space', 'the disk is full');
    }
    const pieces = former?.pieces ?? Array<Piece>(PIECE_COUNT).fill('missing');
    this.copies.set(id, { size, retention: 'kept', pieces });
    this.notify(id);
  }

  setPiece(id: string, index: number, piece: Piece): void {
    const copy = this.copies.get(id);
    if (!copy) throw new FilesError('not-found', 'the file is not on this disk');
    copy.pieces[index] = piece;
    if (piece === 'missing') this.discardedAt.set(id, this.#clock.nowMs);
    if (piece !== 'rotten') this.notify(id);
  }

  /** Discards the rotten pieces of a file. */
  verify(id: string): boolean {
    this.copies.get(id)?.pieces.forEach((piece, index) => {
      if (piece === 'rotten') this.setPiece(id, index, 'missing');
    });
    return this.keeps(id);
  }

  notify(id: string): void {
    queueMicrotask(() => this.listeners.forEach(listener => listener(id)));
  }
}
