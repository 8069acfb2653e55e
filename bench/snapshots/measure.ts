import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lab, TabBrowser } from '../../scripts/lab/lab.ts';
import { inLabs, openTab } from '../lab.ts';
import { ms } from '../quantile.ts';
import { table, type Row } from '../table.ts';
import type {} from './page.ts';

const PAGE = 'bench/snapshots/page.html';
const FILL_COUNT = 10_000;
const SAMPLE_MS = 50;

/** The size for which the targets of time and memory are set. */
const TARGET_COUNT = 100_000;

type Times = { readonly backUpMs: number; readonly restoreMs: number };

/** Backs up and restores a tenth of the rows, and then all of them. Resolves to a Markdown table. Linux only. */
export async function measure(count = TARGET_COUNT): Promise<string> {
  const times: Times[] = [];
  const parts = [Math.ceil(count / 10), count].map(size => (lab: Lab) => run(lab, size, times));
  const rows = await inLabs([PAGE], parts, { signaling: ['--grace-ms', '0'] });
  const [few, many] = times as [Times, Times];
  const factor = (name: keyof Times): string => `${(many[name] / few[name]).toFixed(1)} times`;
  rows.push(
    ['ten times the rows: the backup takes', factor('backUpMs'), '12 times'],
    ['ten times the rows: the restore takes', factor('restoreMs'), '12 times'],
  );
  return table(['snapshots', 'result', 'target'], rows);
}

/** An always-on peer has the rows and keeps writing. A guest in another browser backs up, and then restores. */
async function* run(lab: Lab, count: number, times: Times[]): AsyncGenerator<Row> {
  const { url: signaling } = lab.signaling;
  const [server, client] = [
    await lab.launch({ profile: true }),
    await lab.launch({ profile: true }),
  ];
  const open = (browser: TabBrowser) => openTab(browser, PAGE, () => 'snapshotsBench' in window);
  const [owner, guest] = [await open(server), await open(client)];
  const network = 'snapshots';
  await owner.evaluate(given => window.snapshotsBench.join({ ...given, role: 'always-on' }), {
    network,
    signaling,
  });
  for (let from = 0; from < count; from += FILL_COUNT) {
    const range = [from, Math.min(count, from + FILL_COUNT)] as const;
    await owner.evaluate(given => window.snapshotsBench.fill(...given), range);
  }
  await guest.evaluate(given => window.snapshotsBench.join({ ...given, role: 'guest' }), {
    network,
    signaling,
  });
  const longestWrite = async <T>(job: () => Promise<T>): Promise<[T, number]> => {
    await owner.evaluate(() => window.snapshotsBench.startWriting());
    return [await job(), await owner.evaluate(() => window.snapshotsBench.stopWriting())];
  };
  await sleep(12_000); // The compaction of the new rows begins after ten seconds.
  const [, usualMs] = await longestWrite(() => sleep(3_000));
  const [[backUpMs, [atOwner, atGuest]], pauseMs] = await longestWrite(() =>
    withMemory([server, client], () => guest.evaluate(() => window.snapshotsBench.backUp())),
  );
  await Promise.all([server.close(), guest.close()]);
  const fresh = await open(client);
  const [restoreMs, [atRestore]] = await withMemory([client], () =>
    fresh.evaluate(() => window.snapshotsBench.restore('copy')),
  );
  const startMs = await fresh.evaluate(async last => {
    const joinMs = await window.snapshotsBench.join({ network: 'copy' });
    return joinMs + (await window.snapshotsBench.read(last));
  }, count - 1);
  await fresh.evaluate(all => window.snapshotsBench.check(all), count);
  times.push({ backUpMs, restoreMs: restoreMs + startMs });
  const rows = `${count.toLocaleString('en')} rows`;
  const target = (text: string): string => (count === TARGET_COUNT ? text : '');
  yield [`${rows}: backup`, ms(backUpMs), target('30 s')];
  yield ['longest `put` during it; without a backup', `${ms(pauseMs)}; ${ms(usualMs)}`, '200 ms'];
  yield [
    'additional memory of the owner; of the guest',
    `${atOwner}; ${atGuest}`,
    target('200 MB'),
  ];
  yield [`${rows}: restore, until the first read`, ms(restoreMs + startMs), target('60 s')];
  yield ['additional memory of `restore`', `${atRestore}`, target('200 MB')];
}

/** Runs the job, and finds by how much the private memory of each browser's pages grows at most. */
async function withMemory<T>(
  browsers: readonly TabBrowser[],
  job: () => Promise<T>,
): Promise<[T, string[]]> {
  const pids = await Promise.all(browsers.map(browser => browser.rendererPids()));
  const sample = (): number[] => pids.map(own => own.reduce((sum, pid) => sum + bytesOf(pid), 0));
  const samples = [sample()];
  const timer = setInterval(() => samples.push(sample()), SAMPLE_MS);
  const result = await job().finally(() => clearInterval(timer));
  const growth = pids.map((_, i) => {
    const [first = 0, ...later] = samples.map(all => all[i] ?? 0);
    return `${Math.round((Math.max(first, ...later) - first) / 1e6)} MB`;
  });
  return [result, growth];
}

/** 0 for a process that has ended, such as a spare one. */
function bytesOf(pid: number): number {
  try {
    return (
      Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0) * 1_024
    );
  } catch {
    return 0;
  }
}
