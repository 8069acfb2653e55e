import type { Query } from '../../../../src/services/collections/index.ts';
import type { Meta } from '../../../../src/services/collections/offline/records.ts';
import type { JoinOptions, Tabring } from '../../../../src/index.ts';
import { Simulation, type SimulationOptions } from '../../../../src/simulation/index.ts';
import { JOIN, SimulatedBrowser } from './simulated-browser.ts';

const WAIT_MS = 120_000;

/** A few simulated browsers. */
export class Household {
  readonly sim: Simulation;

  private constructor(options: Partial<SimulationOptions>) {
    this.sim = new Simulation({ seed: 1, slotCount: 2, degree: 3, hasCodec: false, ...options });
  }

  static run(
    work: (household: Household) => Promise<void>,
    options: Partial<SimulationOptions> = {},
  ): Promise<void> {
    const household = new Household(options);
    return household.sim.drive(() => work(household));
  }

  /** The same with an always-on peer, which has a majority by itself. */
  static withHost(work: (household: Household, host: Tabring) => Promise<void>): Promise<void> {
    return Household.run(async household =>
      work(household, await household.sim.join({ ...JOIN, role: 'always-on' })),
    );
  }

  async open(name: string, options?: Partial<JoinOptions>): Promise<[SimulatedBrowser, Tabring]> {
    const browser = new SimulatedBrowser(this.sim, name);
    return [browser, await browser.open(undefined, options)];
  }

  /** Each of these tabs reaches no other. */
  cut(...rings: readonly Tabring[]): void {
    this.sim.partition(rings.map(ring => [this.sim.tabOf(ring).id]));
  }

  async until(isDone: () => boolean): Promise<void> {
    for (const endMs = this.sim.nowMs + WAIT_MS; !isDone(); await this.sim.sleep(100)) {
      if (this.sim.nowMs > endMs) throw new Error(`never true: ${String(isDone)}`);
    }
  }

  /** Resolves when a tab of the browser is about to send a commit. From then on its disk takes no result. */
  untilSending(browser: SimulatedBrowser): Promise<void> {
    return new Promise(resolve => {
      browser.onWrite = records => {
        const { tried, settled } = records.get('meta') as Meta;
        if (tried <= settled) return;
        browser.onWrite = () => {};
        browser.isFull = true;
        resolve();
      };
    });
  }
}

/** Every drawing of a query with pending writes. */
export function drawings<Row>(query: Query<Row>): (readonly Row[])[] {
  const all: (readonly Row[])[] = [];
  query.observe(rows => all.push(rows), { optimistic: true });
  return all;
}
