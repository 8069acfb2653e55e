import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { withBrowser, withLab, type Tab } from '../harness.ts';
import type {} from '../pages/drive.ts';
import type {} from '../pages/ring.ts';
import {
  get,
  holderFirst,
  openJoined,
  openPeer,
  openRing,
  put,
  ringPath,
  untilShare,
  untilPerfect,
  withServer,
} from '../rings.ts';

/** The names of all databases, and all keys in local and session storage. */
function kept(tab: Tab): Promise<string[]> {
  return tab.evaluate(async () => {
    const databases = (await indexedDB.databases()).map(({ name = '' }) => name);
    return [...databases, ...Object.keys(localStorage), ...Object.keys(sessionStorage)].sort();
  });
}

function forget(tab: Tab, options: { network: string; secret?: string }): Promise<void> {
  return tab.evaluate(given => window.Tabring.forget(given), options);
}

/**
 * Resolves when the vote and the outcome are both on disk. The outcome is written later than `put` resolves, and a tab
 * that freezes during a write cannot close its database.
 */
function putToDisk(tab: Tab, key: string, value: string): Promise<unknown> {
  return tab.evaluate(
    async item => {
      await window.ring!.put(item.key, item.value);
      const { prototype } = IDBDatabase;
      // oxlint-disable-next-line typescript/unbound-method -- It is applied to its object.
      const { transaction } = prototype;
      await new Promise(resolve => {
        prototype.transaction = function (...args) {
          const begun = transaction.apply(this, args);
          if (begun.mode === 'readwrite') begun.addEventListener('complete', resolve);
          return begun;
        };
      });
      prototype.transaction = transaction;
    },
    { key, value },
  );
}

describe('Tabring.forget', () => {
  it('removes one network, and leaves other names and other secrets alone', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab(ringPath({ wait: '' }));
      const write = (options: { network: string; secret?: string }): Promise<unknown> =>
        tab.evaluate(async given => {
          const ring = await window.Tabring.join(given);
          const before = await ring.get('note');
          await ring.put('note', 'kept');
          await ring.leave();
          return before;
        }, options);
      const others = [
        { network: 'mine' },
        { network: 'mine', secret: 'other' },
        { network: 'x:mine' },
      ];
      for (const options of others) await write(options);
      const before = await kept(tab);
      const mine = { network: 'mine', secret: 'mine' };
      await write(mine);
      assert.notDeepEqual(await kept(tab), before);
      await forget(tab, mine);
      assert.deepEqual(await kept(tab), before);
      assert.equal(await write(mine), undefined);
      await forget(tab, mine);
      await forget(tab, { network: 'never joined' });
      for (const options of others) assert.equal(await write(options), 'kept');

      const aside = `tabring/aside/${'p'.repeat(22)}/`;
      const marks = [`${aside}mine`, `${aside}x/mine`, 'tabring:browser:mine'];
      await tab.evaluate(keys => keys.forEach(key => localStorage.setItem(key, '')), marks);
      await forget(tab, { network: 'mine' });
      const left = await kept(tab);
      assert.deepEqual(
        marks.filter(mark => left.includes(mark)),
        [`${aside}x/mine`],
      );
      assert.equal(await write({ network: 'x:mine' }), 'kept');
      const code = await tab.evaluate(() =>
        window.Tabring.forget({ network: '' }).catch((error: { code: string }) => error.code),
      );
      assert.equal(code, 'invalid-argument');
    }));

  // Without a goodbye from the holder, the junior can go on only if that peer runs once more.
  for (const closed of ['holder', 'sibling'] as const) {
    const declare = closed === 'holder' ? it : long(it);
    declare(
      `ends all tabs right after a ${closed} has crashed, and a junior browser goes on with all data`,
      () =>
        withBrowser({ signaling: true }, async (browser, lab) => {
          const tabs = await holderFirst(await openRing(browser, 3, withServer(lab)));
          const other = await openPeer(browser, withServer(lab), await browser.newContext());
          await untilPerfect([other, ...tabs]);
          await untilShare(other, 1 / 2);
          const keys = Array.from({ length: 20 }, (_, i) => `key ${i}`);
          for (const key of keys) await put(other, key, key);
          await (closed === 'holder' ? tabs.shift() : tabs.pop())!.kill();
          await forget(tabs[0]!, { network: 'test' });
          for (const tab of tabs) {
            assert.equal(await tab.evaluate(() => window.ring?.status), 'left');
            await tab.waitFor(() => sessionStorage.length === 0);
            assert.deepEqual(await kept(tab), []);
          }
          for (const key of keys) assert.equal(await get(other, key), key);
          await put(other, 'afterwards', 'written');
        }),
    );
  }

  it('ends a join under way, and a join that starts meanwhile begins without the data', () =>
    withLab({}, async lab => {
      const tab = await openPeer(await lab.launch());
      await put(tab, 'note', 'private');
      const outcome = await tab.evaluate(async () => {
        const network = { network: 'test' };
        const early = window.Tabring.join(network).then(
          ring => () => ring.status,
          (error: { code: string }) => () => error.code,
        );
        // The second peer exists, and is about to join.
        while ((await indexedDB.databases()).length < 2);
        const forgotten = window.Tabring.forget(network);
        const late = await window.Tabring.join(network);
        await forgotten;
        return [(await early)(), late.status, (await late.get('note')) ?? null];
      });
      assert.deepEqual(outcome, ['left', 'alone', null]);
    }));

  it('keeps a frozen tab from joining again when it resumes', () =>
    withBrowser({ lifecycle: true }, async browser => {
      const frozen = await openPeer(browser);
      await putToDisk(frozen, 'note', 'private');
      const tab = await browser.openTab(ringPath({ wait: '' }));
      await frozen.freeze();
      await forget(tab, { network: 'test' });
      assert.deepEqual(await kept(tab), []);
      await frozen.resume();
      await frozen.waitFor(() => window.ring?.status === 'left');
    }));

  it('removes the data beside a tab that is suspended inside its own forget', () =>
    withBrowser({ lifecycle: true }, async browser => {
      const frozen = await browser.openTab(ringPath({ wait: '' }));
      const tab = await openPeer(browser);
      await put(tab, 'note', 'private');

      // This call has its lock, and never gets past its look at the outbox.
      await frozen.evaluate(
        () =>
          new Promise<void>(reached => {
            indexedDB.databases = () => new Promise(() => reached());
            void window.Tabring.forget({ network: 'test' });
          }),
      );
      await frozen.freeze();

      await forget(tab, { network: 'test' });
      assert.equal(await tab.evaluate(() => window.ring?.status), 'left');
      assert.deepEqual(await kept(tab), []);

      // The frozen tab would delete the data of a new login, so it must still have the lock for which `join` waits.
      const locks = await tab.evaluate(() => navigator.locks.query());
      const isForget = ({ name }: LockInfo): boolean => name === 'tabring/forget/test';
      assert.equal(locks.held?.filter(isForget).length, 1);
      assert.equal(locks.pending?.filter(isForget).length, 0);
    }));

  long(it)('removes the databases of all layers in a browser that cannot list databases', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab('/test/system/tabs/pages/drive.html');
      await tab.evaluate(async () => {
        Object.assign(indexedDB, { databases: undefined });
        await window.openDrive({ network: 'test', space: 1 });
        const { ring } = window.opened.files;
        await (ring.constructor as typeof window.Tabring).forget({ network: 'test' });
        Reflect.deleteProperty(indexedDB, 'databases');
      });
      assert.deepEqual(await kept(tab), []);
    }),
  );

  it('ends the ring of a tab of the last release, and deletes its store', () =>
    withRelease('20463286', {}, async browser => {
      const old = await openJoined(browser, OLD);
      await put(old, 'key', 'private');

      const tab = await browser.openTab(ringPath({ wait: '' }));
      await forget(tab, { network: 'test' });
      await old.waitFor(() => window.ring!.status === 'left');
      assert.deepEqual(await kept(tab), []);
      assert.equal(await get(await openPeer(browser), 'key'), undefined);
    }));
});
