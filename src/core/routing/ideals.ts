import { SPACE, toId, type Id } from '../kernel/identifier.ts';

/** The arities that a search may have: 2 is Chord's. */
export const ARITY_MIN = 2;
export const ARITY_MAX = 16;

/** The widths of the levels, ⌊SPACE/k^i⌋ for i = 1, 2, …, down to 1: exact, as both are below 2^53. */
export function levelWidths(arity: number): readonly number[] {
  const widths: number[] = [];
  for (let power = arity; power <= SPACE; power *= arity) widths.push(Math.floor(SPACE / power));
  return widths;
}

/**
 * The ideal identifiers of a peer: at distance j·⌊SPACE/k^i⌋, 0 < j < k, farthest first, for as long as they
 * lie beyond `reach`, the distance to its successor, which needs no finger. (Alima, El-Ansary, Brand and
 * Haridi, DKS, 2003.)
 */
export function idealsOf(self: Id, reach: number, arity: number): Id[] {
  const ideals: Id[] = [];
  for (const width of levelWidths(arity)) {
    for (let j = arity - 1; j > 0; j--) {
      if (j * width <= reach) return ideals;
      ideals.push(toId(self + j * width));
    }
  }
  return ideals;
}

/**
 * The beginning of the k-ary interval that a key at `keyDistance` lies in, as a distance from this peer: the
 * last multiple of a level's width before the key. Peers from there to the key are all at least as good as the
 * finger: each leaves less than that width to go. So a search that takes any of them at each step takes at most
 * log_k SPACE steps, and of these no more than about log_k N above the distance to the successor.
 */
export function intervalStart(keyDistance: number, widths: readonly number[]): number {
  const lastBefore = keyDistance - 1;
  for (const width of widths) {
    if (width <= lastBefore) return Math.floor(lastBefore / width) * width;
  }
  return 0;
}
