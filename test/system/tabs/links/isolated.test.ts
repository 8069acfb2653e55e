import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RELEASE } from '../../../../src/core/kernel/release.ts';
import { long } from '../../../support/scale.ts';
import { WEBRTC_ONLY, withBrowser } from '../harness.ts';
import { get, openPeer, put, runOf, untilPerfect, withServer } from '../rings.ts';

/** After `silence()`, the connections that the page has by then lose all that it sends. Later ones work. */
function allowSilence(): void {
  const send = Reflect.get(RTCDataChannel.prototype, 'send') as (data: unknown) => void;
  const [used, silent] = [new Set<RTCDataChannel>(), new Set<RTCDataChannel>()];
  RTCDataChannel.prototype.send = function (data: unknown) {
    used.add(this);
    if (!silent.has(this)) send.call(this, data);
  };
  Object.assign(window, { silence: () => used.forEach(channel => silent.add(channel)) });
}

describe('an isolated peer', () => {
  // `runtime/contact-finder` has this guarantee.
  long(it)('returns over the link of its first contact, without a restart', () =>
    withBrowser(WEBRTC_ONLY, async (browser, lab) => {
      const elsewhere = await browser.newContext();
      await elsewhere.addInitScript(allowSilence);
      const ann = await openPeer(browser, withServer(lab));
      const bob = await openPeer(browser, withServer(lab), elsewhere);
      // Bob's tabs have a local link, so he is never isolated himself, and takes first contacts.
      const tabs = [ann, bob, await openPeer(browser, withServer(lab), elsewhere)];
      await untilPerfect(tabs);
      const run = await runOf(ann);
      await ann.evaluate(() => {
        window.ring!.on('statuschange', ({ status }) => window.lines.push(status));
      });
      await Promise.all(tabs.slice(1).map(tab => tab.page.evaluate('silence()')));
      await ann.waitFor(() => window.lines.includes('joined'), { timeoutMs: 30_000 });
      await untilPerfect(tabs);
      await put(bob, 'key', 'value');
      assert.equal(await get(ann, 'key'), 'value');
      assert.deepEqual(await ann.evaluate(() => window.lines), ['isolated', 'joined']);
      assert.deepEqual(await runOf(ann), run);
      const releases = await ann.evaluate(() =>
        window
          .ring!.snapshot()
          .links.filter(link => link.state === 'open')
          .map(link => link.release),
      );
      assert.deepEqual(releases, [RELEASE, RELEASE]);
    }),
  );
});
