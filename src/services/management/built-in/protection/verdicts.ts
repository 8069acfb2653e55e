/** A peer may exceed its budget by this many seconds' worth before it is slowed. */
export const BURST_SECONDS = 3;

/** A slowed peer is cut off if it still offers this multiple of its budget. Callers that await replies never do. */
const DEFIANT_LOAD = 2;

/** The time of a cut-off doubles with each recent one, up to this many times. */
const DOUBLINGS_MAX = 6;

/** What this tab has seen of one peer. Loads are multiples of the budget. */
export interface Conduct {
  readonly peer: string;
  readonly isNewcomer: boolean;
  /** The rate of its messages or bytes, including dropped ones, whichever is higher. */
  readonly load: number;
  /** Its traffic above the budget that has not been made up for, in seconds' worth. */
  readonly excess: number;
  readonly malformedFrames: number;
  /** The share of the budget to which it is limited: 0 if it is cut off, and null if it has no limit. */
  readonly share: number | null;
  /** Its recent cut-offs. */
  readonly cutOffs: number;
}

export type Verdict = {
  readonly peer: string;
  /** The share of the budget that the peer gets. */
  readonly share: number;
  readonly forMs: number;
  readonly reason: string;
};

export interface VerdictLimits {
  readonly malformedFramesMax: number;
  readonly cutOffMs: number;
}

/** The limits that must be set or lowered, the strictest first. */
export function verdicts(all: readonly Conduct[], limits: VerdictLimits): Verdict[] {
  const crowdShare = fairShare(all.filter(({ isNewcomer, share }) => isNewcomer && share !== 0));
  return all
    .flatMap(conduct => (conduct.share === 0 ? [] : (verdictOf(conduct, crowdShare, limits) ?? [])))
    .sort((a, b) => a.share - b.share);
}

function verdictOf(conduct: Conduct, crowdShare: number, limits: VerdictLimits): Verdict | null {
  const { peer, load, share } = conduct;
  const cutOff = (reason: string): Verdict => {
    const doublings = Math.min(DOUBLINGS_MAX, Math.round(conduct.cutOffs));
    return { peer, share: 0, forMs: limits.cutOffMs * 2 ** doublings, reason };
  };
  const slow = (to: number, reason: string): Verdict => ({
    peer,
    share: to,
    forMs: limits.cutOffMs,
    reason,
  });
  const sends = `sends ${load.toFixed(1)} times its budget`;
  const isOver = conduct.excess > BURST_SECONDS && load > 1;
  if (conduct.malformedFrames > limits.malformedFramesMax) return cutOff('sends malformed frames');
  if (isOver && share !== null && load > DEFIANT_LOAD) return cutOff(`still ${sends}`);
  // A share is lowered only by a quarter or more, so that noise causes no actions.
  if (conduct.isNewcomer && load > crowdShare && crowdShare < 0.75 * (share ?? 1)) {
    return slow(crowdShare, 'is one of several newcomers that together exceed one budget');
  }
  return isOver && share === null ? slow(1, sends) : null;
}

/** The max-min fair share of one budget; Infinity if it is enough for all. */
function fairShare(crowd: readonly Conduct[]): number {
  const loads = crowd.map(({ load }) => load).sort((a, b) => a - b);
  let left = 1;
  for (const [i, load] of loads.entries()) {
    if (load > left / (loads.length - i)) return left / (loads.length - i);
    left -= load;
  }
  return Infinity;
}
