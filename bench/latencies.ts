import type { Tab } from '../scripts/lab/lab.ts';
import type { Row } from './table.ts';
import { median, ms, spread } from './quantile.ts';

/** Runs of all calls and their floors, by turns: the speed of a machine drifts, and a browser compiles as it goes. */
const RUN_COUNT = 7;

type Run = Awaited<ReturnType<typeof measureRun>>;

async function measureRun(tabs: readonly Tab[], samples: number, key: string) {
  const [a, b] = tabs as [Tab, Tab];
  const offer = await a.evaluate(() => window.bench.offer());
  const answer = await b.evaluate(text => window.bench.answer(text), offer);
  const ping = ([text, count]: readonly [string, number]) => window.bench.ping(text, count);
  const pings = await a.evaluate(ping, [answer, samples] as const);
  const diskOf = (tab: Tab) => tab.evaluate(count => window.bench.diskPuts(count), samples);
  const disk = await diskOf(a);
  // An owner is never the only one that writes.
  const together = (await Promise.all(tabs.slice(0, 4).map(diskOf))).flat();
  const puts = await a.evaluate(count => window.bench.puts(count), samples);
  const gets = await a.evaluate(count => window.bench.gets(count), samples);
  const local = await a.evaluate(count => window.bench.localGets(count), samples);
  await b.evaluate(args => window.bench.hear(...args), [key, samples] as const);
  const told = await a.evaluate(args => window.bench.tell(...args), [key, samples] as const);
  const heard = await b.evaluate(() => window.heardMs);
  const seen = told.map((beganMs, i) => (heard[i] ?? NaN) - beganMs);
  const oneKey = await a.evaluate(count => window.bench.transactions(count, 1), samples);
  const twoKeys = await a.evaluate(count => window.bench.transactions(count, 2), samples);
  // Among eight tabs half of all pairs have the same owners: the median of all falls between two kinds.
  const isSame = await a.evaluate(count => window.bench.haveSameOwners(count), samples);
  const same = twoKeys.filter((_, i) => isSame[i]);
  const apart = twoKeys.filter((_, i) => !isSame[i]);
  return { pings, disk, together, puts, gets, local, seen, oneKey, twoKeys, same, apart };
}

/** How long single calls take, each in relation to its floor in the same run. */
export async function measureLatencies(tabs: readonly Tab[], samples: number): Promise<Row[]> {
  const runs: Run[] = [];
  for (let i = 0; i < RUN_COUNT; i++) runs.push(await measureRun(tabs, samples, `told ${i}`));
  const all = (name: keyof Run): string => spread(runs.flatMap(run => run[name]));
  const ratio = (name: keyof Run, floors: readonly (keyof Run)[], among = runs): string => {
    const floorOf = (run: Run) => floors.reduce((sum, floor) => sum + median(run[floor]), 0);
    return median(among.map(run => median(run[name]) / floorOf(run))).toFixed(1);
  };
  const floor = ['pings', 'together'] as const;
  const inPuts = (name: keyof Run): string => `${ratio(name, ['puts'])} times a \`put\``;
  const twoKeysRow = (what: string, name: keyof Run): Row[] => {
    if (runs.some(run => run[name].length === 0)) return []; // Four tabs own all keys alike.
    return [[what, all(name), `${inPuts(name)}, ${ratio(name, floor)} times its floor`]];
  };
  return [
    ['bare data channel, round trip of 100 bytes', all('pings'), 'floor'],
    ['bare IndexedDB put of 100 bytes, strict', all('disk'), 'floor'],
    ['the same while four tabs do so', all('together'), 'floor'],
    [
      '`put` of 100 bytes',
      all('puts'),
      `${ratio('puts', floor)} times a round trip and such a write of four tabs; median of ${RUN_COUNT} runs`,
    ],
    [
      `the first ${samples} of them, in tabs that have just been opened`,
      ms(median(runs[0]!.puts)),
      `${ratio('puts', floor, runs.slice(0, 1))} times that floor`,
    ],
    ['until another tab is told of a change', all('seen'), inPuts('seen')],
    ['`get`', all('gets'), `${ratio('gets', ['pings'])} round trips`],
    ["`get` with `consistency: 'local'`", all('local'), `${ratio('local', ['pings'])} round trips`],
    ['transaction that reads and writes one key', all('oneKey'), inPuts('oneKey')],
    ...twoKeysRow('transaction that reads and writes 2 keys', 'twoKeys'),
    ...twoKeysRow('those whose keys have the same owners', 'same'),
    ...twoKeysRow('those whose keys have different owners', 'apart'),
  ];
}
