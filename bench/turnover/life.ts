import { Placement } from '../../src/core/replication/views/placement.ts';
import { Simulation, type SimulatedPeer } from '../../src/simulation/index.ts';
import { RepairMeter } from './repair-meter.ts';
import { CROWD_NETWORK, Visits, type Departure } from './visits.ts';

const VISIT_MS = 240_000;

/** The first people arrive within this time. The turnover begins right after it, while they are still on probation. */
const ARRIVAL_MS = 20_000;

/** The data that each new owner has to copy, and the uplink over which it gets there. */
const VALUE_COUNT = 200;
const VALUE_BYTES = 1_000;
const UPLINK_KBPS = 5_000;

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
  const arrive = ({ isPhone }: { isPhone: boolean }): SimulatedPeer => {
    const tab = sim.addPeer({ role: 'auto', placement: 'auto', isPhone });
    sim.setBandwidth(tab, { uplinkKbps: UPLINK_KBPS });
    return tab;
  };
  const depart = (tab: SimulatedPeer, how: Departure): void => {
    meter.onDeparture(tab, how);
    sim[how](tab);
  };
  const visits = new Visits(sim, { size, visitMs: VISIT_MS, arrive, depart });

  for (let i = 0; i < size; i++) {
    const tab = arrive({ isPhone: i % 3 === 2 });
    sim.run(ARRIVAL_MS / size);
    if (i === 0) fill(sim, tab);
  }

  visits.start(sim.livePeers);
  return { ...runUntilBlocked(sim, forMs), repairsMs: meter.timesMs };
}

/** The founder stores the data before anybody else comes. */
function fill(sim: Simulation, founder: SimulatedPeer): void {
  sim.runUntil(() => sim.memberCount > 0, PROBE_MS);

  let storedCount = 0;
  for (let i = 0; i < VALUE_COUNT; i++) {
    const put = { type: 'put', key: `key-${i}`, value: new Uint8Array(VALUE_BYTES) } as const;
    sim.call(founder, put, ({ type }) => (storedCount += Number(type === 'written')));
  }
  sim.runUntil(() => storedCount === VALUE_COUNT, PROBE_MS);
  if (storedCount < VALUE_COUNT) throw new Error(`only ${storedCount} values were stored`);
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
