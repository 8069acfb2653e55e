import { setTimeout as sleep } from 'node:timers/promises';
import type { Lab, Tab } from '../../scripts/lab/lab.ts';
import { median, ms } from '../quantile.ts';
import type { Row } from '../table.ts';
import type {} from './page.ts';
import type {} from './rows.ts';

export const PAGE = 'bench/store/page.html';
export const ROWS_PAGE = 'bench/store/rows.html';

const RELOAD_COUNT = 5;

/** A store is compacted ten seconds after a write, and pages of rows are saved half a second after a change. */
const COMPACTED_MS = 13_000;
const SAVED_MS = 2_000;

/** Reloads a tab with an empty store and one with `count` values by turns. Each is alone in its browser. */
export async function joins(lab: Lab, count: number, bytes: number): Promise<Row[]> {
  const [empty, full] = [await open(lab, PAGE), await open(lab, PAGE)];
  const join = async (tab: Tab): Promise<{ joinMs: number; readMs: number }> => {
    await tab.page.reload();
    return tab.evaluate(() => window.storeBench.join());
  };
  await join(empty);
  await join(full);
  await full.evaluate(given => window.storeBench.fill(...given), [count, bytes] as const);
  await sleep(COMPACTED_MS);
  const turns = [];
  while (turns.length < RELOAD_COUNT) {
    await full.page.reload(); // Ends its work in the background.
    turns.push({ empty: await join(empty), full: await join(full) });
  }
  const emptyMs = median(turns.map(turn => turn.empty.joinMs));
  const fullMs = median(turns.map(turn => turn.full.joinMs));
  const ratio = `${(fullMs / emptyMs).toFixed(1)} times`;
  return [
    [`\`join\` with an empty store, median of ${RELOAD_COUNT}`, ms(emptyMs), ''],
    [`\`join\` with ${count.toLocaleString('en')} values`, `${ms(fullMs)}, ${ratio}`, '2 times'],
    ['the same, and the first `get`', ms(median(turns.map(turn => turn.full.readMs))), ''],
  ];
}

/** Times from the page's first script, before it fetches the library, to the rows of an offline collection. */
export async function* firstRows(lab: Lab, counts: readonly number[]): AsyncGenerator<Row> {
  const tab = await open(lab, ROWS_PAGE);
  const allRows = (): Promise<{ count: number; ms: number }> =>
    tab.evaluate(() => window.rowsBench.allRows());
  for (const [i, count] of counts.entries()) {
    const range = [counts[i - 1] ?? 0, count] as const;
    await tab.evaluate(given => window.rowsBench.fill(...given), range);
    await sleep(SAVED_MS);
    const turns = [];
    while (turns.length < RELOAD_COUNT) {
      await tab.page.reload();
      const firstMs = await tab.evaluate(() => window.rowsBench.firstRowsMs);
      const joinMs = await tab.evaluate(() => window.rowsBench.joinMs);
      const all = await allRows();
      if (all.count !== count) throw new Error(`the copy has ${all.count} of ${count} rows`);
      turns.push({ firstMs, joinMs, allMs: all.ms });
    }
    const title = `first 100 of ${count.toLocaleString('en')} offline rows, median of ${RELOAD_COUNT}`;
    yield [title, ms(median(turns.map(turn => turn.firstMs))), '150 ms'];
    yield ['in these reloads: `join` resolves', ms(median(turns.map(turn => turn.joinMs))), ''];
    yield ['in these reloads: all rows are read', ms(median(turns.map(turn => turn.allMs))), ''];
  }
}

async function open(lab: Lab, page: string): Promise<Tab> {
  return (await lab.launch({ profile: true })).openTab(`/${page}`);
}
