import type { Query } from '../../../../src/services/collections/index.ts';
import type { Meta } from '../../../../src/services/collections/local/offline/disk/records.ts';
import type { JoinOptions, Tabring } from '../../../../src/index.ts';
import type { SimulationOptions } from '../../../../src/simulation/index.ts';
import { World } from '../../../support/world.ts';
import { JOIN, SimulatedBrowser } from './simulated-browser.ts';

/** A few simulated browsers. */
export class Household extends World {
  static run(
    work: (household: Household) => Promise<void>,
    options: Partial<SimulationOptions> = {},
  ): Promise<void> {
    const household = new Household({ slotCount: 2, degree: 3, join: JOIN, ...options });
    return household.sim.drive(() => work(household));
  }

  /** The same with an always-on peer, which has a majority by itself. */
  static withHost(work: (household: Household, host: Tabring) => Promise<void>): Promise<void> {
    return Household.run(async household =>
      work(household, await household.join({ role: 'always-on' })),
    );
  }

  async open(name: string, options?: Partial<JoinOptions>): Promise<[SimulatedBrowser, Tabring]> {
    const browser = new SimulatedBrowser(this.sim, name);
    return [browser, await browser.open(undefined, options)];
  }

  override until(isDone: () => boolean): Promise<void> {
    return super.until(isDone, 120_000);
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
