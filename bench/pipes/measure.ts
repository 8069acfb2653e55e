import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { withLab, type Lab, type Tab } from '../../scripts/lab/lab.ts';
import { ROOT } from '../../scripts/root.ts';
import { median, ms, quantile } from '../quantile.ts';
import { withBuilt } from '../lab.ts';
import { table, type Row } from '../table.ts';
import type { SlowLineFigures } from './slow-line.ts';
import { joined, PAGE, pageUrl, settled, type Member } from './tabs.ts';

export type Size = {
  readonly transferBytes: number;
  readonly roundCount: number;
  readonly slowLineMs: number;
};

const FULL: Size = { transferBytes: 32 * 2 ** 20, roundCount: 5, slowLineMs: 60_000 };

/** Measures pipes between real browsers. Resolves to a Markdown table. */
export async function measure(size: Size = FULL): Promise<string> {
  return withBuilt([PAGE], async folder => {
    const rows = await withLab({ folder, signaling: true }, lab => betweenBrowsers(lab, size));
    rows.push(...(await throughSlowLine(folder, size)));
    return table(['pipes', 'result', 'target'], rows);
  });
}

async function betweenBrowsers(lab: Lab, size: Size): Promise<Row[]> {
  const [first, second] = [await lab.launch(), await lab.launch()];
  const sender = await joined(await first.openTab(pageUrl(lab)));
  const receiver = await joined(await second.openTab(pageUrl(lab)));
  await settled([sender, receiver]);
  const rows = [...(await rates(sender, receiver, size)), await stoppedReader(sender, receiver)];
  const endsMs: number[] = [];
  while (endsMs.length < size.roundCount) {
    const victim = await joined(await second.openTab(pageUrl(lab), await second.newContext()));
    endsMs.push(await endByKill(sender, victim));
  }
  const result = `${ms(median(endsMs))}, at most ${ms(Math.max(...endsMs))}`;
  return [...rows, ['a killed tab ends an idle pipe after', result, '2,000 ms']];
}

async function rates(sender: Member, receiver: Member, size: Size): Promise<Row[]> {
  const { tab } = sender;
  const offer = await tab.evaluate(() => window.pipeBench.describe(null));
  const answer = await receiver.tab.evaluate(sdp => window.pipeBench.describe(sdp), offer);
  await tab.evaluate(sdp => window.pipeBench.openBare(sdp), answer);
  const rows: Row[] = [];
  for (const kib of [16, 64]) {
    const transfer = { bytes: size.transferBytes, messageBytes: kib * 1024 };
    const [bare, pipe]: [number[], number[]] = [[], []];
    while (pipe.length < size.roundCount) {
      bare.push(await tab.evaluate(given => window.pipeBench.overBare(given), transfer));
      const args = [receiver.id, transfer] as const;
      pipe.push(await tab.evaluate(given => window.pipeBench.overPipe(...given), args));
    }
    const ratio = (median(pipe) / median(bare)).toFixed(2);
    const result = `${ratio} × (${median(pipe).toFixed(1)} and ${median(bare).toFixed(1)} MB/s)`;
    rows.push([`rate relative to a bare data channel, messages of ${kib} KiB`, result, '≥ 0.85 ×']);
  }
  return rows;
}

/** The page's JavaScript heap and array buffers after a garbage collection, in MB. */
async function memoryOf({ page }: Tab): Promise<number> {
  const session = await page.context().newCDPSession(page);
  // Buffers are freed after the collection that finds them.
  for (let i = 0; i < 2; i++) await session.send('HeapProfiler.collectGarbage');
  const { usedSize, backingStorageSize } = await session.send('Runtime.getHeapUsage');
  await session.detach();
  return (usedSize + backingStorageSize) / 1e6;
}

async function stoppedReader(sender: Member, receiver: Member): Promise<Row> {
  const both = (): Promise<number[]> => Promise.all([sender.tab, receiver.tab].map(memoryOf));
  const before = await both();
  await sender.tab.evaluate(peer => window.pipeBench.flood(peer, 'unread'), receiver.id);
  await sender.tab.waitFor(() => window.pipeBench.ring.snapshot().pipes![0]!.queuedMs > 3_000);
  const grown = (await both()).map((after, i) => `${(after - before[i]!).toFixed(1)} MB`);
  return ['more memory in sender and receiver when the reader stops', grown.join(', '), '< 4 MB'];
}

async function endByKill({ tab }: Member, victim: Member): Promise<number> {
  const pipe = await tab.page.evaluateHandle(
    peer => window.pipeBench.ring.connect(peer, 'sink'),
    victim.id,
  );
  const ended = pipe.evaluate(({ closed }) => closed).then(() => performance.now());
  const killedMs = await victim.tab.kill();
  return (await ended) - killedMs;
}

async function throughSlowLine(folder: string, { slowLineMs }: Size): Promise<Row[]> {
  const what = `a full pipe through 2 Mbit/s for ${slowLineMs / 1_000} s`;
  if (spawnSync('unshare', ['--net', '--mount', 'tc', 'qdisc']).status !== 0) {
    return [[what, 'not run: needs root, network namespaces and iproute2', '']];
  }
  const script = [join(ROOT, 'bench/pipes/slow-line.ts'), folder, String(slowLineMs)];
  const command = ['--net', '--mount', process.execPath, ...process.execArgv, ...script];
  const { stdout } = await promisify(execFile)('unshare', command);
  const { idleMs, fullMs, kbps, suspicions, lossRatio } = JSON.parse(stdout) as SlowLineFigures;
  const times = (all: readonly number[]): string =>
    `${ms(median(all))}, ${ms(quantile(all, 0.95))}, ${ms(Math.max(...all))}`;
  return [
    [`${what}: its rate`, `${Math.round(kbps)} kbit/s`, ''],
    ['packets that the line dropped', `${(100 * lossRatio).toFixed(2)} %`, ''],
    ['suspicions meanwhile, in all four tabs', String(suspicions), '0'],
    ['`get` of the sender meanwhile: median, 95 %, slowest', times(fullMs), '95 % < 300 ms'],
    ['the same without the pipe', times(idleMs), ''],
  ];
}
