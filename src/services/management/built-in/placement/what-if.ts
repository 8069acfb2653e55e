/** The calls of one period, by calling tab. */
export type Period = Readonly<Record<string, number>>;

/** A takeover reads the object and commits it, which costs about this many round trips more than a call. */
export const TAKEOVER_ROUND_TRIPS = 3;

/** Calls that interleave make a mobile object much slower, so it must be this much cheaper than any fixed host. */
const MOBILE_MARGIN = 2;

/** A tab that hosts or calls the object. */
export interface Site {
  readonly peer: string;
  readonly mayHost: boolean;
  readonly lagMs: number;
  /** To the other sites. */
  readonly roundTripsMs: Readonly<Record<string, number>>;
}

export type Choice = { readonly type: 'move'; readonly peer: string } | { readonly type: 'mobile' };

/** Costs are the milliseconds that the traced calls would have spent on the way to the host and waiting there. */
export interface WhatIf {
  readonly choice: Choice;
  readonly stayMs: number;
  readonly thenMs: number;
}

/** The calls of each caller in the whole trace, the most frequent first. */
export function callers(trace: readonly Period[]): [peer: string, calls: number][] {
  const totals = new Map<string, number>();
  for (const [peer, calls] of trace.flatMap(period => Object.entries(period))) {
    totals.set(peer, (totals.get(peer) ?? 0) + calls);
  }
  return [...totals].sort((a, b) => b[1] - a[1]);
}

/** Replays the trace with each site as the host, and with a mobile object. Null if staying is cheapest. */
export function whatIf(
  trace: readonly Period[],
  host: Site,
  others: readonly Site[],
): WhatIf | null {
  const totals = callers(trace);
  const farthestMs = Math.max(0, ...Object.values(host.roundTripsMs));
  const costAt = (site: Site): number =>
    totals.reduce((sum, [peer, calls]) => {
      // A caller that was not measured is assumed to be near the present host.
      const fallbackMs =
        site === host
          ? 0
          : (host.roundTripsMs[peer] ?? 0) + (host.roundTripsMs[site.peer] ?? farthestMs);
      const wayMs = peer === site.peer ? 0 : (site.roundTripsMs[peer] ?? fallbackMs);
      return sum + calls * (wayMs + site.lagMs);
    }, 0);
  const stayMs = costAt(host);
  let best: WhatIf | null = null;
  for (const site of others.filter(({ mayHost }) => mayHost)) {
    const thenMs = costAt(site);
    if (thenMs < (best?.thenMs ?? stayMs)) {
      best = { choice: { type: 'move', peer: site.peer }, stayMs, thenMs };
    }
  }
  const sites = totals.map(([peer]) => [host, ...others].find(site => site.peer === peer));
  if (!sites.every(site => site?.mayHost)) return best;
  const lagMs = totals.reduce((sum, [, calls], i) => sum + calls * (sites[i]?.lagMs ?? 0), 0);
  const mobileMs = lagMs + takeovers(trace) * TAKEOVER_ROUND_TRIPS * farthestMs;
  const isMobile = takeovers(trace) > 1 && MOBILE_MARGIN * mobileMs < (best?.thenMs ?? stayMs);
  return isMobile ? { choice: { type: 'mobile' }, stayMs, thenMs: mobileMs } : best;
}

/** The changes of caller in the trace. Calls within a period are assumed to alternate, unless it lies between two turns. */
function takeovers(trace: readonly Period[]): number {
  const periods = trace.map(period => callers([period])).filter(period => period.length > 0);
  const isTurn = (i: number): boolean => (periods[i]?.length ?? 1) === 1;
  return periods.reduce((count, [first, ...others], i) => {
    if (isTurn(i)) {
      return count + (i > 0 && isTurn(i - 1) && periods[i - 1]?.[0]?.[0] !== first?.[0] ? 1 : 0);
    }
    if (isTurn(i - 1) && isTurn(i + 1)) return count + others.length;
    const otherCalls = others.reduce((sum, [, calls]) => sum + calls, 0);
    return count + Math.min((first?.[1] ?? 0) + otherCalls, 2 * otherCalls + 1);
  }, 0);
}
