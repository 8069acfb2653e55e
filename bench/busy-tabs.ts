import { setTimeout as sleep } from 'node:timers/promises';
import type { Tab } from '../scripts/lab/lab.ts';
import { median, sum } from './quantile.ts';
import type { Row } from './table.ts';

/** Clients in all tabs together, how long they work, and how often that is measured. */
const CLIENT_COUNTS = [1, 8, 64, 256];
const LOAD_MS = 2_500;
const RUN_COUNT = 3;

const IMPORT_COUNT = 10_000;
/** What it is like at rest is measured for so long. */
const REST_MS = 5_000;

/** Writes a second by so many clients: medians of several runs, in each with all counts. */
export async function measureWrites(tabs: readonly Tab[]): Promise<Row[]> {
  const rates = CLIENT_COUNTS.map((): number[] => []);
  const failed = CLIENT_COUNTS.map(() => 0);
  for (let run = 0; run < RUN_COUNT; run++) {
    for (const [at, clientCount] of CLIENT_COUNTS.entries()) {
      const loads = await Promise.all(
        tabs.map((tab, i) => {
          const own = Math.floor((clientCount + tabs.length - 1 - i) / tabs.length);
          const write = ([count, forMs]: readonly [number, number]) =>
            window.bench.writes(count, forMs);
          return tab.evaluate(write, [own, LOAD_MS] as const);
        }),
      );
      rates[at]?.push(sum(loads.map(load => load.committed)) / (LOAD_MS / 1_000));
      failed[at] = (failed[at] ?? 0) + sum(loads.map(load => load.failed));
    }
  }
  return CLIENT_COUNTS.map((clientCount, at) => [
    `writes of 1,000 keys, ${clientCount === 1 ? 'one client' : `${clientCount} clients`}`,
    `${Math.round(median(rates[at] ?? []))}/s`,
    `median of ${RUN_COUNT} runs, ${failed[at] === 0 ? 'none' : failed[at]} failed`,
  ]);
}

/** One key that a client in every tab writes: commits a second, all together. */
export async function measureHotKey(tabs: readonly Tab[]): Promise<Row> {
  const run = ([key, forMs]: readonly [string, number]) => window.bench.writesOfOne(key, forMs);
  const rates: number[] = [];
  for (let i = 0; i < RUN_COUNT; i++) {
    const counts = await Promise.all(tabs.map(tab => tab.evaluate(run, ['hot', LOAD_MS] as const)));
    rates.push(sum(counts) / (LOAD_MS / 1_000));
  }
  const relation = `one client in each of ${tabs.length} tabs, median of ${RUN_COUNT} runs`;
  return ['writes of one key', `${Math.round(median(rates))}/s`, relation];
}

/** One tab imports many records, all at once; what the others notice of it. */
export async function measureImport(tabs: readonly Tab[]): Promise<Row[]> {
  const [importer, ...others] = tabs;
  if (!importer) return [];
  const use = async (during: () => Promise<unknown>) => {
    for (const tab of others) await tab.evaluate(() => window.bench.useNow());
    await during();
    const times = await Promise.all(others.map(tab => tab.evaluate(() => window.stopUse())));
    return [times.flatMap(({ read }) => read), times.flatMap(({ written }) => written)].map(median);
  };
  const [readMs = NaN, writeMs = NaN] = await use(() => sleep(REST_MS));
  let tookMs = NaN;
  const [busyReadMs = NaN, busyWriteMs = NaN] = await use(async () => {
    tookMs = await importer.evaluate(count => window.bench.importAll(count), IMPORT_COUNT);
  });
  const times = (busy: number, rest: number): string =>
    `${(busy / rest).toFixed(1)} times the ${rest.toFixed(1)} ms without it`;
  return [
    [
      `import of ${IMPORT_COUNT.toLocaleString('en')} records at once, in one tab`,
      `${(tookMs / 1_000).toFixed(0)} s`,
      `${Math.round((1_000 * IMPORT_COUNT) / tookMs)}/s, while all others read and write on`,
    ],
    ['`get` in the other tabs meanwhile', `${busyReadMs.toFixed(0)} ms`, times(busyReadMs, readMs)],
    [
      '`put` in the other tabs meanwhile',
      `${busyWriteMs.toFixed(0)} ms`,
      times(busyWriteMs, writeMs),
    ],
  ];
}
