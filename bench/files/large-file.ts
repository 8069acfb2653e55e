import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { Lab, TabBrowser } from '../../scripts/lab/lab.ts';
import type { Row } from '../table.ts';
import { addTo, hasContent, killHalfWay, MIB, openSwarm, untilSettled } from './tabs.ts';

const SAMPLE_MS = 250;

function statusOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/status`, 'utf8');
  } catch {
    return ''; // The process has ended meanwhile.
  }
}

/** The anonymous and shared memory of all processes of each browser, in MB. It needs Linux. */
function memoryOf(browsers: readonly TabBrowser[]): number[] {
  const processes = readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(pid => {
      const status = statusOf(pid);
      const field = (name: string): number =>
        Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(status)?.[1] ?? 0);
      return { pid: Number(pid), parent: field('PPid'), kib: field('RssAnon') + field('RssShmem') };
    });
  const kibOf = (pid: number): number =>
    processes.reduce(
      (sum, each) =>
        sum + (each.pid === pid ? each.kib : each.parent === pid ? kibOf(each.pid) : 0),
      0,
    );
  return browsers.map(({ pid }) => (kibOf(pid) * 1_024) / 1e6);
}

/** By how much the memory of each browser exceeds its first reading during the work, at most. */
async function growthDuring(browsers: TabBrowser[], work: () => Promise<void>): Promise<string> {
  const samples = [memoryOf(browsers)];
  const timer = setInterval(() => samples.push(memoryOf(browsers)), SAMPLE_MS);
  await work().finally(() => clearInterval(timer));
  const growthOf = (i: number): number => Math.max(...samples.map(s => s[i]!)) - samples[0]![i]!;
  return browsers.map((_, i) => `${Math.round(growthOf(i))} MB`).join(', ');
}

/** Measures the memory for one large file, and kills the reader of another. */
export async function largeFile(
  lab: Lab,
  sizes: { readonly largeBytes: number; readonly killedBytes: number },
): Promise<Row[]> {
  const [first, second] = [
    await lab.launch({ profile: true }),
    await lab.launch({ profile: true }),
  ];
  const [seed, reader] = [await openSwarm(lab, first), await openSwarm(lab, second)];
  await untilSettled([seed, reader]);
  const content = { size: sizes.largeBytes, seed: 1 };
  const growth = existsSync('/proc/self/status')
    ? await growthDuring([first, second], async () => {
        const isSame = await hasContent(reader, await addTo(seed, content), content);
        if (!isSame) throw new Error('the file has arrived with other content');
      })
    : 'not run: needs Linux';
  console.error(`more memory: ${growth}`); // Progress.
  const tabs = { seed, reader, reopen: () => openSwarm(lab, second) };
  const { twiceRatio } = await killHalfWay(tabs, { size: sizes.killedBytes, seed: 2 });
  return [
    [
      `${content.size / MIB} MiB added and read as a stream: more memory in sender, receiver`,
      growth,
      '< 150 MB',
    ],
    [
      `the reader of ${sizes.killedBytes / MIB} MiB is killed half way: sent twice`,
      `${(100 * twiceRatio).toFixed(1)} %`,
      '< 5 %',
    ],
  ];
}
