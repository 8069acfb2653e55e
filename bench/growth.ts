import type { Tabring } from '../src/index.ts';
import { Simulation } from '../src/simulation/index.ts';
import { isOfCommit } from './commit-ring.ts';
import { median, ms, quantile, sum } from './quantile.ts';
import { table, tell } from './table.ts';

const PLACEMENTS = ['auto', 'spread'] as const;
const DELAY_MS = 25;
const CLIENT_COUNT = 16;
const CALL_COUNT = 20;
const ACCOUNT_COUNT = 1_000;

/** The ring grows by a tenth of its size at a time, so that a large one takes little virtual time. */
const WAVE_SHARE = 0.1;
const SETTLE_MS = 30_000;

type Placement = (typeof PLACEMENTS)[number];

async function grow(sim: Simulation, count: number, placement: Placement): Promise<Tabring[]> {
  const join = (): Promise<Tabring> => sim.join({ network: 'growth', role: 'member', placement });
  const rings: Tabring[] = [];
  while (rings.length < count) {
    const length = Math.min(
      count - rings.length,
      Math.max(1, Math.floor(rings.length * WAVE_SHARE)),
    );
    rings.push(...(await Promise.all(Array.from({ length }, join))));
  }
  await sim.sleep(SETTLE_MS);
  return rings;
}

function transfer(ring: Tabring, keys: readonly string[]): Promise<void> {
  return ring.transaction(async tx => {
    const balances = await Promise.all(keys.map(key => tx.get<number>(key)));
    keys.forEach((key, i) => tx.put(key, (balances[i] ?? 0) + (i === 0 ? -1 : 1)));
  });
}

function rowOf(count: number, placement: Placement): Promise<string[]> {
  const latency = { type: 'uniform', minMs: 0.9 * DELAY_MS, maxMs: 1.1 * DELAY_MS } as const;
  const sim = new Simulation({ seed: 1, network: { latency }, hasCodec: false });
  const accounts = Array.from({ length: ACCOUNT_COUNT }, (_, i) => `account ${i}`);
  return sim.drive(async () => {
    const clients = sim.random.sample(await grow(sim, count, placement), CLIENT_COUNT);
    const timesOf = async (call: (ring: Tabring, keys: string[]) => Promise<unknown>) => {
      const times: number[] = [];
      const work = async (ring: Tabring): Promise<void> => {
        for (let i = 0; i < CALL_COUNT; i++) {
          const fromMs = sim.nowMs;
          await call(ring, sim.random.sample(accounts, 2));
          times.push(sim.nowMs - fromMs);
        }
      };
      await Promise.all(clients.map(work));
      return times;
    };
    let messageCount = 0;
    sim.onSend.push((_, message) => (messageCount += isOfCommit(message) ? 1 : 0));
    const transfers = await timesOf(transfer);
    const messages = (messageCount / transfers.length).toFixed(0);
    const gets = await timesOf((ring, [key = '']) => ring.get(key));
    const balances = await Promise.all(accounts.map(key => clients[0]!.get<number>(key)));
    const total = sum(balances.map(balance => balance ?? 0));
    if (total !== 0) throw new Error(`the accounts of ${count} peers add up to ${total}, not to 0`);
    const times = [median(gets), median(transfers), quantile(transfers, 0.99)].map(ms);
    return [
      count.toLocaleString('en'),
      placement === 'auto' ? 'default' : placement,
      ...times,
      messages,
    ];
  });
}

/** Reads and transfers on simulated rings of these sizes. A call that fails ends the run. */
export async function measure(counts: readonly number[]): Promise<string> {
  const rows: string[][] = [];
  for (const count of counts) {
    for (const placement of PLACEMENTS) {
      rows.push(await rowOf(count, placement));
      tell(rows.at(-1)!.join(' | '));
    }
  }
  return table(['N', 'placement', '`get`', 'transfer', '99 %', 'messages of its commit'], rows);
}
