import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as v from 'valibot';
import { ROOT } from '../scripts/root.ts';
import type * as Collections from '../src/services/collections/index.ts';
import type * as Simulator from '../src/simulation/index.ts';
import { runBusyRange, type BusyRangeOptions } from './busy-range.ts';
import { withCheckout } from './checkout.ts';
import { mean, median, medianAndMost, ms } from './quantile.ts';
import { table } from './table.ts';

const ROW = v.object({ id: v.number(), owner: v.string(), due: v.number() });
const INSERTS_PER_ROUND = 40;
/** The first rounds only warm up the compiler. */
const [WARM_ROUNDS, ROUNDS] = [3, 15];

type Cost = { readonly processorMs: number; readonly virtualMs: number };

async function busyRows(seedCount: number): Promise<string[][]> {
  const cases: readonly (readonly [string, Omit<BusyRangeOptions, 'seed'>])[] = [
    ['10, delays of 1 to 20 ms', { writesPerSecond: 10, delayMs: [1, 20] }],
    ['100, delays of 1 to 20 ms', { writesPerSecond: 100, delayMs: [1, 20] }],
    ['100, delays of 50 ms', { writesPerSecond: 100, delayMs: [49, 51] }],
  ];
  const rows: string[][] = [];
  for (const [name, options] of cases) {
    const results = [];
    for (let seed = 1; seed <= seedCount; seed++) {
      results.push(await runBusyRange({ ...options, seed }));
    }
    const reads = results.flatMap(result => result.reads);
    rows.push([
      name,
      `${reads.filter(({ isCommitted }) => isCommitted).length} of ${reads.length}`,
      medianAndMost(reads.map(({ tookMs }) => tookMs)),
      mean(reads.map(({ attempts }) => attempts)).toFixed(1),
      medianAndMost(results.flatMap(({ writesMs }) => writesMs)),
    ]);
  }
  return rows;
}

/** Starts four simulated tabs with the code of a folder. The result inserts some rows, and returns the cost of one. */
async function inserter(root: string): Promise<() => Promise<Cost>> {
  const load = (path: string): Promise<unknown> => import(pathToFileURL(join(root, path)).href);
  const { Simulation } = (await load('src/simulation/index.ts')) as typeof Simulator;
  const { collection } = (await load('src/services/collections/index.ts')) as typeof Collections;
  const sim = new Simulation({ seed: 1, slotCount: 4 });
  const joinTab = () => sim.join({ network: 'inserts', role: 'member' });
  const ring = await joinTab();
  for (let i = 0; i < 3; i++) await joinTab();
  await sim.drive(() => sim.sleep(5_000));
  const tasks = collection(ring, 'tasks', { row: ROW, indexes: { agenda: ['owner', 'due'] } });
  let id = 0;
  return async () => {
    const [before, startMs] = [process.cpuUsage(), sim.nowMs];
    await sim.drive(async () => {
      for (let i = 0; i < INSERTS_PER_ROUND; i++) {
        await tasks.insert({ id, owner: 'ann', due: id++ });
      }
    });
    const { user, system } = process.cpuUsage(before);
    return {
      processorMs: (user + system) / 1_000 / INSERTS_PER_ROUND,
      virtualMs: (sim.nowMs - startMs) / INSERTS_PER_ROUND,
    };
  };
}

/** The two versions take turns, so that the machine's load affects both alike. */
async function compareInserts(commit: string, folder: string): Promise<string> {
  const versions = [
    { name: commit, insert: await inserter(folder), costs: [] as Cost[] },
    { name: 'this checkout', insert: await inserter(ROOT), costs: [] as Cost[] },
  ];
  for (let round = 0; round < WARM_ROUNDS + ROUNDS; round++) {
    for (const { insert, costs } of round % 2 === 0 ? versions : versions.toReversed()) {
      const cost = await insert();
      if (round >= WARM_ROUNDS) costs.push(cost);
    }
  }
  const rows = versions.map(({ name, costs }) => [
    name,
    `${median(costs.map(({ processorMs }) => processorMs)).toFixed(2)} ms`,
    ms(median(costs.map(({ virtualMs }) => virtualMs))),
  ]);
  return table(['An insert without constraints', 'Processor time of all tabs', 'Latency'], rows);
}

/** Without a commit: a query in a transaction against writes into its range. With one: inserts there and here. */
export async function measure(commit: string | undefined, seedCount: number): Promise<string> {
  if (commit !== undefined) return withCheckout(commit, folder => compareInserts(commit, folder));
  const head = ['Writes a second', 'Committed', 'Time', 'Mean attempts', 'Time of a write'];
  return table(head, await busyRows(seedCount));
}
