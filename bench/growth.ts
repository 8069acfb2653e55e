import { COMPACT_MEMBERS_MAX } from '../src/core/ring/placement-choice.ts';
import type { Tabring } from '../src/index.ts';
import { Simulation } from '../src/simulation/index.ts';
import { isOfCommit } from './commit-ring.ts';
import { median, ms, quantile, sum } from './quantile.ts';
import { table, tell, whole } from './table.ts';

const DELAY_MS = 25;
const CLIENT_COUNT = 16;
const CALL_COUNT = 20;
const ACCOUNTS = Array.from({ length: 1_000 }, (_, i) => `account ${i}`);

/** The ring grows by a tenth of its size at a time, so that a large one takes little virtual time. */
const WAVE_SHARE = 0.1;
const SETTLE_MS = 30_000;
const RUN_MS_MAX = 3_600_000;

type Call = (ring: Tabring, keys: readonly string[]) => Promise<unknown>;

type Figures = {
  readonly count: number;
  /** The placement that the network has chosen, whatever its peers have asked for. */
  readonly placement: string;
  readonly gets: readonly number[];
  readonly transfers: readonly number[];
  readonly messageCount: number;
};

const get: Call = (ring, [key = '']) => ring.get(key);

const transfer: Call = (ring, keys) =>
  ring.transaction(async tx => {
    const balances = await Promise.all(keys.map(key => tx.get<number>(key)));
    keys.forEach((key, i) => tx.put(key, (balances[i] ?? 0) + (i === 0 ? -1 : 1)));
  });

/** All clients call at once, each one call after the other, with random accounts. */
async function timesOf(sim: Simulation, clients: readonly Tabring[], call: Call) {
  const times: number[] = [];
  const work = async (ring: Tabring): Promise<void> => {
    for (let i = 0; i < CALL_COUNT; i++) {
      const fromMs = sim.nowMs;
      await call(ring, sim.random.sample(ACCOUNTS, 2));
      times.push(sim.nowMs - fromMs);
    }
  };
  await Promise.all(clients.map(work));
  return times;
}

async function figuresOf(sim: Simulation, rings: readonly Tabring[]): Promise<Figures> {
  const count = rings.length;
  const clients = sim.random.sample(rings, Math.min(count, CLIENT_COUNT));
  const [first] = clients as [Tabring];
  let messageCount = 0;
  sim.onSend.push((_, message) => (messageCount += isOfCommit(message) ? 1 : 0));
  const transfers = await timesOf(sim, clients, transfer);
  sim.onSend.pop();
  const gets = await timesOf(sim, clients, get);
  const balances = await Promise.all(ACCOUNTS.map(key => first.get<number>(key)));
  const total = sum(balances.map(balance => balance ?? 0));
  if (total !== 0) throw new Error(`the accounts of ${count} peers add up to ${total}, not to 0`);
  return { count, placement: String(first.snapshot().placement), gets, transfers, messageCount };
}

/** One ring grows through all sizes, with its data: the joins take most of the processor time. */
function grow(counts: readonly number[], placement: 'auto' | 'spread'): Promise<Figures[]> {
  const latency = { type: 'uniform', minMs: 0.9 * DELAY_MS, maxMs: 1.1 * DELAY_MS } as const;
  const sim = new Simulation({ seed: 1, network: { latency }, hasCodec: false });
  const join = (): Promise<Tabring> => sim.join({ network: 'growth', role: 'member', placement });
  const run = async (): Promise<Figures[]> => {
    const [rings, all]: [Tabring[], Figures[]] = [[], []];
    for (const count of counts) {
      while (rings.length < count) {
        const wave = Math.max(1, Math.floor(rings.length * WAVE_SHARE));
        const length = Math.min(count - rings.length, wave);
        rings.push(...(await Promise.all(Array.from({ length }, join))));
        if (wave >= 10) tell(`${rings.length} peers have joined`);
      }
      await sim.sleep(SETTLE_MS);
      const figures = await figuresOf(sim, rings);
      tell(rowOf(figures).join(' | '));
      all.push(figures);
    }
    return all;
  };
  return sim.drive(run, { withinMs: RUN_MS_MAX });
}

function rowOf({ count, placement, gets, transfers, messageCount }: Figures): string[] {
  const times = [gets, transfers].flatMap(all => [median(all), quantile(all, 0.99)]);
  return [whole(count), placement, ...times.map(ms), whole(messageCount / transfers.length)];
}

/**
 * Reads and transfers on simulated rings of these sizes: spread, and with the default placement while that is compact.
 * A call that fails ends the run.
 */
export async function measure(counts: readonly number[]): Promise<string> {
  const sizes = [...new Set(counts)].sort((a, b) => a - b);
  const small = sizes.filter(count => count <= COMPACT_MEMBERS_MAX);
  const spread = await grow(sizes, 'spread');
  const rows = [...(await grow(small, 'auto')), ...spread].map(rowOf);
  const head = ['N', 'placement', '`get`', '99 %', 'transfer', '99 %', 'messages of its commit'];
  return table(head, rows);
}
