import { setTimeout as wait } from 'node:timers/promises';
import type { Lab, Tab, TabBrowser } from '../../../scripts/lab/lab.ts';
import { whole } from '../../table.ts';
import type { Figures } from '../comparison.ts';
import { inTime } from '../in-time.ts';
import type {} from './pages/page.ts';

const ROW_COUNTS = [100, 20_000];

const CALLS = {
  fill: 'import',
  first: 'a reload, until the latest 50',
  get: 'a row by its key',
  page: "a customer's latest 50",
  count: 'count half of them',
  all: 'read all',
  insert: 'insert one',
  update: 'update one',
  live: 'update one, until a live query shows it',
  remove: 'delete a tenth',
  attach: 'attach a photo',
  photo: 'read a photo',
  recordedFill: 'import, with a history',
  recordedUpdate: 'update one, with a history',
  entries: 'a page of the history',
  undo: 'take the last edit back',
  link: 'make a link',
  follow: 'open it, until the latest 50',
  followed: 'update one, until the reader shows it',
  showRows: '`<ring-data>`, until its first rows',
  showEntries: '`<ring-history>`, until its first entries',
};

/** What is measured, in the order of the table's rows. */
export const FEATURE_MEASURES: Readonly<Record<string, string>> = Object.fromEntries(
  ROW_COUNTS.flatMap(count =>
    Object.entries(CALLS).map(([call, name]) => [
      `${call} ${count}`,
      `${whole(count)} rows: ${name}`,
    ]),
  ),
);

const REPEAT_COUNT = 3;

/** What a library has left to do after a step would be in the way of the next measurement. */
const SETTLE_MS = 2_000;

/** A publisher pauses after each publication. An edit after this time waits only for the pause of a large view. */
const EDIT_REST_MS = 5_000;

const SIZE_LATE_MS = 600_000;

/** Measures one library once with each number of rows, in new browsers. */
export async function measureFeatures(lab: Lab, server: string): Promise<Figures> {
  const figures: Record<string, readonly number[]> = {};
  for (const count of ROW_COUNTS) {
    const measure = async (): Promise<Figures> => ({
      ...(await measureAlone(lab, count)),
      ...(server && (await measureShared(lab, server, count))),
    });
    const ofSize = await inTime(measure(), SIZE_LATE_MS);
    if (!ofSize) throw new Error(`${count} rows take more than ${SIZE_LATE_MS / 1_000} s`);

    for (const [call, times] of Object.entries(ofSize)) figures[`${call} ${count}`] = times;
  }
  return figures;
}

/** A browser that has just started is still busy with itself. */
async function launch(lab: Lab): Promise<TabBrowser> {
  const browser = await lab.launch({ profile: true });
  await wait(SETTLE_MS);
  return browser;
}

async function reload(tab: Tab): Promise<void> {
  await wait(SETTLE_MS);
  await tab.page.reload();
}

async function measureAlone(lab: Lab, count: number): Promise<Figures> {
  const browser = await launch(lab);
  const tab = await browser.openTab('/page.html');
  const filled = await tab.evaluate(rows => window.shop.fill(rows), count);

  const first: number[] = [];
  while (first.length < REPEAT_COUNT) {
    await reload(tab);
    first.push(await tab.evaluate(() => window.shop.firstRowsMs()));
  }

  await wait(SETTLE_MS);
  const used = await tab.evaluate(rows => window.shop.use(rows), count);
  await browser.close();
  return { ...filled, first, ...used };
}

async function measureShared(lab: Lab, server: string, count: number): Promise<Figures> {
  const [here, there] = [await launch(lab), await launch(lab)];
  const writer = await here.openTab('/page.html');
  const { link, linkMs } = await writer.evaluate(args => window.shop.share(...args), [
    server,
    count,
  ] as const);
  await wait(SETTLE_MS);

  const reader = await there.openTab('/page.html');
  const { firstRowsMs, id } = await reader.evaluate(args => window.shop.follow(...args), [
    server,
    link,
  ] as const);

  const followed: number[] = [];
  for (let number = 0; number < REPEAT_COUNT; number++) {
    await wait(EDIT_REST_MS);
    const [shownMs, beganMs] = await Promise.all([
      reader.evaluate(one => window.shop.untilFollowed(one), number),
      writer.evaluate(args => window.shop.editShared(...args), [id, number] as const),
    ]);
    followed.push(shownMs - beganMs);
  }

  await here.close();
  await there.close();
  return { link: [linkMs], follow: [firstRowsMs], followed };
}
