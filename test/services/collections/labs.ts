import type { PartitionStore } from '../../../src/services/collections/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { MemoryStore } from './memory-store.ts';
import { clock } from './tasks.ts';

const JOIN = { network: 'lab', role: 'member' } as const;

type Test = (title: string, body: () => Promise<void>) => unknown;

/** Where a test runs. Each test has data of its own, which its tabs share. */
export interface Lab {
  /** The share of their rows that large tests use here. */
  readonly scale: number;
  openTab(): Promise<PartitionStore>;
}

/** Runs a test in virtual time: `until` and each new `MemoryStore` use the clock and randomness of a simulated tab. */
export async function inVirtualTime(body: (sim: Simulation) => Promise<void>): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 2, hasCodec: false });
  const real = clock.environment;
  clock.environment = (await sim.join(JOIN)).environment;
  await sim.drive(() => body(sim)).finally(() => (clock.environment = real));
}

/** Defines the same tests on a store in memory, and on a simulated ring. */
export function describeInLabs(title: string, define: (it: Test, lab: Lab) => void): void {
  for (const isRing of [false, true]) {
    let openTab: Lab['openTab'];
    const test: Test = (name, body) =>
      it(name, () =>
        inVirtualTime(sim => {
          const store = new MemoryStore();
          openTab = async () => (isRing ? sim.join(JOIN) : store.newTab());
          return body();
        }),
      );
    describe(`${title} ${isRing ? 'on a ring' : 'in memory'}`, () =>
      define(test, { scale: isRing ? 0.1 : 1, openTab: () => openTab() }));
  }
}
