import { setTimeout as sleep } from 'node:timers/promises';
import type { Lab, Tab } from '../scripts/lab/lab.ts';
import { measureHotKey, measureWrites } from './busy-tabs.ts';
import { inLabs, openTab } from './lab.ts';
import { measureLatencies } from './latencies.ts';
import { medianAndMost } from './quantile.ts';
import { table, type Row } from './table.ts';

const PAGE = 'bench/pages/bench.html';
const BROWSER_COUNT = 4;

/** Lets the replicas move to all four browsers, and the tabs load their later code. */
const SETTLE_MS = 15_000;

async function measureIn(lab: Lab, samples: number): Promise<Row[]> {
  const query = new URLSearchParams({ signaling: lab.signaling.url, placement: 'auto' });
  const tabs: Tab[] = [];
  while (tabs.length < BROWSER_COUNT) {
    const browser = await lab.launch({ profile: true });
    tabs.push(await openTab(browser, `${PAGE}?${query}`, () => window.joinMs !== undefined));
  }
  await sleep(SETTLE_MS);
  for (const tab of tabs) {
    await tab.waitFor(() => (window.benchRing?.snapshot().replicas.activeCells ?? 0) > 0, {
      timeoutMs: 120_000,
      what: 'every browser has a replica',
    });
  }
  const joins = await Promise.all(
    tabs.slice(1).map(tab => tab.evaluate(() => window.joinMs ?? NaN)),
  );
  return [
    ['`Tabring.join` until joined', medianAndMost(joins), 'the three that join the first'],
    ...(await measureLatencies(tabs, samples)),
    ...(await measureWrites(tabs)),
    await measureHotKey(tabs),
  ];
}

/** Four browsers with a tab and a profile each, linked by WebRTC, with default options. */
export async function measure(samples: number): Promise<string> {
  const rows = await inLabs([PAGE], [lab => measureIn(lab, samples)], { signaling: true });
  return table(['What', 'Measured', 'In relation'], rows);
}
