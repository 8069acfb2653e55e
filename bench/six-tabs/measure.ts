// The demo's first page in six tabs that come and go, beside one busy process. One tab writes all the time.
import { Worker } from 'node:worker_threads';
import { setTimeout as sleep } from 'node:timers/promises';
import { withLab, type Lab, type Tab } from '../../scripts/lab/lab.ts';
import type {} from '../../src/elements/index.ts';
import { withBuilt } from '../lab.ts';
import { medianAndMost, ms } from '../quantile.ts';
import { table, tell } from '../table.ts';

const TAB_COUNT = 6;
const RUN_COUNT = 3;
const JOINED = { what: 'the tab has joined', timeoutMs: 60_000 };
const WRITE_INTERVAL_MS = 250;
/** Longer than the repair after a departure. */
const WATCH_MS = 12_000;
/** The time that a person takes from one closed tab to the next. */
const CLOSE_INTERVAL_MS = 1_000;

const PHASES = [
  'four tabs open, one after the other',
  'the first tab closes while it still has most replicas',
  'a tab opens',
  'a tab closes in a calm ring',
  'three tabs close, one each second',
  'four tabs close, one each second, right after all have opened',
] as const;

declare const writes: Promise<number>[];

/** Runs in a page. Starts a write of a new key at each interval, whether or not the earlier ones have ended. */
function startWriting(intervalMs: number): void {
  const ring = document.querySelector('tab-ring')!.ring!;
  Object.assign(window, { writes: [] });
  const write = async (): Promise<number> => {
    const startMs = performance.now();
    await ring.put(crypto.randomUUID(), 'value');
    return performance.now() - startMs;
  };
  setInterval(() => writes.push(write()), intervalMs);
}

/** Six tabs of one window. The second one writes. */
class SixTabs {
  /** The duration of the slowest write in each phase that has ended. */
  readonly slowest: number[] = [];
  readonly #open: () => Promise<Tab>;
  readonly #writer: Tab;
  readonly #others: Tab[];

  private constructor(open: () => Promise<Tab>, first: Tab, writer: Tab) {
    this.#open = open;
    this.#others = [first];
    this.#writer = writer;
  }

  static async open(lab: Lab): Promise<SixTabs> {
    const browser = await lab.launch({ lifecycle: true }); // As in a user's window, only one tab is visible.
    const query = new URLSearchParams({ signaling: lab.signaling.url });
    const open = async (): Promise<Tab> => {
      const tab = await browser.openTab(`/index.html?${query}`);
      await tab.waitFor(() => Boolean(document.querySelector('tab-ring')?.ring), JOINED);
      return tab;
    };
    const tabs = new SixTabs(open, await open(), await open());
    await tabs.#writer.evaluate(startWriting, WRITE_INTERVAL_MS);
    await tabs.openUpToSix({ watchMs: 0 });
    return tabs;
  }

  async openUpToSix({ watchMs = WATCH_MS } = {}): Promise<void> {
    while (this.#others.length < TAB_COUNT - 1) this.#others.push(await this.#open());
    await this.#endPhase(watchMs);
  }

  async closeOldest(count: number): Promise<void> {
    for (const tab of this.#others.splice(0, count)) {
      await Promise.all([tab.close(), sleep(CLOSE_INTERVAL_MS)]);
    }
    await this.#endPhase(WATCH_MS);
  }

  /** Rejects if a write has failed. */
  async #endPhase(watchMs: number): Promise<void> {
    await sleep(watchMs);
    const durations = await this.#writer.evaluate(() => Promise.all(writes.splice(0)));
    this.slowest.push(Math.max(...durations));
  }
}

async function comeAndGo(lab: Lab): Promise<number[]> {
  const tabs = await SixTabs.open(lab);
  await tabs.closeOldest(1);
  await tabs.openUpToSix();
  await tabs.closeOldest(1);
  await tabs.closeOldest(3);
  return tabs.slowest;
}

async function goAtOnce(lab: Lab): Promise<number[]> {
  const tabs = await SixTabs.open(lab);
  await tabs.closeOldest(4);
  return tabs.slowest.slice(-1);
}

export function measure(): Promise<string> {
  return withBuilt(['index.html'], async folder => {
    const options = { folder, signaling: true };
    const busy = new Worker('for (;;);', { eval: true, execArgv: [] });
    const runs: number[][] = [];
    try {
      while (runs.length < RUN_COUNT) {
        const run = [...(await withLab(options, comeAndGo)), ...(await withLab(options, goAtOnce))];
        tell(run.map(ms).join(', '));
        runs.push(run);
      }
    } finally {
      await busy.terminate();
    }
    return table(
      ['While', 'Slowest write', 'Target'],
      PHASES.map((phase, i) => [phase, medianAndMost(runs.map(run => run[i]!)), '2 s']),
    );
  });
}
