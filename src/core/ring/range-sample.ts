import { distance, SPACE, type Id } from '../kernel/identifier.ts';
import { anyOf, type PeerId, type PeerRef } from '../kernel/machine.ts';
import type { RingSampleOk } from './ring-message.ts';

/** The range `(from, from + width]`, as reported by its owner or a peer before it. */
export type SeenRange = { readonly owner: PeerId; readonly from: Id; readonly width: number };

/**
 * Ranges of at least this share of the widest one's width are equally good: a difference of about a cell is
 * chance.
 */
const WIDEST_SHARE = 0.9;

/** After this many ranges taken, a new sample takes less time than to go through the rest of this one. */
const TAKEN_COUNT_MAX = 3;

/** The ranges that a joiner sees when it asks at a number of identifiers. */
export class RangeSample {
  /** Identifiers asked about, answered or not; counted by the caller. */
  askedCount = 0;
  #answerCount = 0;
  #takenCount = 0;
  #widestSeen = 0;
  readonly #ranges = new Map<PeerId, SeenRange>();
  /** Peers that have reported their own ranges; what they report of others' may be outdated. */
  readonly #ownWords = new Set<PeerId>();
  readonly #candidates = new Set<PeerId>();

  /** Adds the ranges of an answer. Those of owners that are no candidates only count for the estimate. */
  add({ src, from, successors }: RingSampleOk, isCandidate: (peer: PeerId) => boolean): void {
    this.#answerCount += 1;
    this.#ownWords.add(src.peer);
    this.#see(src, from, isCandidate);
    let before = src;
    for (const ref of successors) {
      if (!this.#ownWords.has(ref.peer)) this.#see(ref, before.position, isCandidate);
      before = ref;
    }
  }

  #see(owner: PeerRef, from: Id, isCandidate: (peer: PeerId) => boolean): void {
    const width = distance(from, owner.position) || SPACE;
    this.#ranges.set(owner.peer, { owner: owner.peer, from, width });
    if (isCandidate(owner.peer)) this.#candidates.add(owner.peer);
  }

  get answerCount(): number {
    return this.#answerCount;
  }

  /** Estimated number of peers, at least 1: the number of ranges seen, scaled up to the whole circle. */
  get peerCountEstimate(): number {
    const ranges = [...this.#ranges.values()];
    const widthSum = ranges.reduce((sum, { width }) => sum + width, 0);
    return Math.max(1, (ranges.length * SPACE) / Math.max(1, widthSum));
  }

  /** Whether one of the widest ranges is left, and not too many of them have been taken in vain. */
  get isStillGood(): boolean {
    return this.#takenCount < TAKEN_COUNT_MAX && this.#widest().length > 0;
  }

  /**
   * Takes out one of the widest ranges, chosen at random, so that peers that join at the same time spread over
   * all of them. Null when none is left.
   */
  takeWidest(random: () => number): SeenRange | null {
    const candidates = this.#widest();
    const range = anyOf(candidates, { random });
    if (!range) return null;
    this.#takenCount += 1;
    this.#candidates.delete(range.owner);
    return range;
  }

  /** The remaining ranges that are as good as the widest one that was ever a candidate. */
  #widest(): SeenRange[] {
    const left = [...this.#ranges.values()].filter(({ owner }) => this.#candidates.has(owner));
    this.#widestSeen = left.reduce((most, { width }) => Math.max(most, width), this.#widestSeen);
    return left.filter(({ width }) => width >= WIDEST_SHARE * this.#widestSeen);
  }
}
