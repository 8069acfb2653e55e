import { setTimeout as wait } from 'node:timers/promises';
import type { Lab } from '../../../scripts/lab/lab.ts';
import type { Figures } from '../comparison.ts';
import { inTime, LATE_MS } from '../in-time.ts';
import type {} from './pages/page.ts';

/** What is measured, in the order of the table's rows. */
export const OFFLINE_MEASURES = {
  first: 'a reload, until the first 50 of 5,000 rows',
  shown: 'an edit, until the live query shows it',
  saved: 'an edit, until it is saved',
} as const;

const ROW_COUNT = 5_000;
const RELOAD_COUNT = 5;
const EDIT_COUNT = 30;
/** What a library has left to do after a start would be in the way of the next measurement. */
const SETTLE_MS = 1_000;

type OfflineFigures = Figures<keyof typeof OFFLINE_MEASURES>;

/** Measures a lone tab once, in the same way for each library. */
export async function measureOffline(lab: Lab): Promise<OfflineFigures> {
  const figures = await inTime(measureTab(lab));
  if (!figures) throw new Error(`a round takes more than ${LATE_MS / 1_000} s`);
  return figures;
}

async function measureTab(lab: Lab): Promise<OfflineFigures> {
  const tab = await (await lab.launch({ profile: true })).openTab('/page.html');
  await tab.waitFor(() => window.list !== undefined);
  await tab.evaluate(count => window.list.fill(count), ROW_COUNT);
  const first: number[] = [];
  while (first.length < RELOAD_COUNT) {
    await wait(SETTLE_MS);
    await tab.page.reload();
    await tab.waitFor(() => window.list !== undefined);
    first.push(await tab.evaluate(() => window.list.firstRowsMs));
  }
  await wait(SETTLE_MS);
  return { first, ...(await tab.evaluate(count => window.list.edit(count), EDIT_COUNT)) };
}
