import { setTimeout as wait } from 'node:timers/promises';
import type { Tab, TabBrowser } from '../scripts/lab/lab.ts';
import type { Row } from './table.ts';
import { processorMs } from './processor-time.ts';
import { median, ms } from './quantile.ts';

const JOIN_COUNT = 7;

/** What starting leaves behind in a browser is over by then: compiling, collecting, handing over. */
const SETTLE_MS = 120_000;
const REST_MS = 30_000;

export type QuietRing = {
  readonly browser: TabBrowser;
  readonly tabs: readonly Tab[];
  /** Opens one more tab, which has joined when this resolves. */
  open(): Promise<Tab>;
  /** Opens a tab without the library, which has made its database when this resolves. */
  openBare(): Promise<Tab>;
  /** Resolves when the ring of `tabs` is perfect. */
  settled(): Promise<unknown>;
};

function joinRow(what: string, times: readonly number[]): Row {
  const range = `from ${ms(Math.min(...times))} to ${ms(Math.max(...times))}`;
  return [what, ms(median(times)), `median of ${times.length}, ${range}`];
}

function perSecond(counts: readonly number[], before: readonly number[]): string {
  const sum = counts.reduce((all, count, at) => all + count - (before[at] ?? 0), 0);
  return (sum / counts.length / (REST_MS / 1_000)).toFixed(1);
}

/** What one more tab waits for, and what the ring costs when nobody uses it. */
export async function measureQuiet(ring: QuietRing): Promise<Row[]> {
  const { browser, tabs, open, openBare, settled } = ring;
  const floors: number[] = [];
  const joins: number[] = [];
  const again: number[] = [];
  for (let i = 0; i < JOIN_COUNT; i++) {
    const bare = await openBare();
    floors.push(await bare.evaluate(() => window.storedMs ?? NaN));
    await bare.close();
    const tab = await open();
    joins.push(await tab.evaluate(() => window.joinMs ?? NaN));
    await tab.evaluate(() => window.benchRing?.leave());
    await settled();
    again.push(...(await tab.evaluate(() => window.bench.joinAgain())));
    await tab.evaluate(() => window.benchRing?.leave());
    await tab.close();
    await settled();
  }
  await wait(SETTLE_MS);
  const sent = () =>
    Promise.all(
      tabs.map(tab =>
        tab.evaluate(() => window.benchRing?.snapshot().counters['messagesOut'] ?? 0),
      ),
    );
  const before = await sent();
  const [beganMs, tookMs] = [performance.now(), processorMs(browser.pid)];
  await wait(REST_MS);
  const share = (processorMs(browser.pid) - tookMs) / (performance.now() - beganMs);
  return [
    joinRow('floor: a new tab without the library locks and creates an empty database', floors),
    joinRow(`\`Tabring.join\` into a ring of ${tabs.length}, in a new tab`, joins),
    joinRow('the same as a new peer, in a tab that has run the library before', again),
    [
      `${tabs.length} tabs at rest, all processes of the browser`,
      `${(100 * share).toFixed(1)} % of a core`,
      `over ${REST_MS / 1_000} s, ${SETTLE_MS / 60_000} minutes after the last use; each tab sends ${perSecond(await sent(), before)} messages a second`,
    ],
  ];
}
