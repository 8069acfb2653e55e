import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Firefox, WITH_FIREFOX, type AnyTab } from '../firefox-browser.ts';
import { Lab, NO_GRACE } from '../harness.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { ringPath } from '../rings.ts';

const WAIT_MS = 30_000;
const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);
const FILL = `Promise.all(${JSON.stringify(KEYS)}.map(key => ring.put(key, key)))`;
const READ = `Promise.all(${JSON.stringify(KEYS)}.map(key => ring.get(key)))`;

async function until(tab: AnyTab, expression: string, expected: unknown): Promise<void> {
  const isRight = (value: unknown): boolean => isDeepStrictEqual(value, expected);
  const last = await untilTrue(() => tab.evaluate(expression), isRight, WAIT_MS);
  assert.deepEqual(last, expected, `${expression} is ${JSON.stringify(last)}`);
}

async function join(tab: AnyTab, options: object): Promise<AnyTab> {
  await until(tab, `'Tabring' in window`, true);
  await tab.evaluate(
    `Tabring.join(${JSON.stringify(options)}).then(ring => void (window.ring = ring))`,
  );
  return tab;
}

describe('Firefox', () => {
  let lab: Lab;
  let firefox: Firefox;
  const PAGE = ringPath({ wait: '1' });
  const inFirefox = (): Promise<AnyTab> => firefox.openTab(new URL(PAGE, lab.url).href);
  const inChromium = async (): Promise<AnyTab> => {
    const tab = await (lab.browsers[0] ?? (await lab.launch())).openTab(PAGE);
    return { evaluate: expression => tab.page.evaluate(expression), close: () => tab.close() };
  };

  before(async () => {
    if (WITH_FIREFOX.skip) return;
    lab = await Lab.start(NO_GRACE);
    firefox = await Firefox.launch();
  });
  after(() => Promise.all([firefox?.close(), lab?.close()]));

  it(
    'refuses a nested transaction before the first await, and no other',
    WITH_FIREFOX,
    async () => {
      const tab = await join(await inFirefox(), { network: 'nested', store: 'memory' });
      const codes = await tab.evaluate(`(() => {
      const write = key => ring.transaction(tx => tx.put(key, 1));
      const calls = [
        ring.transaction(() => write('nested')),
        ring.transaction(() => ring.transaction(tx => tx.get('a'))),
        ring.transaction(() => new Promise(resolve => setTimeout(() => resolve(write('timer'))))),
        write('beside'),
      ];
      return Promise.all(calls.map(call => call.then(() => 'done', error => error.code)));
    })()`);
      assert.deepEqual(codes, ['invalid-argument', 'done', 'done', 'done']);
      await tab.close();
    },
  );

  it(
    'shares data among its tabs, and has it after all of them were closed',
    WITH_FIREFOX,
    async () => {
      const options = { network: 'alone' };
      const first = await join(await inFirefox(), options);
      const second = await join(await inFirefox(), options);
      await first.evaluate(FILL);
      assert.deepEqual(await second.evaluate(READ), KEYS);
      await first.close();
      await second.evaluate(`ring.put('later', 1)`);
      await second.close();
      const next = await join(await inFirefox(), options);
      assert.deepEqual(await next.evaluate(READ), KEYS);
      assert.equal(await next.evaluate(`ring.get('later')`), 1);
      await next.close();
    },
  );

  it(
    'shares transactions and large values with Chromium, and outlasts its tab',
    WITH_FIREFOX,
    async () => {
      const options = {
        network: 'mixed',
        signaling: lab.signaling.url,
        secret: 'closed',
        role: 'member',
      };
      const own = await join(await inFirefox(), options);
      const other = await join(await inChromium(), options);
      const add = `ring.transaction(async tx => tx.put('sum', ((await tx.get('sum')) ?? 0) + 1))`;
      for (let i = 0; i < 3; i++) await Promise.all([own.evaluate(add), other.evaluate(add)]);
      for (const [writer, reader, byte] of [
        [own, other, 1],
        [other, own, 2],
      ] as const) {
        await writer.evaluate(`ring.put('photo', new Uint8Array(500_000).fill(${byte}))`);
        const sum = `ring.get('photo').then(bytes => bytes.reduce((a, b) => a + b, 0))`;
        assert.equal(await reader.evaluate(sum), 500_000 * byte);
      }
      await other.close();
      assert.equal(await own.evaluate(`ring.get('sum')`), 6);
      await own.close();
    },
  );

  it('links with Chromium by peerjs and by simple-peer', WITH_FIREFOX, async () => {
    const options = { network: 'links', signaling: lab.signaling.url, role: 'member' };
    const others = [];
    // A newcomer meets two members through the server, and the others over the ring.
    while (others.length < 4) others.push(await join(await inChromium(), options));
    const own = await join(await inFirefox(), options);
    const kinds = `[...new Set(ring.snapshot().links.map(link => link.kind))].sort().join()`;
    await until(own, kinds, 'peerjs,simple-peer');
    for (const tab of [own, ...others]) await tab.close();
  });

  it(
    'says goodbye when its tab closes, even after a slow handler of the page',
    WITH_FIREFOX,
    async () => {
      const options = { network: 'goodbye', signaling: lab.signaling.url, role: 'member' };
      const staying = await join(await inChromium(), options);
      const going = await inFirefox();
      // Firefox would abort this handler, and never run the library's.
      await going.evaluate(`addEventListener('pagehide', () => {
      for (const end = performance.now() + 200; performance.now() < end; );
    })`);
      await join(going, options);
      await going.evaluate(FILL);
      await until(going, `ring.snapshot().replicas.activeCells > 0`, true);
      await staying.evaluate(`void ring.on('trace', ({ entry }) => lines.push(entry.text))`);
      await going.close();
      await until(staying, `lines.some(line => line.includes('said goodbye'))`, true);
      assert.deepEqual(await staying.evaluate(READ), KEYS);
      await staying.evaluate(`ring.put('later', 1)`);
    },
  );
});
