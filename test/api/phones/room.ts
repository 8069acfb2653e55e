import type { JoinOptions, Tabring } from '../../../src/index.ts';
import { NETWORK, World, type Rings, type WorldOptions } from '../../support/world.ts';

export const VAULT = { vault: true, secret: 'the secret of this room' } as const;

/** Simulated phones with the default role, on a Wi-Fi that isolates its clients. */
export class Room extends World {
  #count = 0;

  constructor({ hasVault = false, ...options }: WorldOptions & { hasVault?: boolean } = {}) {
    super({ network: NETWORK, join: { network: 'room', ...(hasVault && VAULT) }, ...options });
  }

  override join(
    options: Partial<JoinOptions> = {},
    browser = `phone ${++this.#count}`,
  ): Promise<Tabring> {
    this.sim.blockWebRtc(browser);
    return this.sim.join({ ...this.joinOptions, ...options }, { browser, isPhone: true });
  }

  /** Runs a story with this many phones, once the cells have spread. The key `board` is `'e4'`. */
  play<T>(count: number, story: (rings: Rings) => Promise<T>): Promise<T> {
    return this.sim.drive(async () => {
      const rings = await this.joinAll(count);
      await rings[0].put('board', 'e4');
      await this.sim.sleep(6_000);
      return story(rings);
    });
  }

  cellCountOf(ring: Tabring): number {
    return this.sim.tabOf(ring).peer?.keeper?.cellsIn('active').length ?? 0;
  }

  /** Resolves to the virtual time that the call has taken. */
  async time(call: Promise<unknown>): Promise<number> {
    const startMs = this.sim.nowMs;
    await call;
    return this.sim.nowMs - startMs;
  }
}
