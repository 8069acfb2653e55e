import type { Page } from 'playwright-core';
import type { Lab } from '../scripts/lab/lab.ts';
import type { Person } from '../src/testing/index.ts';
import { inLabs } from './lab.ts';
import type {} from './pages/vault.ts';
import { median } from './quantile.ts';
import { table, type Row } from './table.ts';

const PAGE = 'bench/pages/vault.html';
const ROUND_COUNT = 3;

/** The delay in each direction between a lone person and the server. */
const DELAY_MS = 50;

/** What a vault costs in real tabs, with the real server. */
export async function measure(): Promise<string> {
  const rows = await inLabs([PAGE], [takeovers, lonePuts], {
    signaling: ['--grace-ms', '0'],
  });
  return table(['With a vault', 'Measured', 'Target'], rows);
}

async function open(person: Person, network: string): Promise<Page> {
  const page = await person.open(`/${PAGE}?${network}`);
  await page.evaluate(async () => void (await window.family));
  return page;
}

/** The page's code stands still, while its sockets stay open. */
async function putToSleep(page: Page): Promise<void> {
  const session = await page.context().newCDPSession(page);
  await session.send('Debugger.enable');
  await session.send('Debugger.pause');
}

async function* takeovers(lab: Lab): AsyncGenerator<Row> {
  const ends = [
    ['closed', (page: Page) => page.close(), '1 s'],
    ['sleeping', putToSleep, '6 s'],
  ] as const;
  const net = await lab.network();
  for (const [name, end, target] of ends) {
    const times: number[] = [];
    for (let round = 0; round < ROUND_COUNT; round++) {
      const runner = await open(await net.person(), name + round);
      const other = await open(await net.person(), name + round);
      await net.settled();
      await end(runner);
      const beganMs = performance.now();
      await other.evaluate(async () =>
        (await window.family).ring.put('k', 1, { timeoutMs: 30_000 }),
      );
      times.push(performance.now() - beganMs);
      await Promise.all([runner.close(), other.close()]);
    }
    yield [
      `First \`put\` after a ${name} runner`,
      `${(median(times) / 1_000).toFixed(1)} s`,
      target,
    ];
  }
}

async function lonePuts(lab: Lab): Promise<Row[]> {
  const net = await lab.network();
  const ann = await net.person();
  const page = await open(ann, 'puts');
  await net.settled();
  const time = (): Promise<number[]> =>
    page.evaluate(async () => {
      const { ring } = await window.family;
      const times: number[] = [];
      for (let i = 0; i < 50; i++) {
        const beganMs = performance.now();
        await ring.put(`k${i % 5}`, i);
        times.push(performance.now() - beganMs);
      }
      return times;
    });
  const nearMs = median(await time());
  await ann.delay(DELAY_MS);
  const tripCount = (median(await time()) - nearMs) / (2 * DELAY_MS);
  return [
    [
      "A lone person's `put`",
      `${nearMs.toFixed(0)} ms and ${tripCount.toFixed(1)} round trips`,
      '1 round trip',
    ],
  ];
}
