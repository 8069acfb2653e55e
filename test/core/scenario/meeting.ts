import assert from 'node:assert/strict';
import { seniorOf, type View } from '../../../src/core/replication/views/view.ts';
import type { JoinOptions, Tabring } from '../../../src/index.ts';
import type { SimulatedJoinOptions } from '../../../src/simulation/index.ts';
import { World, type WorldOptions } from '../../support/world.ts';

export const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`);

/** People with names, each in a browser of their own. Owners are written as a sorted text, the senior in front. */
export class Meeting extends World {
  readonly #rings = new Map<string, Tabring>();

  of(name: string): Tabring {
    return this.#rings.get(name)!;
  }

  async arrive(
    names: string,
    options: Partial<JoinOptions> = {},
    device: SimulatedJoinOptions = {},
  ) {
    for (const browser of names) {
      const ring = await this.sim.join({ ...this.joinOptions, ...options }, { ...device, browser });
      this.#rings.set(browser, ring);
      await this.sim.sleep(200);
    }
  }

  async reload(name: string): Promise<void> {
    this.#rings.set(name, await this.sim.reload(this.of(name)));
  }

  /** The newest view of each slot. */
  get views(): View[] {
    const views: View[] = [];
    for (const { peer } of this.sim.livePeers) {
      for (const { slot, view } of peer?.keeper?.slots() ?? []) {
        if (view.epoch > (views[slot]?.epoch ?? 0)) views[slot] = view;
      }
    }
    return views;
  }

  get epochs(): number[] {
    return this.views.map(({ epoch }) => epoch);
  }

  /** The different sets of owners, such as `A:ABBC`. */
  get owners(): string {
    const nameOf = (id: string) => [...this.#rings].find(([, ring]) => ring.id === id)?.[0] ?? '?';
    const texts = this.views.map(
      view => `${nameOf(seniorOf(view))}:${view.owners.map(nameOf).sort().join('')}`,
    );
    return [...new Set(texts)].join(' ');
  }

  async expect(owners: string, withinMs = 20_000): Promise<void> {
    for (let ms = 0; ms < withinMs && this.owners !== owners; ms += 100) await this.sim.sleep(100);
    assert.equal(this.owners, owners);
  }

  async expectRest(forMs = 60_000): Promise<void> {
    const { epochs } = this;
    await this.sim.sleep(forMs);
    assert.deepEqual(this.epochs, epochs, 'cells have moved at rest');
  }

  /** Lets these people arrive, stores the keys, and waits until nothing moves. */
  async begin(names: string): Promise<void> {
    await this.arrive(names);
    await Promise.all(KEYS.map(key => this.of(names.at(-1)!).put(key, key)));
    await this.sim.sleep(20_000);
  }

  async expectData(name: string): Promise<void> {
    const ring = this.of(name);
    assert.deepEqual(await Promise.all(KEYS.map(key => ring.get(key))), KEYS);
    await Promise.all(KEYS.map(key => ring.put(key, key)));
  }

  placements(names: string): string {
    return [...new Set(names.split('').map(one => this.of(one).snapshot().placement))].join();
  }
}

export function meet(test: (meeting: Meeting) => Promise<void>, options: WorldOptions = {}) {
  const meeting = new Meeting({ slotCount: 8, ...options });
  return meeting.sim.drive(() => test(meeting), { withinMs: 3_600_000 });
}
