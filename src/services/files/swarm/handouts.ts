import { Recent } from '../../../kit/recent.ts';

/** For this long, a seed expects the reader of a piece to pass it on. */
const SPREAD_MS = 8_000;

const HANDOUT_COUNT_MAX = 1_024;

/** A reader of a seed. */
export interface Taker {
  /** Whether its requests are answered now. */
  readonly isServed: boolean;
}

type Handout = { readonly to: Taker; readonly atMs: number; isComplete: boolean };

/** Which pieces a seed has given out lately, so that it can give the others first. It does no I/O. */
export class Handouts {
  readonly #all = new Recent<number, Handout>(HANDOUT_COUNT_MAX);

  /** Returns the reader that is expected to pass the piece on. If there is none, the given one takes that role. */
  assign(piece: number, to: Taker, nowMs: number): Taker {
    const former = this.#valid(piece);
    if (former && nowMs - former.atMs <= SPREAD_MS) return former.to;
    this.#all.set(piece, { to, atMs: nowMs, isComplete: false });
    return to;
  }

  /** Records that the reader has been sent the last block of the piece. */
  complete(piece: number, to: Taker): void {
    const handout = this.#all.get(piece);
    if (handout?.to === to) handout.isComplete = true;
  }

  /** A piece that has not been given out, or else the one that was given longest ago. */
  leastRecent(pieceCount: number, random: number): number {
    const start = Math.floor(random * pieceCount);
    let best = start;
    let bestMs = Infinity;
    for (let step = 0; step < pieceCount && bestMs > -Infinity; step++) {
      const piece = (start + step) % pieceCount;
      const atMs = this.#valid(piece)?.atMs ?? -Infinity;
      if (atMs < bestMs) {
        best = piece;
        bestMs = atMs;
      }
    }
    return best;
  }

  /** A reader that was choked before the end of a piece cannot pass it on. */
  #valid(piece: number): Handout | undefined {
    const handout = this.#all.get(piece);
    return handout?.isComplete || handout?.to.isServed ? handout : undefined;
  }
}
