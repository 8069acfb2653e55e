import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withBrowser, type Tab } from '../harness.ts';
import {
  get,
  openPeer,
  put,
  ringPath,
  untilCells,
  untilShare,
  untilJoined,
  withServer,
} from '../rings.ts';

const roleOf = (tab: Tab): Promise<unknown> =>
  tab.evaluate(() => [window.ring!.role, window.ring!.snapshot().role]);

describe('roles of real tabs', () => {
  it('decide which browsers keep replicas', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const open = async (role: string): Promise<Tab> => {
        const options = { ...withServer(lab), role };
        return openPeer(browser, options, await browser.newContext());
      };
      const early = await browser.openTab(ringPath({ ...withServer(lab), role: 'guest' }));
      await early.waitFor(() => window.joinError === 'nobody-there');
      await early.close();

      const founder = await open('auto');
      await put(founder, 'greeting', 'hello');
      const guest = await open('guest');
      assert.equal(await get(guest, 'greeting'), 'hello');
      await put(guest, 'reply', 'hi');
      const visitor = await open('auto');
      await untilShare(visitor, 1 / 2);
      await untilCells(guest, 0);
      await founder.page.reload();
      await untilJoined(founder);
      assert.deepEqual(await Promise.all([founder, guest, visitor].map(roleOf)), [
        ['auto', 'member'],
        ['guest', 'guest'],
        ['auto', 'probation'],
      ]);

      await guest.evaluate(() => window.ring!.setRole('always-on'));
      await untilCells(guest, 4_096);
      await untilCells(founder, 2_048);
      await untilCells(visitor, 0);
      const owners = await visitor.evaluate(async () =>
        (await window.ring!.replicas('reply')).map(({ state }) => state),
      );
      assert.deepEqual(owners, Array(6).fill('active'));
      await Promise.all([founder.kill(), visitor.kill()]);
      assert.equal(await get(guest, 'reply'), 'hi');
      const refusal = await guest.evaluate(() => {
        try {
          return window.ring!.setRole('admin' as 'guest');
        } catch (error) {
          return (error as Error).message;
        }
      });
      assert.equal(
        refusal,
        "role must be 'auto', 'member', 'host', 'guest' or 'always-on', got 'admin'",
      );
    }));
});
