import { Replay, type Prices, type Strategy, type TracedRead } from './replay.ts';

/** The trace is kept as the costs of blocks of this many reads. Trace lengths are multiples of it. */
export const BLOCK_READS = 16;

/** The share of a trace length's past regret that remains after each block. */
const REGRET_DECAY = 0.9;

export interface ChooserSettings {
  /** The strategies to choose from; the first is used until there is a trace. */
  readonly strategies: readonly Strategy[];
  readonly traceLengths: readonly number[];
  /** The share of the cost that another strategy must save. */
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
  #open: number[];
  #openCount = 0;

  constructor(settings: ChooserSettings) {
    this.#settings = settings;
    this.#replays = settings.strategies.map(strategy => new Replay(strategy));
    this.#open = this.#replays.map(() => 0);
    this.#advisers = [...settings.traceLengths]
      .sort((a, b) => a - b)
      .map(length => ({ blockCount: Math.ceil(length / BLOCK_READS), choice: 0, regret: 0 }));
  }

  get choice(): Strategy {
    return this.#settings.strategies[this.#leader.choice] ?? 'read';
  }

  /** The number of reads on which the choice is based at most. */
  get traceLength(): number {
    return this.#leader.blockCount * BLOCK_READS;
  }

  /** The adviser with the least regret; of equals, the one with the shortest trace. */
  get #leader(): Adviser {
    return this.#advisers.reduce((best, one) => (one.regret < best.regret ? one : best));
  }

  add(read: TracedRead, prices: Prices): void {
    this.#open = this.#replays.map((replay, i) => (this.#open[i] ?? 0) + replay.next(read, prices));
    if (++this.#openCount < BLOCK_READS) return;
    const block = this.#open;
    this.#open = block.map(() => 0);
    this.#openCount = 0;
    this.#blocks.unshift(block);
    this.#blocks.splice(this.#advisers.at(-1)?.blockCount ?? 0);
    for (const adviser of this.#advisers) {
      const regret = (block[adviser.choice] ?? 0) - Math.min(...block);
      adviser.regret = REGRET_DECAY * adviser.regret + regret;
      const costs = this.#costs(adviser.blockCount);
      const least = Math.min(...costs);
      const isWorthIt = least < (1 - this.#settings.gainMin) * (costs[adviser.choice] ?? 0);
      if (isWorthIt) adviser.choice = costs.indexOf(least);
    }
  }

  #costs(blockCount: number): number[] {
    const blocks = this.#blocks.slice(0, blockCount);
    return this.#replays.map((_, i) => blocks.reduce((sum, block) => sum + (block[i] ?? 0), 0));
  }
}
