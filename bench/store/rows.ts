import * as v from 'valibot';
import { Tabring } from '../../src/index.ts';
import { collection, outbox, RowsSource } from '../../src/services/collections/index.ts';

/** The page sets this mark before it fetches any module. */
const STARTED_MS = performance.getEntriesByName('start')[0]?.startTime ?? 0;
const PAGE_SIZE = 100;
const FILL_PORTION_COUNT = 10_000;

const row = v.object({ id: v.number(), title: v.string(), isDone: v.boolean() });
const joined = Tabring.join({ network: 'rows', timeoutMs: 120_000 });
const opened = joined.then(ring => collection(ring, 'tasks', { row, offline: true }));
const sinceStart = (): number => performance.now() - STARTED_MS;

/** Observes a page as `useRows` does. */
async function firstRows(): Promise<void> {
  const source = new RowsSource((await opened).where({}), PAGE_SIZE);
  return new Promise(resolve =>
    source.observe(({ rows }) => {
      if (rows.length === PAGE_SIZE) resolve();
    }),
  );
}

const rowsBench = {
  joinMs: joined.then(sinceStart),
  firstRowsMs: firstRows().then(sinceStart),

  /** Resolves to the number of rows in the local copy, and the time until they were there. */
  async allRows(): Promise<{ count: number; ms: number }> {
    const rows = await (await opened).where({}).all({ optimistic: true });
    return { count: rows.length, ms: sinceStart() };
  },

  async fill(from: number, to: number): Promise<void> {
    const tasks = await opened;
    for (let at = from; at < to; at += FILL_PORTION_COUNT) {
      const rows = Array.from({ length: Math.min(FILL_PORTION_COUNT, to - at) }, (_, i) => ({
        id: at + i,
        title: `task ${crypto.randomUUID()}`,
        isDone: false,
      }));
      await tasks.insertAll(rows, { timeoutMs: 120_000 });
    }
    // An action leaves the outbox together with the write of all earlier rows to the copy.
    await tasks.update(from, { isDone: true });
    await outbox(await joined).flush({ timeoutMs: 120_000 });
  },
};

declare global {
  interface Window {
    rowsBench: typeof rowsBench;
  }
}

window.rowsBench = rowsBench;
