import type { Traits } from '../../core/ring/traits.ts';

/** Clocks that differ by at most this agree. */
export const AGREE_MS = 60_000;

/** Ages are measured over the network. Closer ones count as equal, so that all tabs rank them alike. */
const SAME_AGE_MS = 1_000;

const RANKS = { 'always-on': 3, member: 2, probation: 1, guest: 0 } as const;

/** The clock of one browser. */
export interface Vote {
  readonly browser: string;
  readonly role: Traits['role'];
  /** How far it is ahead of this tab's wall clock. */
  readonly offsetMs: number;
  /** When the browser first joined the network, on this tab's monotonic clock. */
  readonly joinedMs: number;
}

/** Higher for the role that wins a tie. */
export function rankOf({ role }: Pick<Vote, 'role'>): number {
  return RANKS[role];
}

/**
 * The median offset; 0 without votes. Of two middle votes, the one on the side of the senior voter wins. Their mean
 * would be wrong whenever one of them is.
 */
export function medianOf(votes: readonly Vote[]): number {
  if (votes.length === 0) return 0;
  const senior = [...votes]
    .sort((a, b) => (a.browser < b.browser ? -1 : 1))
    .reduce((best, vote) => (isSenior(vote, best) ? vote : best));
  const sorted = [...votes].sort((a, b) => a.offsetMs - b.offsetMs);
  const middle = (sorted.length - 1) / 2;
  const index = sorted.indexOf(senior) < middle ? Math.floor(middle) : Math.ceil(middle);
  return sorted[index]?.offsetMs ?? 0;
}

/** The number of votes that agree with this offset. */
export function countAgreeing(votes: readonly Vote[], offsetMs: number): number {
  return votes.filter(vote => Math.abs(vote.offsetMs - offsetMs) <= AGREE_MS).length;
}

function isSenior(vote: Vote, other: Vote): boolean {
  if (rankOf(vote) !== rankOf(other)) return rankOf(vote) > rankOf(other);
  return vote.joinedMs < other.joinedMs - SAME_AGE_MS;
}
