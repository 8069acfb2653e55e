import { setTimeout as sleep } from 'node:timers/promises';
import type { Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import type { PolicyPatch } from '../../src/services/management/index.ts';
import type {} from './pages/managed.ts';
import { spreadOf } from './policy.ts';

/** The time for a page to load and join. */
const LOAD_MS_MAX = 60_000;

/** Cells spread to new tabs in several steps, with shorter pauses than this between them. */
const SPREAD_MS = 3_000;

/** Longer than the balance loop takes from one move to the next. */
const EVEN_MS = 20_000;

/** Waits for a condition that spans several tabs. */
async function until(what: string, isDone: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + 120_000; !(await isDone()); await sleep(250)) {
    if (performance.now() > endMs) throw new Error(`timed out waiting until ${what}`);
  }
}

export async function openManaged(
  browser: TabBrowser,
  path: string,
  count: number,
): Promise<Tab[]> {
  const tabs: Tab[] = [];
  while (tabs.length < count) {
    const tab = await browser.openTab(path);
    await tab.waitFor(() => window.managed !== undefined, { timeoutMs: LOAD_MS_MAX });
    tabs.push(tab);
  }
  await untilServing(tabs, SPREAD_MS);
  return tabs;
}

/** Waits until the tabs together hold all 4,096 cells, and no cell has moved for `forMs`. A tab may hold none. */
async function untilServing(tabs: readonly Tab[], forMs = 0): Promise<void> {
  const cellsOf = (tab: Tab): Promise<number> =>
    tab.evaluate(() => {
      const { activeCells, learningCells, frozenCells } = window.managed!.ring.snapshot().replicas;
      return learningCells + frozenCells === 0 ? activeCells : NaN;
    });
  let last = { cells: '', sinceMs: 0 };
  await until('all replicas serve', async () => {
    const cells = await Promise.all(tabs.map(cellsOf));
    if (cells.join() !== last.cells) last = { cells: cells.join(), sinceMs: performance.now() };
    return cells.reduce((a, b) => a + b) === 4_096 && performance.now() - last.sinceMs >= forMs;
  });
}

export async function setPolicy(tab: Tab, patch: PolicyPatch): Promise<void> {
  await tab.evaluate(
    async text => void (await window.managed!.manager.policy.update(JSON.parse(text))),
    JSON.stringify(patch),
  );
}

/** Runs `work` while all tabs make calls. Returns the errors of the calls that failed. */
async function whileCalling(
  tabs: readonly Tab[],
  work: () => Promise<void>,
): Promise<{ callCount: number; errors: string[] }> {
  await Promise.all(tabs.map(tab => tab.evaluate(() => window.managed!.startCalls())));
  await work();
  const all = await Promise.all(tabs.map(tab => tab.evaluate(() => window.managed!.stopCalls())));
  const outcomes = all.flatMap(counts =>
    Object.entries(counts).flatMap(([outcome, count]) => Array<string>(count).fill(outcome)),
  );
  return { callCount: outcomes.length, errors: outcomes.filter(outcome => outcome !== 'ok') };
}

/** The tabs of one half of the ring leave. Measures the spread of bytes before and after the loop is turned on. */
export async function runRealBalance(all: readonly Tab[]) {
  const positions = await Promise.all(
    all.map(tab => tab.evaluate(() => window.managed!.ring.position)),
  );
  const sorted = [...all].sort((a, b) => positions[all.indexOf(a)]! - positions[all.indexOf(b)]!);
  for (const tab of sorted.slice(0, all.length / 2)) {
    await tab.evaluate(() => window.managed!.ring.leave());
    await tab.close();
  }
  const tabs = sorted.slice(all.length / 2);
  await tabs[0]!.evaluate(async () => {
    await Promise.all(
      Array.from({ length: 1_000 }, (_, i) =>
        window.managed!.ring.put(`ballast ${i}`, 'x'.repeat(1_000)),
      ),
    );
  });
  const spread = async (): Promise<number> => {
    await untilServing(tabs);
    return spreadOf(
      await Promise.all(
        tabs.map(tab => tab.evaluate(() => window.managed!.ring.snapshot().replicas.bytes)),
      ),
    );
  };
  await untilServing(tabs, SPREAD_MS);
  const off = await spread();
  const calls = await whileCalling(tabs, async () => {
    // A watched ring takes a sample every two seconds, which keeps the benchmark short.
    await tabs[0]!.evaluate(() => void window.managed!.manager.watch(() => {}));
    await setPolicy(tabs[0]!, { balance: { mode: 'on', quietMs: 0 } });
    // The load can be even for a moment between two moves.
    let unevenMs = performance.now();
    await until('the load stays even', async () => {
      if ((await spread()) > 1.4) unevenMs = performance.now();
      return performance.now() - unevenMs > EVEN_MS;
    });
  });
  const journal = await tabs[0]!.evaluate(() => window.managed!.manager.journal());
  const moveCount = journal.filter(({ kind }) => kind === 'action').length;
  return { off, on: await spread(), moveCount, ...calls };
}

/** One tab loads a new version. Resolves when the loop has restarted all others. */
export async function runRealRejuvenation([first, ...others]: readonly Tab[]) {
  const isNew = (): boolean => window.managed?.version === '2';
  await first!.evaluate(() => localStorage.setItem('version', '2'));
  await first!.page.reload();
  await first!.waitFor(isNew, { timeoutMs: LOAD_MS_MAX });
  await untilServing([first!, ...others]);
  const startMs = performance.now();
  const calls = await whileCalling([first!, ...others], async () => {
    // No tab of a headless browser is hidden.
    await setPolicy(first!, { rejuvenation: { mode: 'on', ageMsMin: 0, isHiddenOnly: false } });
    await Promise.all(
      others.map(tab =>
        tab.waitFor(isNew, {
          what: 'the tab runs the new version',
          timeoutMs: 30_000 * others.length,
        }),
      ),
    );
  });
  return { tookMs: performance.now() - startMs, ...calls };
}

/** Three callers in `client` keep a slow handler of `server` busy, until the returned function is called. */
export async function requestReports(
  client: Tab,
  server: Tab,
): Promise<() => Promise<Record<string, number>>> {
  const peer = await server.evaluate(() => window.managed!.ring.id);
  const running = await client.page.evaluateHandle(id => {
    const { ring } = window.managed!;
    const state = { isOver: false, outcomes: {} as Record<string, number> };
    const callers = [1, 2, 3].map(async () => {
      while (!state.isOver) {
        const outcome = await ring.request(id, null, { handler: 'report/1' }).then(
          () => 'served',
          (error: { code: string }) => error.code,
        );
        state.outcomes[outcome] = (state.outcomes[outcome] ?? 0) + 1;
        if (outcome !== 'served') await new Promise<void>(resolve => ring.after(200, resolve));
      }
    });
    return { state, callers };
  }, peer);
  return () =>
    running.evaluate(async ({ state, callers }) => {
      state.isOver = true;
      await Promise.all(callers);
      return state.outcomes;
    });
}

/**
 * Imports records in the background, and blocks the page for `recordMs` after each. The returned function ends the
 * import, and resolves to the number of records.
 */
export async function importSlowly(tab: Tab, recordMs: number): Promise<() => Promise<number>> {
  const running = await tab.page.evaluateHandle(blockMs => {
    const state = { isOver: false, count: 0 };
    const writers = Array.from({ length: 64 }, async (_, i) => {
      while (!state.isOver) {
        await window.managed!.ring.put(`slow ${i}`, state.count, { priority: 'background' });
        if (state.isOver) return;
        window.managed!.block(blockMs);
        state.count += 1;
      }
    });
    return { state, writers };
  }, recordMs);
  return () =>
    running.evaluate(async ({ state, writers }) => {
      state.isOver = true;
      await Promise.all(writers);
      return state.count;
    });
}

/** Times one `put` after another. */
export function timePuts(tab: Tab, forMs: number): Promise<number[]> {
  return tab.evaluate(async durationMs => {
    const { ring } = window.managed!;
    const timesMs: number[] = [];
    for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
      const startMs = performance.now();
      await ring.put('typed', startMs);
      timesMs.push(performance.now() - startMs);
      await new Promise<void>(resolve => ring.after(200, resolve));
    }
    return timesMs;
  }, forMs);
}
