import { Tabring } from '../../src/index.ts';
import { rest, timed } from '../others/pages/clock.ts';
import { taskCollection } from '../others/tables/pages/task-collection.ts';
import { tasksOf } from '../others/tables/task.ts';

declare global {
  interface Window {
    bulkBench: typeof bench;
  }
}

/** The pause between two calls of the bystander. */
const PAUSE_MS = 100;

const ring = Tabring.join({ network: 'bench of bulk work' });
let longestTaskMs = 0;
let bystanding = new AbortController();

new PerformanceObserver(list => {
  for (const { duration } of list.getEntries()) longestTaskMs = Math.max(longestTaskMs, duration);
}).observe({ type: 'longtask' });

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const [tookMs = NaN] = await timed(1, work);
  return tookMs;
}

const bench = {
  async join(): Promise<void> {
    await ring;
  },

  /** Imports rows with two indexes into a new collection, and resolves to the time taken. */
  async importRows(name: string, count: number): Promise<number> {
    const tasks = taskCollection(await ring, name);
    const rows = tasksOf(count);
    await tasks.ready();
    await rest(0);
    return timeOf(() => tasks.insertAll(rows));
  },

  async countRows(name: string): Promise<number> {
    const tasks = taskCollection(await ring, name);
    return tasks.where({}).orderBy('due').count();
  },

  async putAll(count: number): Promise<number> {
    const joined = await ring;
    const keys = Array.from({ length: count }, (_, i) => `value ${i}`);
    return timeOf(() => Promise.all(keys.map(key => joined.put(key, 'x'.repeat(100)))));
  },

  /** Puts a value now and then until `stop`. Resolves to the times taken; rejects if one fails. */
  async bystand(): Promise<number[]> {
    const joined = await ring;
    const times: number[] = [];
    for (bystanding = new AbortController(); !bystanding.signal.aborted; await rest(PAUSE_MS)) {
      times.push(await timeOf(() => joined.put(`bystander ${times.length}`, 'x'.repeat(100))));
    }
    return times;
  },

  stop(): void {
    bystanding.abort();
  },

  /** The longest task since the last call; 0 if none took over 50 ms. */
  takeLongestTask(): number {
    const taken = longestTaskMs;
    longestTaskMs = 0;
    return taken;
  },
};

window.bulkBench = bench;
