import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerId, PeerRef } from '../src/core/kernel/machine.ts';
import { ADOPTION_CONFIG } from '../src/runtime/adoption/adoption.ts';
import { named } from '../scripts/arguments.ts';
import type { Lab, Tab, TabBrowser } from '../scripts/lab/lab.ts';
import { table, type Row } from './table.ts';
import { measureHotKey, measureImport, measureWrites } from './busy-tabs.ts';
import { inLabs, openTab, type Part } from './lab.ts';
import { measureQuiet } from './quiet-tabs.ts';
import type { BenchOptions } from './options.ts';
import type { Load } from './pages/bench.ts';
import { measureLatencies } from './latencies.ts';
import { median, medianAndMost, spread, sum } from './quantile.ts';

const PAGE = 'bench/pages/bench.html';
const BARE_PAGE = 'bench/pages/bare.html';

/** The peer that is opened with much in its store; with four tabs each has a replica of all. */
const OPENED = { tabs: 4, items: 10_000, lanes: 8, repeats: 5 };

/** Clients in all tabs together, and how long they work. */
const CLIENT_COUNTS = [1, 8, 64];
const LOAD_MS = 5_000;

/** What a tab is at when it is killed, and how long it has been. */
const KILLED = { tabs: 2, clients: 16, afterMs: 1_000 };

function openMember(lab: Lab, browser: TabBrowser, network = 'bench'): Promise<Tab> {
  const query = new URLSearchParams({ signaling: lab.signaling.url, network });
  return openTab(browser, `${PAGE}?${query}`, () => window.openedMs !== undefined);
}

/** Opens tabs one after the other, and waits until their ring is perfect. */
async function openRing(
  lab: Lab,
  browser: TabBrowser,
  count: number,
  network?: string,
): Promise<Tab[]> {
  const tabs: Tab[] = [];
  while (tabs.length < count) tabs.push(await openMember(lab, browser, network));
  await untilPerfect(tabs);
  return tabs;
}

/** Until the ring of these tabs is perfect; milliseconds since the call. */
async function untilPerfect(tabs: readonly Tab[]): Promise<number> {
  const beganMs = performance.now();
  const places = await Promise.all(
    tabs.map(tab =>
      tab.evaluate(() => [window.benchRing?.id ?? '', window.benchRing?.position ?? 0] as const),
    ),
  );
  const ids = places.sort((a, b) => a[1] - b[1]).map(([id]) => id);
  await Promise.all(
    tabs.map(tab =>
      tab.waitFor(
        (wanted: readonly string[]) => {
          const state = window.benchRing?.snapshot();
          const index = wanted.indexOf(state?.self?.peer ?? '');
          return (
            state?.succ?.peer === wanted[(index + 1) % wanted.length] &&
            state?.pred?.peer === wanted.at(index - 1) &&
            state?.replicas.learningCells === 0
          );
        },
        { arg: ids, timeoutMs: 60_000, what: 'the ring is perfect' },
      ),
    ),
  );
  return performance.now() - beganMs;
}

/** Until nobody stands next to a run of a peer any more; when that was. */
async function untilClosed(tabs: readonly Tab[], gone: PeerRef): Promise<number> {
  const isOver = ({ peer, incarnation }: PeerRef) => {
    const { pred, succ } = window.benchRing?.snapshot() ?? {};
    const isIt = (ref?: PeerRef | null) => ref?.peer === peer && ref.incarnation === incarnation;
    return !isIt(pred) && !isIt(succ);
  };
  const what = 'the ring has closed behind the one that is gone';
  await Promise.all(tabs.map(tab => tab.waitFor(isOver, { arg: gone, timeoutMs: 60_000, what })));
  return performance.now();
}

/**
 * Until another tab runs the peer of one that is gone, and until that has handed everything over and
 * left; when either was. To be called before the one goes: what follows is over in some seconds.
 */
async function untilServed(tabs: readonly Tab[], peer: PeerId): Promise<[number, number]> {
  const isServing = (id: string) =>
    window.benchRing?.snapshot().hosted.some(one => one.id === id && one.status === 'serving');
  const what = 'another tab runs the peer';
  const state = () => window.benchRing?.snapshot().hosted;
  await Promise.any(
    tabs.map(tab => tab.waitFor(isServing, { arg: peer, timeoutMs: 60_000, what, state })),
  );
  const servedMs = performance.now();
  const hasLeft = (id: string) =>
    window.benchRing?.snapshot().hosted.every(one => one.id !== id) ?? false;
  const left = { arg: peer, timeoutMs: 60_000, what: 'the peer has left' };
  await Promise.all(tabs.map(tab => tab.waitFor(hasLeft, left)));
  return [servedMs, performance.now()];
}

/** Transfers between two of a thousand accounts, by so many clients spread over the tabs. */
async function measureLoad(tabs: readonly Tab[], clientCount: number): Promise<Row> {
  const loads = await Promise.all(
    tabs.map((tab, i) => {
      const own = Math.floor((clientCount + tabs.length - 1 - i) / tabs.length);
      const run = ([count, forMs]: readonly [number, number]) =>
        window.bench.transfers(count, forMs);
      return tab.evaluate(run, [own, LOAD_MS] as const);
    }),
  );
  const total = (name: keyof Load): number => sum(loads.map(load => load[name]));
  const [committed, runs, failed] = [total('committed'), total('runs'), total('failed')];
  const aborted = `${((100 * (runs - committed)) / Math.max(1, runs)).toFixed(1)} %`;
  return [
    `transfers between two of 1,000 accounts, ${clientCount === 1 ? 'one client' : `${clientCount} clients`}`,
    `${Math.round((1_000 * committed) / LOAD_MS)}/s`,
    `${aborted} of the runs aborted, ${failed === 0 ? 'no call' : `${failed} calls`} failed`,
  ];
}

/** A tab dies while it commits: how long another one waits for each key that it was writing. */
async function measureTakeover(victim: Tab, other: Tab): Promise<number[]> {
  const keys = Array.from({ length: KILLED.clients }, (_, i) => `taken over ${i}`);
  const run = ([some, forMs]: readonly [readonly string[], number]) =>
    window.bench.keepWriting(some, forMs);
  await victim.evaluate(run, [keys, 10 * KILLED.afterMs] as const);
  await sleep(KILLED.afterMs);
  await victim.kill();
  return other.evaluate(some => window.bench.writeOnce(some), keys);
}

async function measure(lab: Lab, tabCount: number, samples: number): Promise<Row[]> {
  const browser = await lab.launch({ profile: true });
  const tabs: Tab[] = [];
  const opened: number[] = [];
  const joins: number[] = [];
  const traffic: { messages: number; bytes: number }[] = [];
  for (let i = 0; i < tabCount; i++) {
    const tab = await openMember(lab, browser);
    tabs.push(tab);
    const figures = await tab.evaluate(() => {
      const counters: Readonly<Record<string, number>> =
        window.benchRing?.snapshot().counters ?? {};
      const { messagesIn, messagesOut, bytesIn, bytesOut } = counters;
      const messages = (messagesIn ?? 0) + (messagesOut ?? 0);
      return {
        messages,
        bytes: (bytesIn ?? 0) + (bytesOut ?? 0),
        openedMs: window.openedMs ?? 0,
        joinMs: window.joinMs ?? 0,
      };
    });
    await untilPerfect(tabs);
    if (i === 0) continue; // The founder waits for others to speak up: another thing.
    opened.push(figures.openedMs);
    joins.push(figures.joinMs);
    traffic.push(figures);
  }
  const latencies = await measureLatencies(tabs, samples);
  const transfers: Row[] = [];
  for (const clientCount of CLIENT_COUNTS) transfers.push(await measureLoad(tabs, clientCount));
  const closings: number[] = [];
  const returns: number[] = [];
  const leaves: number[] = [];
  while (tabs.length > Math.max(3, tabCount - 3)) {
    const [victim] = tabs.splice(Math.floor(tabs.length / 2), 1);
    const gone = await victim?.evaluate(() => window.benchRing?.snapshot().self);
    if (!victim || !gone) throw new Error('a tab has no place');
    const [closedMs, [servedMs, leftMs], crashedMs] = await Promise.all([
      untilClosed(tabs, gone),
      untilServed(tabs, gone.peer),
      victim.kill(),
    ]);
    closings.push(closedMs - crashedMs);
    returns.push(servedMs - crashedMs);
    leaves.push(leftMs - crashedMs);
    await untilPerfect(tabs);
  }
  const takeovers: number[] = [];
  for (let i = 0; i < KILLED.tabs && tabs.length > 2; i++) {
    const [other, victim] = [tabs[0]!, tabs.pop()!];
    takeovers.push(...(await measureTakeover(victim, other)));
    await untilPerfect(tabs);
  }
  return [
    ['page opened until joined', spread(opened), `${tabCount} tabs, one after the other`],
    ['`Tabring.join` until joined', spread(joins), 'the same tabs'],
    [
      'messages and bytes of the joining tab until then',
      `${Math.round(median(traffic.map(t => t.messages)))}, ${(median(traffic.map(t => t.bytes)) / 1024).toFixed(1)} KiB`,
      'median, both directions',
    ],
    ['tab killed until the ring has closed', spread(closings), 'detection included'],
    ['until its peer was back, run by another tab', spread(returns), 'one profile'],
    [
      'until that had handed everything over, and left',
      spread(leaves),
      `it waits ${ADOPTION_CONFIG.lingerMs / 1_000} s, for the tab to be loaded again`,
    ],
    [
      '`put` of a key that a tab was writing when it was killed',
      medianAndMost(takeovers),
      `${KILLED.tabs} tabs killed, each in the middle of ${KILLED.clients} commits`,
    ],
    ...latencies,
    ...transfers,
  ];
}

/** A peer that comes back to what its store holds: among others, and where it is all there is. */
async function measureOpening(lab: Lab): Promise<Row[]> {
  const browser = await lab.launch({ profile: true });
  const rows: Row[] = [];
  for (const count of [OPENED.tabs, 1]) {
    const tabs = await openRing(lab, browser, count, `of ${count}`);
    const [tab] = tabs as [Tab];
    await tab.evaluate(([items, lanes]) => window.bench.fill(items, lanes), [
      OPENED.items,
      OPENED.lanes,
    ] as const);
    const times: number[] = [];
    for (let i = 0; i < OPENED.repeats; i++) {
      await tab.page.reload();
      times.push(
        await tab.waitFor(() => window.servingMs, {
          timeoutMs: 60_000,
          what: 'every cell of the tab is active again',
          state: () => window.benchRing?.snapshot().replicas,
        }),
      );
      // What was decided in the last moments comes back with its locks, whose end is asked for.
      await tab.waitFor(items => window.benchRing?.snapshot().replicas.items === items, {
        arg: OPENED.items,
        timeoutMs: 30_000,
        what: 'the tab has all items',
        state: () => window.benchRing?.snapshot().replicas,
      });
      await untilPerfect(tabs);
    }
    rows.push([
      'tab loaded again until all its cells answer',
      medianAndMost(times),
      `${OPENED.items.toLocaleString('en')} items in its store, ${count === 1 ? 'no other tab' : `${count} tabs`}`,
    ]);
    await Promise.all(tabs.map(one => one.close()));
  }
  return rows;
}

async function measureRest(lab: Lab, tabCount: number): Promise<Row[]> {
  const browser = await lab.launch({ profile: true });
  const tabs = await openRing(lab, browser, tabCount);
  return measureQuiet({
    browser,
    tabs,
    open: () => openMember(lab, browser),
    openBare: () => openTab(browser, BARE_PAGE, () => window.storedMs !== undefined),
    settled: () => untilPerfect(tabs),
  });
}

/** Measures real tabs of one browser: these parts, or all. Returns a Markdown table. */
export async function measureTabs(
  { tabs, samples }: BenchOptions,
  names?: readonly string[],
): Promise<string> {
  const ringIn = async (lab: Lab): Promise<Tab[]> =>
    openRing(lab, await lab.launch({ profile: true }), tabs);
  const all: Record<string, Part> = {
    rest: lab => measureRest(lab, tabs),
    calls: lab => measure(lab, tabs, samples),
    writes: async lab => {
      const ring = await ringIn(lab);
      return [...(await measureWrites(ring)), await measureHotKey(ring)];
    },
    import: async lab => measureImport(await ringIn(lab)),
    reload: measureOpening,
  };
  const parts = (names ?? Object.keys(all)).map(name => named('PART', all, name));
  const rows = await inLabs([PAGE, BARE_PAGE], parts, { signaling: true });
  return table(['What', 'Measured', 'In relation'], rows);
}
