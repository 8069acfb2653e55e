import type { Random, Simulation } from '../../src/simulation/index.ts';

const CRASH_SHARE = 1 / 3;
const PHONE_SHARE = 0.3;

/** The network of a crowd: each pair of browsers has its own round trip of 40 to 120 ms. */
export const CROWD_NETWORK = {
  latency: { type: 'uniform', minMs: 20, maxMs: 60 },
  isPerPair: true,
} as const;

export type Departure = 'crash' | 'close';

export type VisitOptions<Tab> = {
  /** The mean number of browsers online. */
  readonly size: number;
  /** The mean length of a visit. */
  readonly visitMs: number;
  /** Opens the page in a new browser. */
  readonly arrive: (device: { readonly isPhone: boolean }) => Tab;
  readonly depart: (tab: Tab, how: Departure) => void;
};

/**
 * The visits of a crowd. People arrive independently of each other, stay for an exponentially distributed time, and
 * never return. A third of the visits end in a crash. Nothing waits for a repair, so the crowd can lose a majority.
 *
 * At least half of `size` are online, because an empty page would lose its data whatever the library does.
 */
export class Visits<Tab> {
  readonly #sim: Simulation;
  readonly #options: VisitOptions<Tab>;
  /** Only the visits draw from it, so a seed has the same visits with every degree and every version of the library. */
  readonly #random: Random;
  #onlineCount = 0;
  #isOver = false;

  constructor(sim: Simulation, options: VisitOptions<Tab>) {
    this.#sim = sim;
    this.#options = options;
    this.#random = sim.random.fork();
  }

  /** Begins the turnover. The visits of the people who are present count from now. */
  start(present: Iterable<Tab>): void {
    for (const tab of present) this.#planDeparture(tab);
    this.#planArrival();
  }

  /** Ends the turnover. The people who are online stay. */
  stop(): void {
    this.#isOver = true;
  }

  #planArrival(): void {
    const { size, visitMs } = this.#options;
    this.#sim.after(this.#random.exponential(visitMs / size), () => {
      if (this.#isOver) return;
      this.#arrive();
      this.#planArrival();
    });
  }

  #arrive(): void {
    const isPhone = this.#random.next() < PHONE_SHARE;
    this.#planDeparture(this.#options.arrive({ isPhone }));
  }

  #planDeparture(tab: Tab): void {
    const { size, visitMs, depart } = this.#options;
    const how = this.#random.next() < CRASH_SHARE ? 'crash' : 'close';
    this.#onlineCount += 1;

    this.#sim.after(this.#random.exponential(visitMs), () => {
      if (this.#isOver) return;
      this.#onlineCount -= 1;
      depart(tab, how);
      if (this.#onlineCount < size / 2) this.#arrive();
    });
  }
}
