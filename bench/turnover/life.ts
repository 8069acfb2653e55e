import { Placement } from '../../src/core/replication/views/placement.ts';
import { Simulation, type SimulatedPeer } from '../../src/simulation/index.ts';
import { RepairMeter } from './repair-meter.ts';
import { CROWD_NETWORK, Visits, type Departure } from './visits.ts';

const VISIT_MS = 240_000;

/** The first people arrive within this time. */
const ARRIVAL_MS = 20_000;
/** Then their probation ends, and the cells reach their places. */
const SETTLE_MS = 90_000;

/** The time between two reads of all slots, which is also their timeout. */
const PROBE_MS = 10_000;
/** A slot is blocked for good after this many failed reads in a row. Nobody returns, and any repair is faster. */
const BLOCKED_PROBE_COUNT = 6;

export type LifeOptions = {
  readonly seed: number;
  /** The mean number of browsers online. */
  readonly size: number;
  readonly degree: number;
  readonly slotCount: number;
  /** The run ends after this much turnover, unless a block ends it before. */
  readonly forMs: number;
};

export type Life = {
  /** The time of turnover until the block, or until the end. */
  readonly livedMs: number;
  readonly isBlocked: boolean;
  /** The times until the replicas were on separate browsers again. */
  readonly repairsMs: Readonly<Record<Departure, readonly number[]>>;
};

/** Runs one crowd of bare peers with the default options, until a slot is blocked for good or the time is up. */
export function runLife({ seed, size, degree, slotCount, forMs }: LifeOptions): Life {
  const sim = new Simulation({
    seed,
    degree,
    slotCount,
    network: CROWD_NETWORK,
    hasCodec: false,
    hasOneNetwork: true,
  });
  const meter = new RepairMeter(sim);
  const arrive = ({ isPhone }: { isPhone: boolean }): SimulatedPeer =>
    sim.addPeer({ role: 'auto', placement: 'auto', isPhone });
  const depart = (tab: SimulatedPeer, how: Departure): void => {
    meter.onDeparture(tab, how);
    sim[how](tab);
  };
  const visits = new Visits(sim, { size, visitMs: VISIT_MS, arrive, depart });

  for (let i = 0; i < size; i++) {
    arrive({ isPhone: i % 3 === 2 });
    sim.run(ARRIVAL_MS / size);
  }
  sim.run(SETTLE_MS);

  visits.start(sim.livePeers);
  return { ...runUntilBlocked(sim, forMs), repairsMs: meter.timesMs };
}

/** Lets a random browser read a key of each slot every `PROBE_MS`. */
function runUntilBlocked(sim: Simulation, forMs: number): Omit<Life, 'repairsMs'> {
  const beganMs = sim.nowMs;
  const random = sim.random.fork();
  const servedMs = new Map(keyOfEachSlot(sim).map(key => [key, beganMs]));

  // A slot that fails at the end is watched until it has either answered or counts as blocked.
  let allServedMs = beganMs;
  while (allServedMs < beganMs + forMs) {
    if (sim.nowMs - allServedMs > BLOCKED_PROBE_COUNT * PROBE_MS) {
      return { livedMs: allServedMs - beganMs, isBlocked: true };
    }

    const reader = sim.anyMember(random);
    for (const key of servedMs.keys()) {
      const onResult = ({ type }: { type: string }): void => {
        if (type === 'value') servedMs.set(key, sim.nowMs);
      };
      if (reader) sim.call(reader, { type: 'get', key, isLocal: false }, onResult, PROBE_MS);
    }
    sim.run(PROBE_MS);
    allServedMs = Math.min(...servedMs.values());
  }
  return { livedMs: forMs, isBlocked: false };
}

function keyOfEachSlot({ terms }: Simulation): string[] {
  const placement = new Placement(terms);
  const keys = new Map<number, string>();
  for (let i = 0; keys.size < terms.slotCount; i++) {
    const key = `key-${i}`;
    keys.set(placement.slotOf(key), key);
  }
  return [...keys.values()];
}
