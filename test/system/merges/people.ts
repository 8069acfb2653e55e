import type { JoinOptions, Tabring } from '../../../src/index.ts';
import { FORKING, World, type WorldOptions } from '../../support/world.ts';

export type Work<Page> = (page: Page) => Promise<unknown>;

/** People who come one at a time. Each visit is a new page, which may continue, or found another network. */
export class People extends World {
  readonly #rings = new Map<string, Tabring>();

  constructor(options: WorldOptions = {}) {
    super({ join: FORKING, ...options });
  }

  async come(who: string, options: Partial<JoinOptions> = {}): Promise<Tabring> {
    const known = this.#rings.get(who);
    const ring = await (known ? this.sim.reload(known) : this.join(options));
    this.#rings.set(who, ring);
    await this.sim.sleep(12_000);
    return ring;
  }

  async go(...people: string[]): Promise<void> {
    for (const who of people) {
      await this.sim.sleep(3_000);
      this.sim.close(this.#rings.get(who)!);
      await this.sim.sleep(12_000);
    }
  }

  /** All at once, so that none of them hands its replicas over. */
  async crash(...people: string[]): Promise<void> {
    await this.sim.sleep(3_000);
    for (const who of people) this.sim.crash(this.#rings.get(who)!);
    await this.sim.sleep(12_000);
  }

  async continueAlone(who: string, work: Work<Tabring>, forGood = false): Promise<void> {
    const ring = await this.come(who);
    await ring.continueWithout({ forGood });
    await work(ring);
    await this.go(who);
  }

  /** The person's network merges into that of `ring`. */
  async returnTo(ring: Tabring, who: string): Promise<void> {
    const other = await this.come(who);
    await this.until(() => other.lineage.id === ring.lineage.id, 60_000);
  }

  play(story: () => Promise<unknown>): Promise<unknown> {
    return this.sim.drive(story, { withinMs: 1e9 });
  }
}

export const idsIn = async (rows: { where(all: {}): { all(): Promise<readonly object[]> } }) =>
  (await rows.where({}).all()).map(row => Reflect.get(row, 'id') as unknown);
