import { setTimeout as wait } from 'node:timers/promises';
import type { Lab, Tab, TabBrowser } from '../../../scripts/lab/lab.ts';
import type { Figures } from '../comparison.ts';
import { inTime } from '../in-time.ts';
import type {} from './pages/page.ts';

/** What is measured, in the order of the table's rows. */
export const TABLE_MEASURES = {
  fillHere: '10,000 rows with two indexes at once, until this tab has them',
  fillThere: 'the same, until another tab has all',
  fillApart: 'the same in two browsers linked by WebRTC, until the other one has all',
  add: 'one more row',
  read: 'a row by its key',
  page: 'the first 100 rows of an owner, sorted by an index',
  change: 'a change of a row, until a live query in another tab shows it',
  search: 'a search by a word',
} as const;

const TAB_COUNT = 8;
const ROW_COUNT = 10_000;
const SAMPLE_COUNT = 100;
const CHANGE_COUNT = 30;
/** Long enough that no change waits for the one before. */
const CHANGE_REST_MS = 50;
/** Where nothing is confirmed, what one call has left to do would be in the next one's way. */
const SETTLE_MS = 2_000;
const FILL_LATE_MS = 180_000;

const WATCHED = 'watched';

/** Opens the tabs in these browsers by turns. */
async function openTabs(
  browsers: readonly TabBrowser[],
  server?: string,
): Promise<readonly [Tab, Tab, ...Tab[]]> {
  const tabs: Tab[] = [];
  while (tabs.length < TAB_COUNT) {
    for (const browser of browsers) {
      const tab = await browser.openTab('/page.html');
      await tab.waitFor(() => window.table !== undefined);
      await tab.evaluate(address => window.table.join(address), server);
      tabs.push(tab);
    }
  }
  await wait(SETTLE_MS);
  return tabs as [Tab, Tab, ...Tab[]];
}

/** The same rows in two browsers, for a library that can link them. */
async function fillApart(lab: Lab, server: string, isConfirming: boolean): Promise<number> {
  const browsers = [await lab.launch({ profile: true }), await lab.launch({ profile: true })];
  const [one, other] = await openTabs(browsers, server);
  const [, thereMs] = await fill(one, other, isConfirming);
  return thereMs;
}

/** How long it takes until one tab has added all rows, and until the other one has them. */
async function fill(from: Tab, to: Tab, isConfirming: boolean): Promise<[number, number]> {
  const count = () => to.evaluate(rows => window.table.count(rows), ROW_COUNT);
  const run = async (): Promise<[number, number]> => {
    if (!isConfirming) await count();
    const [beganMs, endedMs] = await from.evaluate(rows => window.table.fill(rows), ROW_COUNT);
    // What is confirmed can be read; to ask for it before would only be in the writer's way.
    if (isConfirming) await count();
    const countedMs = await to.evaluate(() => window.table.counted());
    return [endedMs - beganMs, countedMs - beganMs];
  };
  const times = await inTime(run(), FILL_LATE_MS);
  if (!times) throw new Error(`${ROW_COUNT} rows take more than ${FILL_LATE_MS / 1_000} s`);
  return times;
}

/** From the beginning of each change in one tab until the other one was shown it. */
async function change(from: Tab, to: Tab): Promise<number[]> {
  await from.evaluate(id => window.table.addAlone(id), WATCHED);
  await wait(SETTLE_MS);
  await to.evaluate(([id, count]) => window.table.watch(id, count), [
    WATCHED,
    CHANGE_COUNT,
  ] as const);
  const began = await from.evaluate(
    ([id, count, restMs]) => window.table.change(id, count, restMs),
    [WATCHED, CHANGE_COUNT, CHANGE_REST_MS] as const,
  );
  const seen = await inTime(to.evaluate(() => window.table.seen()));
  return began.map((beganMs, i) => (seen?.[i] ?? Infinity) - beganMs);
}

/** Measures the tabs once, in the same way whatever library it is that they use. */
export async function measureTables(
  lab: Lab,
  server: string,
  isConfirming: boolean,
): Promise<Figures<keyof typeof TABLE_MEASURES>> {
  const browser = await lab.launch({ profile: true });
  const [one, other] = await openTabs([browser]);
  const [fillHere, fillThere] = await fill(one, other, isConfirming);
  await wait(SETTLE_MS);
  const samples = [SAMPLE_COUNT, ROW_COUNT] as const;
  const add = await one.evaluate(([count, from]) => window.table.add(count, from), samples);
  await wait(SETTLE_MS);
  const figures = {
    fillHere: [fillHere],
    fillThere: [fillThere],
    add,
    read: await other.evaluate(([count, of]) => window.table.read(count, of), samples),
    page: await other.evaluate(() => window.table.page()),
    change: await change(one, other),
    // The first one makes the copy that all others search.
    search: (await other.evaluate(() => window.table.search())).slice(1),
  };
  await browser.close();
  return { ...figures, fillApart: server ? [await fillApart(lab, server, isConfirming)] : [] };
}
