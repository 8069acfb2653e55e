import { readFileSync } from 'node:fs';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { median, ms } from '../quantile.ts';
import { inLabs, type Part } from '../lab.ts';
import { table, type Row } from '../table.ts';
import { withTasks, type Timing } from './longest-task.ts';
import { firstRows, joins, PAGE, ROWS_PAGE } from './start.ts';

const SMALL_BYTES = 100;
const LARGE_BYTES = 1_000_000;

export type Size = { readonly smallCount: number; readonly largeCount: number };

const FULL: Size = { smallCount: 50_000, largeCount: 500 };

/** Measures the start of tabs with large stores, in a profile on disk. Resolves to a Markdown table. Linux only. */
export async function measure(size: Size = FULL): Promise<string> {
  const parts: Part[] = [
    lab => firstRows(lab, [size.smallCount / 10, size.smallCount]),
    lab => joins(lab, size.smallCount, SMALL_BYTES),
    lab => manyItems(lab, size.smallCount),
    lab => largeValues(lab, size.largeCount),
  ];
  return table(['a large store', 'result', 'target'], await inLabs([PAGE, ROWS_PAGE], parts));
}

async function manyItems(lab: Lab, count: number): Promise<Row[]> {
  const browser = await lab.launch({ profile: true });
  const tab = await browser.openTab(`/${PAGE}`);
  await tab.evaluate(() => window.storeBench.open());
  await tab.evaluate(given => window.storeBench.fill(...given), [count, SMALL_BYTES] as const);
  const reloads: Timing[] = [];
  while (reloads.length < 3) {
    await tab.page.reload();
    reloads.push(await open(tab));
  }
  await tab.evaluate(bytes => window.storeBench.read(20, bytes), SMALL_BYTES);
  const sibling = await browser.openTab(`/${PAGE}`);
  await sibling.evaluate(() => window.storeBench.open());
  const adoption = await withTasks(sibling, async () => {
    await tab.close();
    return sibling.evaluate(() => window.storeBench.adopt());
  });
  const items = `${count.toLocaleString('en')} items`;
  return [
    [
      `reload with ${items}: until the first read, median of 3`,
      ms(median(reloads.map(one => one.ms))),
      '',
    ],
    ['longest task in these reloads', longest(...reloads), '50 ms'],
    ['a sibling adopts the peer after', ms(adoption.ms), ''],
    ['longest task in that adoption', longest(adoption), '50 ms'],
  ];
}

async function largeValues(lab: Lab, count: number): Promise<Row[]> {
  const first = await lab.launch({ profile: true });
  const writer = await first.openTab(`/${PAGE}`);
  await writer.evaluate(() => window.storeBench.open());
  const empty = await megabytes(first);
  await writer.evaluate(given => window.storeBench.fill(...given), [count, LARGE_BYTES] as const);
  await first.close();
  const browser = await lab.launch({ profile: first.profile ?? true });
  const tab = await browser.openTab(`/${PAGE}`);
  const start = await open(tab);
  const atStart = await megabytes(browser);
  const given = [Math.min(count - 1, 200), LARGE_BYTES] as const;
  const reads = await tab.evaluate(all => window.storeBench.read(...all), given);
  return [
    ['memory of a tab with an empty store', empty, ''],
    [`memory of a tab that starts with ${count} values of 1 MB`, atStart, '150 MB'],
    ['that start: until the first read; longest task', `${ms(start.ms)}; ${longest(start)}`, ''],
    [`\`get\` of 1 MB from the disk, median of ${reads.length}`, ms(median(reads)), ''],
    ['memory after these reads', await megabytes(browser), ''],
  ];
}

function open(tab: Tab): Promise<Timing> {
  return withTasks(tab, () => tab.evaluate(() => window.storeBench.open()));
}

function longest(...timings: readonly Timing[]): string {
  const most = (name: keyof Timing): string => ms(Math.max(...timings.map(one => one[name])));
  return `${most('taskMs')} (${most('taskProcessorMs')} of processor time)`;
}

/** The resident memory of the largest renderer process, and the part that it does not share with other processes. */
async function megabytes(browser: TabBrowser): Promise<string> {
  const sizes = (await browser.rendererPids()).map(pid => {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    const of = (name: string): number =>
      Math.round((Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1]) * 1_024) / 1e6);
    return { all: of('VmRSS'), own: of('RssAnon') };
  });
  const [largest] = sizes.sort((a, b) => b.own - a.own);
  return `${largest?.own} MB (${largest?.all} MB with the browser's shared code)`;
}
