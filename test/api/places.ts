import type { PeerId, Tabring } from '../../src/index.ts';
import type { Simulation } from '../../src/simulation/index.ts';
import { Network } from '../../src/simulation/world/network.ts';
import { untilCurrent } from '../core/replication/standby/meeting.ts';
import { JOIN, NETWORK, untilWhole, World, type WorldOptions } from '../support/world.ts';

export const TRIP_MS = 50;

export const PLACES = ['owner', 'sibling of an owner', 'standby', 'sibling of a standby'] as const;

export type Place = (typeof PLACES)[number];

export type Scene = {
  readonly sim: Simulation;
  /** The tab in the place under test. */
  readonly ring: Tabring;
  /** An owner in another browser. */
  readonly other: Tabring;
  /** Waits until the browser of `ring` has all commits. */
  readonly settle: () => Promise<void>;
  /** The number of round trips that the call takes. */
  readonly tripsOf: (call: () => Promise<unknown>) => Promise<number>;
};

/** Runs a test among seven browsers: six owners, and one with a standby copy. */
export function inPlace(
  place: Place,
  test: (scene: Scene) => Promise<void>,
  options: WorldOptions = {},
): Promise<void> {
  const world = new World({ network: NETWORK, ...options });
  const { sim } = world;
  const run = async (): Promise<void> => {
    const rings: Tabring[] = [];
    while (rings.length < 7) {
      rings.push(await sim.join(JOIN, { browser: `browser ${rings.length}` }));
      await sim.sleep(300);
    }
    await rings[0]!.put('begun', true); // A network's first write takes a further trip, for its mark.
    const number = place.endsWith('owner') ? 2 : 6;
    const holder = rings[number]!;
    const isSibling = place.startsWith('sibling');
    const ring = isSibling ? await sim.join(JOIN, { browser: `browser ${number}` }) : holder;
    await untilWhole(sim);
    const settle = () => (number === 6 ? untilCurrent(world, holder) : sim.sleep(500));
    const tripsOf = async (call: () => Promise<unknown>): Promise<number> => {
      const startMs = sim.nowMs;
      await call();
      return Math.round((sim.nowMs - startMs) / TRIP_MS);
    };
    await settle();
    // A new sibling has yet to look up the owners of the slots.
    await Promise.all(Array.from({ length: 32 }, (_, i) => ring.get(`warm ${i}`)));
    await test({ sim, ring, other: rings[0]!, settle, tripsOf });
  };
  // The simulator's network does not know that the tabs of one browser are close to each other.
  const browserOf = (id: PeerId): string => sim.hosts.get(id)?.profile?.browser ?? id;
  return withDelays(
    (from, to, usualMs) => (browserOf(from) === browserOf(to) ? 0.1 : usualMs),
    () => sim.drive(run, { withinMs: 3_600_000 }),
  );
}

/** Changes the delays of single links while the test runs. */
export async function withDelays(
  delayOf: (from: PeerId, to: PeerId, usualMs: number) => number,
  test: () => Promise<void>,
): Promise<void> {
  const { delayMs } = Object.getOwnPropertyDescriptors(Network.prototype);
  Network.prototype.delayMs = function (from, to) {
    return delayOf(from.id, to.id, delayMs.value!.call(this, from, to));
  };
  try {
    await test();
  } finally {
    Object.defineProperty(Network.prototype, 'delayMs', delayMs);
  }
}
