import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { long } from '../../../support/scale.ts';
import type { AnyTab } from '../firefox-browser.ts';
import { withLab } from '../harness.ts';
import { WebKit, WITH_WEBKIT } from './webkit-browser.ts';

/* Debian's WebKitGTK has no WebRTC, so all tabs are in one browser. An automated session is a private one. */

const PAGE = '/test/system/tabs/pages/services.html';
const WAIT_MS = 30_000;
const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);
const READ = `Promise.all(${JSON.stringify(KEYS)}.map(key => ring.get(key)))`;

/** WebKitGTK turns the Storage API and the file system off by default. */
const SETUPS = {
  'with its defaults': [],
  'with the storage features of Safari': [
    '--features=+StorageAPI,+StorageAPIEstimate,+FileSystem,+AccessHandle',
  ],
};

async function until(tab: AnyTab, expression: string, expected: unknown): Promise<void> {
  const isRight = (value: unknown): boolean => isDeepStrictEqual(value, expected);
  const last = await untilTrue(() => tab.evaluate(expression), isRight, WAIT_MS);
  assert.deepEqual(last, expected, `${expression} is ${JSON.stringify(last)}`);
}

async function useRing(tabs: readonly AnyTab[]): Promise<void> {
  const [first, second] = tabs as [AnyTab, AnyTab];
  await first.evaluate(`Promise.all(${JSON.stringify(KEYS)}.map(key => ring.put(key, key)))`);
  assert.deepEqual(await second.evaluate(READ), KEYS);
  await second.evaluate(`void ring.observe('sum', sum => (window.sum = sum))`);
  // Not awaited, so that the transactions of the tabs conflict.
  const add = `ring.transaction(async tx => tx.put('sum', ((await tx.get('sum')) ?? 0) + 1))`;
  for (const tab of tabs) {
    await tab.evaluate(`void (async () => { for (let i = 0; i < 5; i++) await ${add}; })()`);
  }
  await until(second, 'window.sum', 5 * tabs.length);
  await first.evaluate(`ring.put('photo', sample(500_000))`);
  const isPhoto = `ring.get('photo').then(bytes => isSample(new Blob([bytes]), 500_000))`;
  assert.equal(await second.evaluate(isPhoto), true);
}

async function useCollection(writer: AnyTab, reader: AnyTab): Promise<void> {
  await writer.evaluate(`tasks.insertAll(Array.from({ length: 300 }, (_, id) =>
    ({ id, title: id === 7 ? 'Water the plants' : 'Task', due: 300 - id, slug: 's' + id })))`);
  const page = `tasks.where({}).orderBy('due').page({ size: 3 })`;
  assert.deepEqual(
    await reader.evaluate(`${page}.then(({ rows }) => rows.map(row => row.id))`),
    [299, 298, 297],
  );
  const duplicate = `tasks.update(1, { slug: 's2' }).catch(error => error.code)`;
  assert.equal(await reader.evaluate(duplicate), 'duplicate');
  const search = `tasks.search('plnats').then(({ hits }) => hits.map(hit => hit.row.id))`;
  assert.deepEqual(await reader.evaluate(search), [7]);
}

async function useFiles(writer: AnyTab, reader: AnyTab): Promise<void> {
  for (const size of [100, 100_000, 3_000_000]) {
    const id = await writer.evaluate(`files.add(new Blob([sample(${size})])).then(({ id }) => id)`);
    const file = JSON.stringify(id);
    assert.equal(await reader.evaluate(`isSample(files.read(${file}), ${size})`), true);
    assert.equal(
      await reader.evaluate(`files.blob(${file}).then(blob => isSample(blob, ${size}))`),
      true,
    );
  }
}

long(describe)('WebKit', () => {
  for (const [setup, flags] of Object.entries(SETUPS)) {
    it(`${setup} shares keys, rows and files among its tabs, and keeps its data`, WITH_WEBKIT, () =>
      withLab({}, lab =>
        WebKit.run(async webkit => {
          const load = async (): Promise<AnyTab> => {
            const tab = await webkit.openTab(new URL(PAGE, lab.url).href);
            await until(tab, `'start' in window`, true);
            return tab;
          };
          const open = async (): Promise<AnyTab> => {
            const tab = await load();
            await tab.evaluate(`start('webkit')`);
            return tab;
          };
          const close = async (tab: AnyTab): Promise<void> => {
            assert.deepEqual(await tab.evaluate('problems'), []);
            await tab.close();
          };
          const tabs = [await open(), await open(), await open()] as const;
          assert.equal(await tabs[0].evaluate(`'storage' in navigator`), flags.length > 0);
          await useRing(tabs);
          await useCollection(tabs[0], tabs[1]);
          await useFiles(tabs[1], tabs[2]);

          await close(tabs[0]);
          await close(tabs[1]);
          await tabs[2].evaluate(`ring.put('later', 1)`);
          await close(tabs[2]);
          const next = await open();
          assert.deepEqual(await next.evaluate(READ), KEYS);
          assert.equal(await next.evaluate(`ring.get('later')`), 1);
          assert.equal(await next.evaluate(`tasks.where({}).count()`), 300);

          await next.evaluate(`ring.leave().then(() => Tabring.forget({ network: 'webkit' }))`);
          assert.deepEqual(await next.evaluate('indexedDB.databases()'), []);
          await close(next);
        }, flags),
      ),
    );
  }
});
