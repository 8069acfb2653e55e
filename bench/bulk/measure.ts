import { setTimeout as wait } from 'node:timers/promises';
import type { Lab, Tab } from '../../scripts/lab/lab.ts';
import { median, ms } from '../quantile.ts';
import { inLab } from '../lab.ts';
import { tell, table, type Row } from '../table.ts';
import type {} from './page.ts';

const PAGE = 'bench/bulk/page.html';
const TAB_COUNT = 8;
const IDLE_MS = 4_000;

/** `largeCount`: the rows of the second import, ten times those of the first. 0 leaves it out. */
export type Size = { readonly rowCount: number; readonly largeCount: number };

type Tabs = readonly [importer: Tab, bystander: Tab, ...others: Tab[]];

/** Measures imports in eight tabs with a profile on disk. Resolves to a Markdown table. */
export async function measure(
  size: Size = { rowCount: 10_000, largeCount: 100_000 },
): Promise<string> {
  const rows = await inLab(PAGE, async lab => {
    const tabs = await openTabs(lab);
    await importRows(tabs, 'warm', size.rowCount / 10);
    const small = await importRows(tabs, 'small', size.rowCount);
    const bystanding = await bystand(tabs, size.rowCount);
    return [...small.rows, ...bystanding, ...(await importMore(tabs, size, small.tookMs))];
  });
  return table(['bulk work', 'result', 'target'], rows);
}

async function openTabs(lab: Lab): Promise<Tabs> {
  const browser = await lab.launch({ profile: true });
  const tabs: Tab[] = [];
  while (tabs.length < TAB_COUNT) {
    const tab = await browser.openTab(`/${PAGE}`);
    await tab.evaluate(() => window.bulkBench.join());
    tabs.push(tab);
  }
  await wait(IDLE_MS);
  return tabs as unknown as Tabs;
}

async function importRows(
  tabs: Tabs,
  name: string,
  count: number,
): Promise<{ tookMs: number; rows: Row[] }> {
  const longestTasks = (): Promise<number[]> =>
    Promise.all(tabs.map(tab => tab.evaluate(() => window.bulkBench.takeLongestTask())));
  await longestTasks();
  const given = [name, count] as const;
  // The large import takes longer than a tab's `evaluate` waits. Each of its transactions has a timeout.
  const tookMs = await tabs[0].page.evaluate(of => window.bulkBench.importRows(...of), given);
  const [own = 0, ...others] = await longestTasks();
  const found = await tabs[1].evaluate(of => window.bulkBench.countRows(of), name);
  if (found !== count) throw new Error(`another tab finds ${found} rows instead of ${count}`);
  const longest = (taskMs: number): string => (taskMs === 0 ? 'under 50 ms' : ms(taskMs));
  tell(`${count} rows: ${ms(tookMs)}`); // Progress: the large import takes minutes.
  const tasks = `${longest(own)}; ${longest(Math.max(...others))}`;
  const rows: Row[] = [
    [`${count.toLocaleString('en')} rows with two indexes`, ms(tookMs), ''],
    ['the longest task meanwhile: importing tab; other tabs', tasks, '100 ms'],
  ];
  return { tookMs, rows };
}

async function importMore(tabs: Tabs, size: Size, smallMs: number): Promise<Row[]> {
  if (size.largeCount === 0) return [];
  const { tookMs, rows } = await importRows(tabs, 'large', size.largeCount);
  return [...rows, ['that import against the first', `${(tookMs / smallMs).toFixed(1)} ×`, '12 ×']];
}

/** The median `put` of another tab during imports, against an idle ring. */
async function bystand([importer, bystander]: Tabs, count: number): Promise<Row[]> {
  const during = async (work: () => Promise<unknown>): Promise<number> => {
    const stop = (): Promise<void> => bystander.evaluate(() => window.bulkBench.stop());
    const [times] = await Promise.all([
      bystander.evaluate(() => window.bulkBench.bystand()),
      work().then(stop),
    ]);
    return median(times);
  };
  const idleMs = await during(() => wait(IDLE_MS));
  const row = async (what: string, work: () => Promise<number>): Promise<Row> => {
    let tookMs = 0;
    const putMs = await during(async () => (tookMs = await work()));
    const result = `${ms(putMs)}, ${(putMs / idleMs).toFixed(1)} × idle; the import took ${ms(tookMs)}`;
    return [
      `a bystander's median \`put\` during ${count.toLocaleString('en')} ${what}`,
      result,
      '10 × idle',
    ];
  };
  return [
    await row('rows', () =>
      importer.evaluate(of => window.bulkBench.importRows('watched', of), count),
    ),
    await row('puts', () => importer.evaluate(of => window.bulkBench.putAll(of), count)),
  ];
}
