import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { withLab, type Lab, type Tab } from '../../scripts/lab/lab.ts';
import { ROOT } from '../../scripts/root.ts';
import { withCheckout } from '../checkout.ts';
import { openTabs } from '../lab.ts';
import { buildPage, pageOf } from '../others/build-page.ts';
import { mean, median, quantile } from '../quantile.ts';
import { table } from '../table.ts';
import type { Call } from './page.ts';

const SCRIPT = 'bench/turns/page.ts';
/** Each of four tabs has one replica of every key, so both rings place their keys alike. */
const TAB_COUNT = 4;
const SLOT_COUNT = 1_024;
const CALLS_PER_ROUND = 25;
/** The first rounds only warm up the compiler. */
const [WARM_ROUNDS, ROUNDS] = [4, 20];

const CALLS: readonly (readonly [Call, string])[] = [
  ['put', '`put` of 100 bytes'],
  ['get', '`get`'],
  ['transaction', 'transaction that reads and writes one key'],
  ['range', '`range` of 100 rows'],
];

/** Compares single calls with those of a commit. Each version has a browser, and the two take turns. */
export function measure(commit: string): Promise<string> {
  return withCheckout(commit, async checkout => {
    for (const file of [SCRIPT, 'bench/others/pages/clock.ts']) {
      cpSync(join(ROOT, file), join(checkout, file));
    }
    const folder = join(checkout, 'built');
    await buildPage(join(checkout, SCRIPT), 'theirs', folder);
    await buildPage(join(ROOT, SCRIPT), 'ours', folder);
    const pages = { '/theirs.html': pageOf('theirs'), '/ours.html': pageOf('ours') };
    return withLab({ folder, pages }, async lab => {
      const tabs = [await openRing(lab, 'theirs.html'), await openRing(lab, 'ours.html')];
      const rows: string[][] = [];
      for (const [call, name] of CALLS) rows.push([name, ...(await compare(tabs, call))]);
      return table(['Call', commit, 'This checkout', 'Ratio (quartiles)'], rows);
    });
  });
}

async function openRing(lab: Lab, page: string): Promise<Tab> {
  const tabs = await openTabs(lab, page, TAB_COUNT, () => window.turnsBench !== undefined);
  for (const tab of tabs) {
    await tab.waitFor(count => window.turnsBench.ring.snapshot().replicas.activeCells === count, {
      arg: SLOT_COUNT,
      timeoutMs: 60_000,
      what: 'each tab has one cell of every slot',
    });
  }
  const [first] = tabs as [Tab];
  await first.evaluate(() => window.turnsBench.fill());
  return first;
}

/** A round counts with its mean, because a page's clock is too coarse for a single read. */
async function compare(tabs: readonly Tab[], call: Call): Promise<string[]> {
  const versions = tabs.map(tab => ({ tab, means: [] as number[] }));
  const args = [call, CALLS_PER_ROUND] as const;
  for (let round = 0; round < WARM_ROUNDS + ROUNDS; round++) {
    for (const { tab, means } of round % 2 === 0 ? versions : versions.toReversed()) {
      const times = await tab.evaluate(given => window.turnsBench.time(...given), args);
      if (round >= WARM_ROUNDS) means.push(mean(times));
    }
  }
  const [theirs = [], ours = []] = versions.map(({ means }) => means);
  const ratios = ours.map((own, round) => own / (theirs[round] ?? NaN));
  const [low, middle, high] = [0.25, 0.5, 0.75].map(share => quantile(ratios, share).toFixed(2));
  const times = [theirs, ours].map(means => `${median(means).toFixed(2)} ms`);
  return [...times, `${middle} (${low}–${high})`];
}
