import assert from 'node:assert/strict';
import { withBrowser, type Tab } from '../../harness.ts';
import { get, openPeer, put, ringPath, untilPerfect } from '../../rings.ts';
import type {} from '../../pages/ring.ts';
import { HIDES_ADDRESSES } from './namespace.ts';

/*
 * Goal: tabs of one browser need no network. Method: a namespace with loopback alone, where a join
 * without local links is seen to fail; three tabs form a ring, one is killed, two go on.
 */

/** How long joining takes, or the code that it fails with. */
function join(tab: Tab, localLinks: 'fallback' | 'never', timeoutMs: number) {
  return tab.evaluate(
    async options => {
      const beganMs = performance.now();
      try {
        window.ring = await window.Tabring.join({ network: 'test', ...options });
        return performance.now() - beganMs;
      } catch (error) {
        return error instanceof window.TabringError ? error.code : String(error);
      }
    },
    { localLinks, timeoutMs },
  );
}

function linkKinds(tab: Tab) {
  return tab.evaluate(() => window.ring?.snapshot().links.map(({ kind }) => kind));
}

await withBrowser({ profile: true, args: HIDES_ADDRESSES }, async browser => {
  const first = await openPeer(browser);
  const second = await browser.openTab(ringPath({ wait: '' }));
  assert.equal(await join(second, 'never', 3_000), 'timeout', 'WebRTC works here: no test');
  const joinMs = await join(second, 'fallback', 30_000);
  assert.ok(typeof joinMs === 'number', `the join: ${joinMs}`);
  console.log(`without a network, a second tab joined in ${Math.round(joinMs)} ms`);

  const third = await openPeer(browser);
  const tabs = [first, second, third];
  await untilPerfect(tabs);
  await put(first, 'greeting', 'hello');
  for (const tab of tabs) assert.equal(await get(tab, 'greeting'), 'hello');
  for (const tab of tabs) assert.deepEqual(await linkKinds(tab), ['local', 'local']);

  await first.kill(); // The holder.
  await untilPerfect([second, third]);
  assert.equal(await get(third, 'greeting'), 'hello');
  await put(third, 'greeting', 'still here');
  assert.equal(await get(second, 'greeting'), 'still here');
});
