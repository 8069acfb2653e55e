import { setTimeout as wait } from 'node:timers/promises';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import type { Figures } from './comparison.ts';
import { inTime } from './in-time.ts';
import type {} from './pages/page.ts';

/** What is measured, in the order of the table's rows. */
export const MEASURES = {
  joinBeside: 'joining 7 others, some of them in the same browser',
  joinApart: 'joining 7 others, all of them in other browsers',
  editBeside: 'an edit, until another tab of the same browser knows it',
  editApart: 'an edit, until a tab of another browser knows it',
  writesOfOne: 'one tab writes, one after the other',
  writesOfAll: 'all 8 tabs write, each one after the other',
  thousand: '1,000 records at once, until another browser has all',
} as const;

/** Tabs of the group, in two browsers by turns. */
const TAB_COUNT = 8;
const JOIN_COUNT = 3;
const EDIT_COUNT = 30;
/** Long enough that no edit waits for the one before. */
const EDIT_REST_MS = 50;
const WRITE_MS = 5_000;
/** Where nothing is confirmed, writers would be far ahead of their readers. */
const WRITE_COUNT_MAX = 5_000;
const RECORD_COUNT = 1_000;

/** Others have noticed by then that somebody has left, and have done what there is to do. */
const SETTLE_MS = 2_000;

const WARM_UP_COUNT = 5;

type Group = {
  readonly tabs: readonly Tab[];
  /** Whether the library says when others have a write. */
  readonly isConfirming: boolean;
};

const namesOf = (what: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${what} ${i}`);

/** Opens a tab, which joins a group of so many others; how long that took. */
async function open(
  browser: TabBrowser,
  address: string,
  otherCount: number,
): Promise<{ tab: Tab; joinMs: number }> {
  const tab = await browser.openTab('/page.html');
  const join = ([server, count]: readonly [string, number]) =>
    window.participant.join(server, count);
  const joinMs = await inTime(tab.evaluate(join, [address, otherCount] as const));
  return { tab, joinMs: joinMs ?? Infinity };
}

/** From the beginning of each of some edits in one tab until another one knew of it. */
async function measureEdits(from: Tab, to: Tab, what: string): Promise<number[]> {
  const keys = namesOf(what, EDIT_COUNT);
  await to.evaluate(all => window.participant.watch(all), keys);
  const edit = ([all, restMs]: readonly [readonly string[], number]) =>
    window.participant.edit(all, restMs);
  const began = await from.evaluate(edit, [keys, EDIT_REST_MS] as const);
  const seen = await inTime(to.evaluate(() => window.participant.seen()));
  return began.map((beganMs, i) => (seen?.[i] ?? Infinity) - beganMs);
}

/**
 * Writes a second of so many tabs, each of which writes one after the other: from the beginning until
 * the last write of each is confirmed, or else until the next tab, which is in the other browser,
 * knows it.
 */
async function measureWrites(group: Group, writerCount: number): Promise<number> {
  const { tabs, isConfirming } = group;
  const pairs = tabs.slice(0, writerCount).map((writer, i) => {
    const reader = tabs[(i + 1) % tabs.length] ?? writer;
    return { writer, reader, last: `last of ${i}, ${writerCount} writing` };
  });
  const watch = ({ reader, last }: (typeof pairs)[number]) =>
    reader.evaluate(key => window.participant.watch([key]), last);
  if (!isConfirming) await Promise.all(pairs.map(watch));
  const write = ([last, forMs, countMax]: readonly [string, number, number]) =>
    window.participant.writeOn(last, forMs, countMax);
  const run = async () => {
    const written = await Promise.all(
      pairs.map(({ writer, last }) =>
        writer.evaluate(write, [last, WRITE_MS, WRITE_COUNT_MAX] as const),
      ),
    );
    const ended = isConfirming
      ? written.map(({ endedMs }) => endedMs)
      : await Promise.all(
          pairs.map(({ reader }) => reader.evaluate(() => window.participant.seen())),
        );
    const count = written.reduce((sum, one) => sum + one.count, 0);
    const beganMs = Math.min(...written.map(one => one.beganMs));
    return (1_000 * count) / (Math.max(...ended.flat()) - beganMs);
  };
  return (await inTime(run())) ?? 0;
}

/** From handing over many records in one tab until another one knew all of them. */
async function measureThousand(group: Group, from: Tab, to: Tab): Promise<number> {
  const keys = namesOf('record', RECORD_COUNT);
  const watch = () => to.evaluate(all => window.participant.watchAll(all), keys);
  const run = async () => {
    if (!group.isConfirming) await watch();
    const beganMs = await from.evaluate(all => window.participant.writeAll(all), keys);
    // What is confirmed can be read; to ask for it before would only be in the writer's way.
    if (group.isConfirming) await watch();
    const [seenMs = NaN] = await to.evaluate(() => window.participant.seen());
    return seenMs - beganMs;
  };
  return (await inTime(run())) ?? Infinity;
}

/** The first use of a link may have to open it: every tab has written, and read what the next one wrote. */
async function warmUp({ tabs }: Group): Promise<void> {
  const edit = ([keys, restMs]: readonly [readonly string[], number]) =>
    window.participant.edit(keys, restMs);
  const names = tabs.map((_, i) => namesOf(`first of ${i}`, WARM_UP_COUNT));
  await Promise.all(tabs.map((tab, i) => tab.evaluate(edit, [names[i] ?? [], 0] as const)));
  await Promise.all(
    tabs.map(async (tab, i) => {
      await tab.evaluate(
        keys => window.participant.watch(keys),
        names[(i + 1) % names.length] ?? [],
      );
      await tab.evaluate(() => window.participant.seen());
    }),
  );
}

/** Measures a group of tabs once, in the same way whatever library it is that they use. */
export async function measureRound(
  lab: Lab,
  address: string,
  isConfirming: boolean,
): Promise<Figures<keyof typeof MEASURES>> {
  const launch = () => lab.launch({ profile: true });
  const [here, there, elsewhere] = [await launch(), await launch(), await launch()];
  const tabs: Tab[] = [];
  const add = async () => {
    const browser = tabs.length % 2 === 0 ? here : there;
    const { tab, joinMs } = await open(browser, address, tabs.length);
    if (joinMs === Infinity) throw new Error(`tab ${tabs.length + 1} of the group never joined`);
    tabs.push(tab);
  };
  while (tabs.length < TAB_COUNT - 1) await add();
  const joins = async (browser: TabBrowser) => {
    const times: number[] = [];
    for (let i = 0; i < JOIN_COUNT; i++) {
      await wait(SETTLE_MS);
      const { tab, joinMs } = await open(browser, address, tabs.length);
      times.push(joinMs);
      if (joinMs < Infinity) await tab.evaluate(() => window.participant.leave());
      await tab.close();
    }
    return times;
  };
  const joinBeside = await joins(here);
  const joinApart = await joins(elsewhere);
  await elsewhere.close();
  await add();
  const group: Group = { tabs, isConfirming };
  await inTime(warmUp(group));
  await wait(SETTLE_MS);
  const [first, apart, beside] = tabs as [Tab, Tab, Tab];
  return {
    joinBeside,
    joinApart,
    editBeside: await measureEdits(first, beside, 'beside'),
    editApart: await measureEdits(first, apart, 'apart'),
    writesOfOne: [await measureWrites(group, 1)],
    writesOfAll: [await measureWrites(group, tabs.length)],
    // The last one: where it is not over in time it goes on.
    thousand: [await measureThousand(group, first, apart)],
  };
}
