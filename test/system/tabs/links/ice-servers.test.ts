import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withBrowser } from '../harness.ts';
import { ringPath, untilJoined } from '../rings.ts';
import type {} from '../pages/ring.ts';

declare global {
  interface Window {
    /** Of each connection that has looked for a way: one that only tries what the browser can has not. */
    usedIceServers: RTCConfiguration['iceServers'][];
  }
}

/** Nobody listens there, and nobody needs to: both tabs are on this machine. */
const URLS = 'stun:127.0.0.1:9';

/**
 * Goal: a program's own ICE servers serve the first link of a tab as well, which only the signaling
 * server can bring about. Method: two tabs that share nothing but that server, which hands out none.
 */
describe('ICE servers that a program gives', () => {
  it('are those of every link, the first one included', () =>
    withBrowser({ signaling: ['--no-tunnels'] }, async (browser, lab) => {
      for (const name of ['first', 'second']) {
        const context = await browser.newContext();
        const tab = await browser.openTab(ringPath({ wait: name }), context);
        await tab.evaluate(
          async ([signaling, urls]) => {
            window.usedIceServers = [];
            window.RTCPeerConnection = class extends RTCPeerConnection {
              override setLocalDescription(description?: RTCLocalSessionDescriptionInit) {
                window.usedIceServers.push(this.getConfiguration().iceServers);
                return super.setLocalDescription(description);
              }
            };
            const options = { network: 'ice', signaling, iceServers: [{ urls }] };
            window.ring = await window.Tabring.join(options);
          },
          [lab.signaling.url, URLS] as const,
        );
        await untilJoined(tab);
        if (name === 'first') continue;
        // There may be two: each tab looks for others, and both may begin a link at the same time.
        const used = await tab.evaluate(() => window.usedIceServers);
        assert.notEqual(used.length, 0);
        for (const servers of used) {
          assert.deepEqual(servers, [{ credential: '', urls: [URLS], username: '' }]);
        }
        assert.equal(await tab.evaluate(() => window.ring?.status), 'joined');
      }
    }));
});
