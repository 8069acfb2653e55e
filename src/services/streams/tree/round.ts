import type { Address, Offer } from './messages.ts';

/** A round gives up after this many nodes, and asks the source again. */
const ROUND_PROBES_MAX = 12;

/** The candidates of one round of a search. */
export class Round {
  source: 'unasked' | 'asked' | 'answered';
  /** Whether the tree has answered, so that a failure means a lack of places. */
  hasReached = false;
  /** Whether the round has passed over deep offers. */
  isChoosy = false;
  retryMs = 1_000;
  /** When the next round starts; null while this one runs. */
  retryAtMs: number | null = null;
  /** When the source's offers are too old to be worth more probes. */
  staleAtMs = Infinity;
  readonly tried = new Set<Address>();
  #candidates: readonly Address[];

  constructor(hints: readonly Address[], isComplete: boolean) {
    this.source = isComplete ? 'answered' : 'unasked';
    this.#candidates = hints;
  }

  add(offers: readonly Offer[]): void {
    // The newest offers are the likeliest to be still open.
    this.#candidates = [...offers.map(({ address }) => address), ...this.#candidates];
  }

  /** The next node that this round has not tried. */
  next(): Address | null {
    if (this.tried.size >= ROUND_PROBES_MAX) return null;
    const address = this.#candidates.find(other => !this.tried.has(other));
    if (address !== undefined) this.tried.add(address);
    return address ?? null;
  }
}
