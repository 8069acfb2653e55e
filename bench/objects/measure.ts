// Durable objects in eight real tabs, beside plain transactions and Comlink.
import assert from 'node:assert/strict';
import type { Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { rest } from '../others/pages/clock.ts';
import { median, ms, sum } from '../quantile.ts';
import { inLab, openTab } from '../lab.ts';
import { whole, table } from '../table.ts';
import type { Load, Single } from './page.ts';

const PAGE = 'bench/objects/page.html';
const TAB_COUNT = 8;
const SINGLES: readonly Single[] = ['put', 'call', 'get', 'read', 'comlink'];
/** Clients in each tab. More than one on a key only adds conflicts. */
const CLIENTS: Readonly<Record<Load, number>> = {
  oneObject: 8,
  oneKey: 1,
  comlink: 8,
  ownKey: 8,
  ownObject: 8,
};
const KILL = { tabCount: 5, callersInTab: 8, afterMs: 1_000 };

/** `unshared` is `ownObject` with a transaction for each object. */
const RATES = ['oneObject', 'oneKey', 'comlink', 'ownKey', 'ownObject', 'unshared'] as const;

export interface Size {
  /** All kinds are measured in turns, so that a drift of the machine affects them alike. */
  readonly roundCount: number;
  readonly sampleCount: number;
  readonly loadMs: number;
  readonly killCount: number;
}

const FULL: Size = { roundCount: 3, sampleCount: 50, loadMs: 1_500, killCount: 2 };

/** Opens tabs until there are eight, and waits until their replicas are in place. */
async function fill(browser: TabBrowser, tabs: Tab[]): Promise<void> {
  const timeoutMs = 60_000;
  const isReady = (): boolean => 'objectsBench' in window;
  while (tabs.length < TAB_COUNT) tabs.push(await openTab(browser, PAGE, isReady));
  for (const tab of tabs) {
    await tab.waitFor(count => window.objectsBench.isSettled(count), { arg: TAB_COUNT, timeoutMs });
  }
}

/** The median of each kind over all rounds. A first round warms up and does not count. */
async function inRounds<Kind extends string>(
  kinds: readonly Kind[],
  roundCount: number,
  run: (kind: Kind) => Promise<number>,
): Promise<Record<Kind, number>> {
  const figures = kinds.map((): number[] => []);
  for (const kind of kinds) await run(kind);
  for (let round = 0; round < roundCount; round++) {
    for (const [i, kind] of kinds.entries()) figures[i]!.push(await run(kind));
  }
  const medians = kinds.map((kind, i) => [kind, median(figures[i]!)]);
  return Object.fromEntries(medians) as Record<Kind, number>;
}

function measureSingles(caller: Tab, size: Size): Promise<Record<Single, number>> {
  return inRounds(SINGLES, size.roundCount, async kind => {
    const given = [kind, size.sampleCount] as const;
    return median(await caller.evaluate(all => window.objectsBench.time(...all), given));
  });
}

/** Steps a second, of all tabs together. */
async function measureLoad(tabs: readonly Tab[], kind: Load, forMs: number): Promise<number> {
  const given = [kind, CLIENTS[kind], forMs] as const;
  const startMs = performance.now();
  const counts = await Promise.all(
    tabs.map(tab => tab.evaluate(all => window.objectsBench.load(...all), given)),
  );
  return (1_000 * sum(counts)) / (performance.now() - startMs);
}

function measureRates(tabs: readonly Tab[], size: Size) {
  return inRounds(RATES, size.roundCount, async kind => {
    const count = kind === 'unshared' ? 1 : 32;
    await Promise.all(tabs.map(tab => tab.evaluate(n => window.objectsBench.share(n), count)));
    return measureLoad(tabs, kind === 'unshared' ? 'ownObject' : kind, size.loadMs);
  });
}

/** Kills a host under 40 calls. Throws unless every call has counted exactly once. */
async function measureKill(tabs: Tab[], name: string): Promise<{ callMs: number; putMs: number }> {
  const [host, writer] = [tabs.pop()!, tabs.at(-1)!];
  const callers = tabs.slice(0, KILL.tabCount);
  await host.evaluate(own => window.objectsBench.host(own), name);
  await host.evaluate(key => void window.objectsBench.keepWriting(key), name);
  for (const tab of callers) {
    const given = [name, KILL.callersInTab] as const;
    await tab.evaluate(all => window.objectsBench.startCalls(...all), given);
  }
  await rest(KILL.afterMs);
  const crashed = new Promise(resolve => host.page.once('crash', resolve));
  const [putMs, reports] = await Promise.all([
    crashed.then(() => writer.evaluate(key => window.objectsBench.timePut(key), name)),
    crashed.then(() =>
      Promise.all(callers.map(tab => tab.evaluate(() => window.objectsBench.stopCalls()))),
    ),
    host.kill(),
  ]);
  // The host's own call has counted 1.
  const replies = [1, ...reports.flatMap(report => report.replies)].sort((a, b) => a - b);
  const count = await writer.evaluate(own => window.objectsBench.count(own), name);
  assert.deepEqual(
    replies,
    Array.from({ length: count }, (_, i) => i + 1),
  );
  return { callMs: Math.max(...reports.map(({ longestMs }) => longestMs)), putMs };
}

const times = (ratio: number): string => `${ratio.toFixed(ratio < 10 ? 2 : 0)} ×`;
const rate = (count: number): string => `${whole(count)}/s`;

/** Returns the figures as Markdown tables. */
export function measure(size: Size = FULL): Promise<string> {
  return inLab(PAGE, async lab => measureIn(await lab.launch({ profile: true }), size));
}

async function measureIn(browser: TabBrowser, size: Size): Promise<string> {
  const tabs: Tab[] = [];
  await fill(browser, tabs);
  await tabs[0]!.evaluate(() => window.objectsBench.host('shared'));
  await tabs[0]!.evaluate(count => window.objectsBench.serveComlink(count), TAB_COUNT);
  for (const [i, tab] of tabs.entries()) {
    await tab.evaluate(own => window.objectsBench.connectComlink(own), i);
  }
  const one = await measureSingles(tabs[1]!, size);
  const all = await measureRates(tabs, size);
  await Promise.all(tabs.map(tab => tab.evaluate(() => window.objectsBench.share(32))));
  const kills: string[][] = [];
  for (let i = 1; i <= size.killCount; i++) {
    await fill(browser, tabs);
    const { callMs, putMs } = await measureKill(tabs, `kill ${i}`);
    kills.push([`kill ${i}`, ms(callMs), ms(putMs), `≤ ${ms(2 * putMs + 1_000)}`]);
  }
  const row = (what: string, [own, other]: [number, number], beside: string, target: string) => {
    const unit = what.startsWith('64') ? rate : ms;
    return [what, unit(own), `${beside}: ${unit(other)}`, times(own / other), target];
  };
  return [
    table(
      ['measure', 'objects', 'compared with', 'ratio', 'target'],
      [
        row('a call from another tab', [one.call, one.put], '`put`', '≤ 2.5 ×'),
        row('a call from another tab', [one.call, one.comlink], 'Comlink', ''),
        row('a read', [one.read, one.get], '`get`', '≤ 1.5 ×'),
        row('64 callers of one object', [all.oneObject, all.oneKey], 'one key', '≥ 30 ×'),
        row('64 callers of one object', [all.oneObject, all.comlink], 'Comlink', ''),
        row('64 busy objects', [all.ownObject, all.unshared], 'a transaction each', '≥ 1.7 ×'),
        row('64 busy objects', [all.ownObject, all.ownKey], '`put` of 64 keys', ''),
        row('64 busy objects', [all.ownObject, all.oneObject], 'one object', '≥ 0.5 ×'),
      ],
    ),
    table(['host killed under 40 calls', 'longest call', '`put` after the kill', 'target'], kills),
  ].join('\n\n');
}
