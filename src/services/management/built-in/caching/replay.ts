/** How a key is cached. Every strategy reads again when its copy is older than the caller allows. */
export const STRATEGIES = ['read', 'keep-1s', 'keep-10s', 'keep-60s', 'observe'] as const;

export type Strategy = (typeof STRATEGIES)[number];

/** The age up to which each strategy uses its copy. */
const KEEP_MS: Readonly<Record<Strategy, number>> = {
  read: 0,
  'keep-1s': 1_000,
  'keep-10s': 10_000,
  'keep-60s': 60_000,
  observe: Infinity,
};

export interface Read {
  readonly atMs: number;
  readonly staleMsMax: number;
}

export interface TracedRead extends Read {
  /** The key's version counter at that time. It has a fraction if it lies between two known versions. */
  readonly counter: number;
}

/** The weighted costs of single events. */
export interface Prices {
  /** A read from the replicas: its delay and its bytes. */
  readonly fetch: number;
  /** The report of one change to an observer. */
  readonly push: number;
  /** One second of observing. */
  readonly observingSecond: number;
  /** A read that returns an outdated value. */
  readonly stale: number;
}

/** Whether the strategy answers from a copy without learning of writes. */
export function isBlind(strategy: Strategy): boolean {
  return strategy !== 'read' && strategy !== 'observe';
}

/** Whether a copy that was current at `copyMs` may answer the read. */
export function isFresh(strategy: Strategy, copyMs: number, read: Read): boolean {
  return read.atMs - copyMs < Math.min(KEEP_MS[strategy], read.staleMsMax);
}

/**
 * Replays a key's trace under one strategy, to tell what it would have cost. (Pierre, van Steen and Tanenbaum,
 * "Dynamically selecting optimal distribution strategies for Web documents", 2002.)
 */
export class Replay {
  readonly strategy: Strategy;
  #fetched: TracedRead | null = null;
  #previous: TracedRead | null = null;

  constructor(strategy: Strategy) {
    this.strategy = strategy;
  }

  /** The cost of the next read, and of the time since the previous one. */
  next(read: TracedRead, prices: Prices): number {
    const fetched = this.#fetched;
    const previous = this.#previous ?? read;
    this.#previous = read;
    const isHit = fetched !== null && isFresh(this.strategy, fetched.atMs, read);
    if (!isHit) this.#fetched = read;
    const fetchCost = isHit ? 0 : prices.fetch;
    if (this.strategy === 'observe') {
      const pushCost = Math.max(0, read.counter - previous.counter) * prices.push;
      return fetchCost + pushCost + ((read.atMs - previous.atMs) / 1_000) * prices.observingSecond;
    }
    // A fraction of a write is the probability that the write came before the read.
    const staleShare = isHit ? Math.min(1, Math.max(0, read.counter - fetched.counter)) : 0;
    return fetchCost + staleShare * prices.stale;
  }
}
