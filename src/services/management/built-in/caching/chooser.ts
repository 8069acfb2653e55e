import { isBlind, Replay, type Prices, type Strategy, type TracedRead } from './replay.ts';

/** The trace is kept as the costs of blocks of at most this many reads. Trace lengths are multiples of it. */
export const BLOCK_READS = 16;

/** A block ends early once the chosen strategy has cost this many fetches more than the best one. */
const LOSS_FETCHES_MAX = 3;

/** The share of a trace length's past regret that remains after each block. */
const REGRET_DECAY = 0.9;

export interface ChooserSettings {
  /** The strategies to choose from; the first is used until there is a trace. Default: all. */
  readonly strategies: readonly Strategy[];
  /** The lengths of the traces to compare, in reads; multiples of 16. Default `[16, 64, 256, 1024]`. */
  readonly traceLengths: readonly number[];
  /** The share of the cost that another strategy must save. Default 0.2. */
  readonly gainMin: number;
}

/** One trace length with the strategy that it favours, and what its choices have cost above the best ones. */
type Adviser = { readonly blockCount: number; choice: number; regret: number };

/**
 * Chooses the strategy for one key. A short trace follows a change quickly but is misled by chance, and a long one is
 * the opposite. So each length makes its own choice, and the length whose recent choices were cheapest decides.
 */
export class Chooser {
  readonly #settings: ChooserSettings;
  readonly #replays: readonly Replay[];
  readonly #advisers: readonly Adviser[];
  /** The cost of each strategy in each finished block, newest first. */
  readonly #blocks: number[][] = [];
  #leader: Adviser;
  #open: number[];
  #openCount = 0;

  constructor(settings: ChooserSettings) {
    this.#settings = settings;
    this.#replays = settings.strategies.map(strategy => new Replay(strategy));
    this.#open = this.#replays.map(() => 0);
    this.#advisers = [...settings.traceLengths]
      .sort((a, b) => a - b)
      .map(length => ({ blockCount: Math.ceil(length / BLOCK_READS), choice: 0, regret: 0 }));
    this.#leader = leastRegret(this.#advisers);
  }

  get choice(): Strategy {
    return this.#settings.strategies[this.#leader.choice] ?? 'read';
  }

  /** The number of reads on which the choice is based at most. */
  get traceLength(): number {
    return this.#leader.blockCount * BLOCK_READS;
  }

  add(read: TracedRead, prices: Prices): void {
    this.#open = this.#replays.map((replay, i) => (this.#open[i] ?? 0) + replay.next(read, prices));
    const loss = (this.#open[this.#leader.choice] ?? 0) - Math.min(...this.#open);
    const isFull = ++this.#openCount === BLOCK_READS;
    if (isFull || loss > LOSS_FETCHES_MAX * prices.fetch) this.#endBlock(prices);
  }

  #endBlock(prices: Prices): void {
    const block = this.#open;
    this.#open = block.map(() => 0);
    this.#openCount = 0;
    this.#blocks.unshift(block);
    this.#blocks.splice(this.#advisers.at(-1)?.blockCount ?? 0);
    for (const adviser of this.#advisers) {
      const regret = (block[adviser.choice] ?? 0) - Math.min(...block);
      adviser.regret = REGRET_DECAY * adviser.regret + regret;
      const costs = this.#costs(adviser.blockCount, prices);
      const least = Math.min(...costs);
      const isWorthIt = least < (1 - this.#settings.gainMin) * (costs[adviser.choice] ?? 0);
      if (isWorthIt) adviser.choice = costs.indexOf(least);
    }
    // A switch costs about a fetch. Without this margin, two equally good lengths would take turns.
    const rival = leastRegret(this.#advisers);
    const isCheaper = rival.regret + prices.fetch < this.#leader.regret;
    if (isCheaper || rival.choice === this.#leader.choice) this.#leader = rival;
  }

  /** A kept copy hides writes until the next fetch, so keeping must save a fetch more than the other strategies. */
  #costs(blockCount: number, prices: Prices): number[] {
    const blocks = this.#blocks.slice(0, blockCount);
    return this.#replays.map(({ strategy }, i) =>
      blocks.reduce((sum, block) => sum + (block[i] ?? 0), isBlind(strategy) ? prices.fetch : 0),
    );
  }
}

/** Of advisers with equal regret, returns the first, which has the shortest trace. */
function leastRegret(advisers: readonly Adviser[]): Adviser {
  return advisers.reduce((best, one) => (one.regret < best.regret ? one : best));
}
