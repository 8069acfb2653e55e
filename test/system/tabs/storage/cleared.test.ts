import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withBrowser } from '../harness.ts';
import { get, openPeer, put } from '../rings.ts';

/** Codes of the errors that the writes of a busy tab ended with. */
declare global {
  interface Window {
    writeErrors: Set<string>;
  }
}

describe('a tab whose site data is cleared while it is open', () => {
  for (const isBusy of [false, true]) {
    it(`is told that its store is lost, and goes on as a new one (${isBusy ? 'writing' : 'at rest'})`, () =>
      withBrowser({}, async (browser, lab) => {
        const tab = await openPeer(browser);
        await put(tab, 'greeting', 'hello');
        const id = await tab.evaluate(() => window.ring?.id);
        await tab.evaluate(isWriting => {
          window.writeErrors = new Set();
          const write = async (): Promise<void> => {
            try {
              await window.ring?.put('busy', 1);
            } catch (error) {
              window.writeErrors.add(error instanceof window.TabringError ? error.code : 'none');
            }
            if (window.problems.length === 0) void write();
          };
          if (isWriting) for (let i = 0; i < 4; i++) void write();
        }, isBusy);
        const session = await tab.page.context().newCDPSession(tab.page);
        const { origin } = new URL(lab.url);
        await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' });
        await tab.waitFor(former => window.ring?.status === 'alone' && window.ring.id !== former, {
          arg: id,
          what: 'the tab is on a ring of its own again',
          state: () => ({ status: window.ring?.status, problems: window.problems }),
        });
        assert.deepEqual(await tab.evaluate(() => window.problems), ['store-lost']);
        const codes = await tab.evaluate(() => [...window.writeErrors]);
        assert.deepEqual(codes, isBusy ? ['store-lost'] : []);
        await put(tab, 'greeting', 'hello again');
        assert.equal(await get(tab, 'greeting'), 'hello again');
      }));
  }
});
