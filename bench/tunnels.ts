import type { Page } from 'playwright-core';
import type { Lab } from '../scripts/lab/lab.ts';
import type { TestNetwork } from '../src/testing/index.ts';
import { isolatedClass } from './isolated-class.ts';
import { inLabs } from './lab.ts';
import type {} from './pages/tunnels.ts';
import { median } from './quantile.ts';
import { table, type Row } from './table.ts';

const PAGE = 'bench/pages/tunnels.html';
const ROUND_COUNT = 5;

/** The delay in each direction between a person and the server. */
const DELAY_MS = 25;
const UPLOAD_BYTES = 20_000_000;

/** What tunnels cost in real tabs, with the real server. */
export async function measure(): Promise<string> {
  const rows = await inLabs([PAGE], [joins, upload, lab => isolatedClass(lab, PAGE)], {
    signaling: ['--grace-ms', '0'],
  });
  return table(['With tunnels', 'Measured', 'Target'], rows);
}

async function open(net: TestNetwork, network: string, isBlocked: boolean): Promise<Page> {
  const person = await net.person();
  await person.delay(DELAY_MS);
  if (isBlocked) await person.blockWebRtc();
  const page = await person.open(`/${PAGE}?${network}`);
  await page.evaluate(async () => void (await window.club));
  return page;
}

async function joins(lab: Lab): Promise<Row[]> {
  const net = await lab.network();
  const times = { direct: [] as number[], tunnel: [] as number[] };
  for (let round = 0; round < ROUND_COUNT; round++) {
    for (const kind of ['direct', 'tunnel'] as const) {
      const first = await open(net, kind + round, false);
      const second = await open(net, kind + round, kind === 'tunnel');
      times[kind].push(await second.evaluate(async () => (await window.club).joinMs));
      await Promise.all([first.close(), second.close()]);
    }
  }
  const [direct, tunnel] = [times.direct, times.tunnel].map(ms => (median(ms) / 1_000).toFixed(1));
  return [['`join` of a second person', `${tunnel} s; by WebRTC ${direct} s`, '1 s more']];
}

async function upload(lab: Lab): Promise<Row[]> {
  const net = await lab.network();
  const [reader, writer] = [await open(net, 'upload', false), await open(net, 'upload', true)];
  await net.settled();
  const put = (): Promise<number> =>
    writer.evaluate(async () => {
      const beganMs = performance.now();
      await (await window.club).ring.put('k', beganMs);
      return performance.now() - beganMs;
    });
  const idle: number[] = [];
  while (idle.length < 10) idle.push(await put());
  const id = await writer.evaluate(async size => {
    const parts = Array.from({ length: size / 50_000 }, () =>
      crypto.getRandomValues(new Uint8Array(50_000)),
    );
    return (await (await (await window.club).files()).add(new Blob(parts))).id;
  }, UPLOAD_BYTES);
  const beganMs = performance.now();
  const state = { seconds: 0 };
  const reading = reader
    .evaluate(async file => void (await (await (await window.club).files()).blob(file)), id)
    .finally(() => (state.seconds = (performance.now() - beganMs) / 1_000));
  const busy: number[] = [];
  while (state.seconds === 0) busy.push(await put());
  await reading;
  const [usual, beside, most] = [median(idle), median(busy), Math.max(...busy)].map(Math.round);
  return [
    ['`put` beside an upload', `${beside} ms, at most ${most} ms; alone ${usual} ms`, '500 ms'],
    ['That upload of 20 MB', `${state.seconds.toFixed(1)} s`, ''],
  ];
}
