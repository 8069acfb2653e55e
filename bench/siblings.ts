import { setTimeout as wait } from 'node:timers/promises';
import type { Lab, Tab } from '../scripts/lab/lab.ts';
import { inLab, openTab } from './lab.ts';
import type {} from './pages/collections.ts';
import { processorMs } from './processor-time.ts';
import { median } from './quantile.ts';
import { table, tell } from './table.ts';

const PAGE = 'bench/pages/collections.html';
const TAB_COUNTS = [1, 3, 8];
const CALL_COUNT = 200;
const IMPORT_COUNT = 5_000;
const ROUND_COUNT = 3;

/** Lets the tabs finish loading and linking, which is no cost of a call. */
const SETTLE_MS = 4_000;

type Work = {
  readonly name: string;
  readonly count: number;
  run(tab: Tab, round: number): Promise<unknown>;
};

const WORKS: readonly Work[] = [
  {
    name: '`put`',
    count: CALL_COUNT,
    run: tab => tab.evaluate(count => window.rows!.puts(count), CALL_COUNT),
  },
  {
    name: '`insert`',
    count: CALL_COUNT,
    run: (tab, round) =>
      tab.evaluate(([count, from]) => window.rows!.inserts(count, from), [
        CALL_COUNT,
        round * CALL_COUNT,
      ] as const),
  },
  {
    name: 'import of 5,000 rows',
    count: 1,
    run: (tab, round) =>
      tab.evaluate(([count, name]) => window.rows!.fill(count, name), [
        IMPORT_COUNT,
        `import ${round}`,
      ] as const),
  },
];

/** The processor time of the whole browser for calls in its last tab, which is a sibling if there are several. */
export function measure(): Promise<string> {
  return inLab(PAGE, async lab => {
    const costs: number[][] = [];
    for (const tabCount of TAB_COUNTS) costs.push(await costsWith(lab, tabCount));
    const rows = WORKS.map(({ name }, i) => {
      const [alone = NaN, ...others] = costs.map(ofTabs => ofTabs[i] ?? NaN);
      const compared = others.map(ms => `${format(ms)} (${(ms / alone).toFixed(1)} ×)`);
      return [name, format(alone), ...compared, 'at most 2 ×'];
    });
    return table(['Processor time', '1 tab', '3 tabs', '8 tabs', 'Target'], rows);
  });
}

async function costsWith(lab: Lab, tabCount: number): Promise<number[]> {
  const browser = await lab.launch({ profile: true });
  const open = (): Promise<Tab> => openTab(browser, PAGE, () => window.rows !== undefined);
  let tab = await open();
  for (let i = 1; i < tabCount; i++) tab = await open();
  await wait(SETTLE_MS);
  const costs: number[] = [];
  for (const work of WORKS) {
    const rounds: number[] = [];
    for (let round = 0; round < ROUND_COUNT; round++) {
      const beforeMs = processorMs(browser.pid);
      await work.run(tab, round);
      rounds.push((processorMs(browser.pid) - beforeMs) / work.count);
    }
    costs.push(median(rounds));
    tell(`${tabCount} tabs, ${work.name}: ${rounds.map(format).join(', ')}`);
  }
  await browser.close();
  return costs;
}

function format(ms: number): string {
  return `${ms.toLocaleString('en-US', { maximumFractionDigits: ms < 100 ? 1 : 0 })} ms`;
}
