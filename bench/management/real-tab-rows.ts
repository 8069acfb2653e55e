import type { Tab } from '../../scripts/lab/lab.ts';
import { timeImport } from '../imports.ts';
import { inLab } from '../lab.ts';
import { mean, median, ms } from '../quantile.ts';
import type { Mode } from './policy.ts';
import {
  importSlowly,
  openManaged,
  requestReports,
  runRealBalance,
  runRealRejuvenation,
  setPolicy,
  timePuts,
} from './real-tabs.ts';
import { ratioRow, times, type Row } from './row.ts';

const PAGE = 'bench/management/pages/managed.html';
const RECORD_COUNT = 3_000;
const LOAD_MS = 15_000;

async function inTabs(count: number, measure: (tabs: Tab[]) => Promise<Row[]>): Promise<Row[]> {
  return inLab(PAGE, async lab =>
    measure(await openManaged(await lab.launch({ profile: true }), `/${PAGE}`, count)),
  );
}

async function balance(tabs: Tab[]): Promise<Row[]> {
  const { off, on, moveCount, callCount, errors } = await runRealBalance(tabs);
  return [
    {
      line: `Balance, real tabs: largest share after half of ${tabs.length} have left`,
      off: times(off),
      on: `${times(on)} after ${moveCount} moves; ${errors.length} of ${callCount} calls failed`,
      target: '≤ 1.5 × the mean; no failed write',
      isMet: on <= 1.5 && errors.length === 0,
    },
  ];
}

async function rejuvenation(tabs: Tab[]): Promise<Row[]> {
  const { tookMs, callCount, errors } = await runRealRejuvenation(tabs);
  return [
    {
      line: 'Rejuvenation, real tabs: tabs with the new version',
      off: `1 of ${tabs.length}`,
      on: `all after ${Math.round(tookMs / 1_000)} s; ${errors.length} of ${callCount} calls failed`,
      target: 'all; no failed call',
      isMet: errors.length === 0,
    },
  ];
}

/** An import is measured three times, to tell the effect of its priority from that of the loop. */
async function importRows(tab: Tab): Promise<Row[]> {
  await timeImport(tab, { count: RECORD_COUNT / 3, priority: 'normal' }); // Warms up all pages.
  const plain = await timeImport(tab, { count: RECORD_COUNT, priority: 'normal' });
  const background = await timeImport(tab, { count: RECORD_COUNT, priority: 'background' });
  await setPolicy(tab, { overload: { mode: 'on' } });
  const on = await timeImport(tab, { count: RECORD_COUNT, priority: 'background' });
  const put = ratioRow(
    'Overload, real tabs: slowest `put` during an import of 3,000 records',
    { off: Math.max(...plain.putsMs), on: Math.max(...on.putsMs), ratioMax: 0.1 },
    ms,
  );
  const whole = ratioRow(
    'Overload, real tabs: the import',
    { off: plain.importMs, on: on.importMs, ratioMax: 1.3 },
    ms,
  );
  return [
    {
      ...put,
      off: `${put.off}; ${ms(Math.max(...background.putsMs))} with background priority alone`,
      on: `${put.on}; median ${ms(median(on.putsMs))}`,
    },
    { ...whole, off: `${whole.off}; ${ms(background.importMs)} with background priority alone` },
  ];
}

/** Times `put` beside a load, with the loop off and on. `start` returns a function that ends the load and describes it. */
async function loadRow(
  tab: Tab,
  load: string,
  start: () => Promise<() => Promise<string>>,
): Promise<Row> {
  const measure = async (mode: Mode) => {
    await setPolicy(tab, { overload: { mode, optionalHandlers: ['report/1'] } });
    const stop = await start();
    const meanMs = mean(await timePuts(tab, LOAD_MS));
    return { meanMs, done: await stop() };
  };
  const [off, on] = [await measure('off'), await measure('on')];
  const figures = { off: off.meanMs, on: on.meanMs, ratioMax: 0.5 };
  const row = ratioRow(`Overload, real tabs: mean \`put\` while ${load}`, figures, ms);
  return { ...row, off: `${row.off}; ${off.done}`, on: `${row.on}; ${on.done}` };
}

async function overload([server, client]: Tab[]): Promise<Row[]> {
  return [
    ...(await importRows(server!)),
    await loadRow(server!, 'a background import blocks the page for 20 ms a record', async () => {
      const stop = await importSlowly(server!, 20);
      return async () => `${await stop()} records`;
    }),
    await loadRow(server!, 'optional requests block the page for 80 ms each', async () => {
      const stop = await requestReports(client!, server!);
      return async () => `${(await stop())['served'] ?? 0} served`;
    }),
  ];
}

export const REAL_TAB_LINES = {
  realBalance: () => inTabs(12, balance),
  overload: () => inTabs(4, overload),
  rejuvenation: () => inTabs(8, rejuvenation),
};
