import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { WEBRTC_ONLY, withBrowser, type Tab } from '../harness.ts';
import { get, idOf, openPeer, put, untilPerfect, withServer } from '../rings.ts';

declare global {
  interface Window {
    /** Once true, new connections tell their addresses. */
    isReachable?: boolean;
  }
}

/** Keeps a page's addresses from other pages, as a router without STUN does. It still reaches one that tells its own. */
function hideAddresses(): void {
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(configuration?: RTCConfiguration) {
      super(configuration);
      this.addEventListener('icecandidate', event => {
        if (event.candidate && !window.isReachable) event.stopImmediatePropagation();
      });
    }

    override get localDescription(): RTCSessionDescription | null {
      const description = super.localDescription;
      if (!description || window.isReachable) return description;
      const sdp = description.sdp.replaceAll(/^a=candidate:.*\r\n/gm, '');
      return new RTCSessionDescription({ type: description.type, sdp });
    }
  };
}

/** Waits until the tab has links to the hub and to two others, of which this many go through the hub. */
function untilRelayed(tab: Tab, hub: string, count: number) {
  return tab.waitFor(
    arg => {
      const { links } = window.ring!.metrics();
      const relayed = links.filter(({ relay }) => relay === arg.hub);
      return links.length === 3 && relayed.length === arg.count;
    },
    { arg: { hub, count }, timeoutMs: 60_000, state: () => window.ring!.snapshot().links },
  );
}

describe('browsers that reach only one member, and a server without tunnels', () => {
  it('form a closed ring through it, and link directly once they can', () =>
    withBrowser(WEBRTC_ONLY, async (browser, lab) => {
      const options = { ...withServer(lab), role: 'member', secret: 'only the family' };
      const hub = await openPeer(browser, options);
      const homes: Tab[] = [];
      while (homes.length < 3) {
        const context = await browser.newContext();
        await context.addInitScript(hideAddresses);
        homes.push(await openPeer(browser, options, context));
      }
      const [first, second] = homes as [Tab, Tab];
      const hubId = await idOf(hub);
      await untilPerfect([hub, ...homes]);
      for (const tab of homes) await untilRelayed(tab, hubId, 2);

      const large = 'abcdefg'.repeat(100_000);
      await put(first, 'large', large);
      assert.equal(await get(second, 'large'), large);
      // The put needs no relay while the hub has most replicas. A request from home to home always does.
      await second.evaluate(() => void window.ring!.handle(text => text));
      const request = { to: await idOf(second), text: large.slice(0, 60_000) };
      for (let i = 0; i < 6; i++) {
        const echo = await first.evaluate(one => window.ring!.request(one.to, one.text), request);
        assert.equal(echo, request.text);
      }
      const { links, bytes } = await hub.evaluate(() => window.ring!.metrics().relayed);
      assert.equal(links, 3);
      assert.ok(bytes > large.length, `the hub has relayed ${bytes} bytes`);

      for (const [tab, text] of [
        [hub, 'relays 3 links'],
        [first, 'relayed link'],
      ] as const) {
        await tab.evaluate(() => window.showView());
        await tab.page.getByText(text).first().waitFor({ state: 'attached' });
      }

      for (const tab of homes) await tab.evaluate(() => void (window.isReachable = true));
      for (const tab of homes) await untilRelayed(tab, hubId, 0);
      await put(second, 'after', 'direct');
      assert.equal(await get(first, 'after'), 'direct');
    }));
});
