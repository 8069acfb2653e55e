// People who visit a home with a vault on different days.
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import type { Home } from './home.ts';

export type Work = (ring: Tabring) => Promise<unknown>;

export const rowsOf = (ring: Tabring) => collection(ring, 'rows');

/** One browser. It continues for good if the vault is unusable, as the guide says. */
export class Person {
  /** How often it had to. */
  mendCount = 0;
  readonly #home: Home;
  #ring: Tabring | undefined;

  constructor(home: Home) {
    this.#home = home;
  }

  async come(): Promise<Tabring> {
    const ring = (this.#ring = await this.#home.open({}, this.#ring));
    await this.#home.sim.sleep(5_000);
    if (ring.snapshot().vault?.status !== 'unusable') return ring;
    this.mendCount += 1;
    await ring.continueWithout({ forGood: true });
    return ring;
  }

  async visit(work?: Work): Promise<void> {
    const ring = await this.come();
    await work?.(ring);
    await this.#home.sim.sleep(3_000);
    await this.#home.night(ring);
  }
}

/** What a new device finds: the rows, the values of these keys, and each conflict as its key and its losing value. */
export async function outcome(home: Home, ...keys: string[]) {
  const ring = await home.open();
  await rowsOf(ring).ready();
  const found = {
    rows: await rowsOf(ring).where({}).all(),
    values: await Promise.all(keys.map(key => ring.get(key))),
    listed: Object.fromEntries((await ring.conflicts()).map(({ key, other }) => [key, other])),
  };
  await home.night(ring);
  return found;
}

/** Overwrites a large value until the log has dropped all that it has now. */
export const compacting =
  (home: Pick<Home, 'sim'>): Work =>
  async ring => {
    const { log } = home.sim.vault;
    for (const { last } = log; log.first <= last; await home.sim.sleep(2_000)) {
      await ring.put('ballast', new Uint8Array(150_000));
    }
  };
