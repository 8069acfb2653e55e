// Queues in eight real tabs: their rate beside that of `put`, a lone message, kills, and overload.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { median, ms, sum } from '../quantile.ts';
import { inLab, openTab } from '../lab.ts';
import { whole, table, type Row } from '../table.ts';
import type {} from './page.ts';

const PAGE = 'bench/queues/page.html';
const TAB_COUNT = 8;
const KILL_MS = 5_000;
const WAIT = { timeoutMs: 60_000 };

export interface Size {
  readonly roundCount: number;
  readonly loadMs: number;
  readonly sampleCount: number;
  readonly killCount: number;
  readonly overloadMs: number;
}

const FULL: Size = {
  roundCount: 3,
  loadMs: 1_500,
  sampleCount: 40,
  killCount: 4,
  overloadMs: 8_000,
};

type Bench = NonNullable<Window['queuesBench']>;

/** Calls a function of the page. */
function call<K extends keyof Bench>(tab: Tab, name: K, ...args: Parameters<Bench[K]>) {
  const run = ([method, given]: readonly [keyof Bench, unknown[]]): unknown =>
    (window.queuesBench![method] as (...all: unknown[]) => unknown)(...given);
  return tab.evaluate(run, [name, args] as const) as Promise<Awaited<ReturnType<Bench[K]>>>;
}

const perSecond = (rate: number): string => `${whole(rate)}/s`;
const times = (ratio: number): string => `${ratio.toFixed(1)} ×`;
const percent = (ratio: number): string => `${Math.round(100 * ratio)} %`;

const isReady = (): boolean => window.queuesBench !== undefined;

async function settle(tabs: readonly Tab[]): Promise<void> {
  for (const tab of tabs) await tab.waitFor(() => window.queuesBench!.isSettled(), WAIT);
}

async function drain(tab: Tab, name: string): Promise<void> {
  const isEmpty = async (queue: string) => (await window.queuesBench!.stats(queue)).waiting === 0;
  await tab.waitFor(isEmpty, { ...WAIT, arg: name });
}

async function startWork(tab: Tab, name: string): Promise<void> {
  await call(tab, 'work', name);
  await tab.waitFor(() => window.queuesBench!.isConsuming(), WAIT);
}

/** The rate of a queue counts until the last message is done. */
async function measureSpeed(tabs: readonly Tab[], size: Size): Promise<Row[]> {
  const [consumer, sender] = tabs as [Tab, Tab];
  await startWork(consumer, 'speed');
  const rateOf = async (senders: number | null): Promise<number> => {
    const startMs = performance.now();
    const load = (tab: Tab): Promise<number> =>
      senders === null
        ? call(tab, 'puts', 64 / TAB_COUNT, size.loadMs)
        : call(tab, 'sends', 'speed', senders / TAB_COUNT, size.loadMs);
    const count = sum(await Promise.all(tabs.map(load)));
    if (senders !== null) await drain(consumer, 'speed');
    return (1_000 * count) / (performance.now() - startMs);
  };
  const rounds: number[][] = [];
  for (let round = 0; round <= size.roundCount; round++) {
    rounds.push([await rateOf(null), await rateOf(64), await rateOf(1_000)]);
  }
  const of = (kind: number): number => median(rounds.slice(1).map(round => round[kind]!));
  const singles = await call(sender, 'singles', 'speed', size.sampleCount);
  const [put, send, done] = [median(singles.put), median(singles.send), median(singles.done)];
  await call(consumer, 'stop');
  return [
    ['`put`, 64 clients', perSecond(of(0)), ''],
    ['one lane, 64 senders', `${perSecond(of(1))}, ${times(of(1) / of(0))}`, '≥ 2 ×'],
    ['one lane, 1,000 senders', `${perSecond(of(2))}, ${times(of(2) / of(0))}`, '≥ 10 ×'],
    ['a lone `put`', ms(put), ''],
    ['a lone `send`', `${ms(send)}, ${times(send / put)}`, '≤ 2.5 ×'],
    ['a lone message, until it is done', `${ms(done)}, ${times(done / put)}`, '≤ 5 ×'],
  ];
}

async function measureOverload(tabs: readonly Tab[], { overloadMs }: Size): Promise<Row[]> {
  const [consumer, ...senders] = tabs as [Tab, ...Tab[]];
  const sizes: number[] = [];
  const rateDuring = async (durationMs: number): Promise<number> => {
    const [before, startMs] = [await call(consumer, 'stats', 'overload'), performance.now()];
    while (performance.now() - startMs < durationMs) {
      await sleep(500);
      sizes.push(await call(consumer, 'laneBytes', 'overload'));
    }
    const tookMs = performance.now() - startMs;
    return (1_000 * ((await call(consumer, 'stats', 'overload')).done - before.done)) / tookMs;
  };
  // The consumer's own rate: one sender keeps its lane from running empty.
  await startWork(consumer, 'overload');
  const [alone] = await Promise.all([
    sleep(500).then(() => rateDuring(overloadMs / 2)),
    call(senders[0]!, 'sends', 'overload', 500, overloadMs / 2),
  ]);
  await drain(consumer, 'overload');
  sizes.length = 0;
  const offers = senders.map(tab => call(tab, 'offer', (3 * alone) / senders.length, overloadMs));
  const [loaded, ...all] = await Promise.all([rateDuring(overloadMs), ...offers]);
  const total = (name: keyof (typeof all)[number]): number => sum(all.map(one => one[name]));
  await drain(consumer, 'overload');
  await call(consumer, 'stop');
  const lost = `${total('dropped')} droppable, ${total('wronglyDropped') + total('failed')} others`;
  return [
    ['a slow consumer', perSecond(alone), ''],
    ['offered three times that', `${perSecond(loaded)}, ${percent(loaded / alone)}`, '≥ 80 %'],
    ['messages not stored meanwhile', lost, 'no others'],
    [
      'largest size of the lane',
      `${Math.round(Math.max(...sizes) / 1_024)} KiB`,
      'about 256 KiB at most',
    ],
  ];
}

/** 64 senders and a `transact` consumer in every tab. Each kill hits the tab that holds the lane. */
async function runStream(
  browser: TabBrowser,
  tabs: Tab[],
  name: string,
  run: { kills: number; ms: number },
) {
  const start = (tab: Tab): Promise<void> => call(tab, 'startStream', name, 64 / TAB_COUNT);
  const reports: ReturnType<Bench['streamed']>[] = [];
  // Creating the queue is not measured, and the first kill must find a consumer.
  await call(tabs.at(-1)!, 'tally', name);
  await tabs.at(-1)!.waitFor(() => window.queuesBench!.isConsuming(), WAIT);
  await Promise.all(tabs.slice(0, -1).map(tab => call(tab, 'tally', name)));
  await Promise.all(tabs.map(start));
  const startMs = performance.now();
  for (let kill = 0; kill < run.kills; kill++) {
    await sleep(Math.max(0, startMs + (kill + 0.5) * KILL_MS - performance.now()));
    const holds = await Promise.all(tabs.map(tab => call(tab, 'isConsuming')));
    const [victim] = tabs.splice(Math.max(0, holds.indexOf(true)), 1) as [Tab];
    reports.push(await call(victim, 'streamed'));
    await victim.kill();
    tabs.push(await openTab(browser, PAGE, isReady));
    await call(tabs.at(-1)!, 'tally', name);
    await start(tabs.at(-1)!);
  }
  await sleep(Math.max(0, startMs + run.ms - performance.now()));
  await Promise.all(tabs.map(tab => call(tab, 'endStream')));
  await drain(tabs[0]!, name);
  const rate = (1_000 * (await call(tabs[0]!, 'stats', name)).done) / (performance.now() - startMs);
  reports.push(...(await Promise.all(tabs.map(tab => call(tab, 'streamed')))));
  await Promise.all(tabs.map(tab => call(tab, 'stop')));
  const tallies = new Map(await call(tabs[0]!, 'tallies', name));
  const lostOf = ({ sender, confirmed, failed }: (typeof reports)[number]): number => {
    const { next = 0, missing = 0 } = tallies.get(sender) ?? {};
    return Math.max(0, confirmed - next) + Math.max(0, missing - failed);
  };
  const repeated = sum([...tallies.values()].map(tally => tally.repeated));
  assert.deepEqual({ lost: sum(reports.map(lostOf)), repeated }, { lost: 0, repeated: 0 });
  return { rate, failed: sum(reports.map(({ failed }) => failed)) };
}

async function measureKills(browser: TabBrowser, tabs: Tab[], { killCount }: Size): Promise<Row[]> {
  const durationMs = killCount * KILL_MS;
  const calm = await runStream(browser, tabs, 'calm', { kills: 0, ms: durationMs / 2 });
  const { rate, failed } = await runStream(browser, tabs, 'kills', {
    kills: killCount,
    ms: durationMs,
  });
  return [
    ['`transact`, 64 senders', perSecond(calm.rate), ''],
    ['its tab killed every 5 s', `${perSecond(rate)}, ${percent(rate / calm.rate)}`, '≥ 50 %'],
    [
      'messages meanwhile',
      `none lost, none twice; ${failed} sends rejected`,
      'none lost, none twice',
    ],
  ];
}

export async function measure(size: Size = FULL): Promise<string> {
  const rows = await inLab(PAGE, async lab => {
    const browser = await lab.launch({ profile: true });
    const tabs: Tab[] = [];
    while (tabs.length < TAB_COUNT) {
      tabs.push(await openTab(browser, PAGE, isReady));
      await settle(tabs.slice(-1));
    }
    await settle(tabs);
    return [
      ...(await measureSpeed(tabs, size)),
      ...(await measureOverload(tabs, size)),
      ...(await measureKills(browser, tabs, size)),
    ];
  });
  return table(['queues in eight tabs', 'measured', 'target'], rows);
}
