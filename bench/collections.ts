import type { Tab } from '../scripts/lab/lab.ts';
import { inLab, openTabs } from './lab.ts';
import type {} from './pages/collections.ts';
import { ms, quantile, spread } from './quantile.ts';
import { table } from './table.ts';

const PAGE = 'bench/pages/collections.html';

const SAMPLES = 200;
const DELETED = 5_000;
const WATCHED = 'watched';

async function measure(tabs: readonly Tab[], rowCount: number): Promise<string[][]> {
  const [a, b] = tabs as [Tab, Tab];
  const run = (count: number) => window.rows?.puts(count) ?? Promise.reject(new Error('no page'));
  const puts = await a.evaluate(run, SAMPLES);
  const gets = await b.evaluate(count => window.rows!.gets(count), SAMPLES);
  const times = (all: readonly number[], of: readonly number[], what: string): string =>
    `${(quantile(all, 0.5) / quantile(of, 0.5)).toFixed(1)} times a \`${what}\``;
  const filledMs = await a.evaluate(count => window.rows!.fill(count), rowCount);
  const inserts = await a.evaluate(([count, from]) => window.rows!.inserts(count, from), [
    SAMPLES,
    rowCount,
  ] as const);
  const reads = await b.evaluate(([count, of]) => window.rows!.reads(count, of), [
    SAMPLES,
    rowCount,
  ] as const);
  const ranges = await b.evaluate(count => window.rows!.ranges(count), SAMPLES);
  await a.evaluate(id => window.rows!.add(id), WATCHED);
  await b.evaluate(([id, count]) => window.rows!.watch(id, count), [WATCHED, SAMPLES] as const);
  const changed = await a.evaluate(([id, count]) => window.rows!.change(id, count), [
    WATCHED,
    SAMPLES,
  ] as const);
  const seen = (await b.evaluate(() => window.seenMs)) ?? [];
  // Changes that follow each other at once are shown as one.
  const delays = changed.flatMap((beganMs, i) => (seen[i] ? [seen[i] - beganMs] : []));
  const [first = NaN, ...searches] = await b.evaluate(count => window.rows!.searches(count), 50);
  const [insertMs = NaN, deleteMs = NaN] = await a.evaluate(
    count => window.rows!.insertAndDelete(count),
    DELETED,
  );
  return [
    ['`put` of such a value', spread(puts), 'in the same run'],
    ['`get`', spread(gets), 'in the same run'],
    [
      `\`insertAll\` of ${rowCount.toLocaleString('en')} rows, two indexes`,
      `${(filledMs / 1_000).toFixed(0)} s`,
      `${Math.round((1_000 * rowCount) / filledMs)} rows a second`,
    ],
    [
      `deleting ${DELETED.toLocaleString('en')} rows by a query`,
      ms(deleteMs),
      `${(deleteMs / insertMs).toFixed(2)} times inserting them`,
    ],
    ['`insert` of one row', spread(inserts), times(inserts, puts, 'put')],
    ['`get` of a row', spread(reads), times(reads, gets, 'get')],
    ['a page of 100 rows by an index', spread(ranges), times(ranges, gets, 'get')],
    ['until another tab shows a change', spread(delays), times(delays, puts, 'put')],
    ['the first search in a tab', ms(first), 'which copies all rows'],
    ['a search', spread(searches), 'by words, ranked, from the copy'],
  ];
}

/** Measures a collection in `tabCount` real tabs of one browser; the table in Markdown. */
export async function measureCollections(tabCount: number, rowCount: number): Promise<string> {
  const rows = await inLab(PAGE, async lab =>
    measure(await openTabs(lab, PAGE, tabCount, () => window.rows !== undefined), rowCount),
  );
  return table(['What', 'Measured', 'In relation'], rows);
}
