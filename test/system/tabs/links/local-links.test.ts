import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DELETE_WEBRTC, withBrowser, type Tab } from '../harness.ts';
import { namespaceProblem, runIn } from './offline/namespace.ts';
import { get, put, ringPath, untilJoined, untilPerfect } from '../rings.ts';

const skip = namespaceProblem() ?? false;

describe('tabs of one browser', () => {
  it('form a ring where there is no network, and go on when one is killed', { skip }, () =>
    runIn('loopback', './loopback.ts'),
  );

  it('keep each other when the network goes', { skip }, () =>
    runIn('interface', './lost-network.ts'),
  );

  it('form a ring with tabs that have no WebRTC', () =>
    withBrowser({}, async browser => {
      const tabs: Tab[] = [];
      for (const hasWebRtc of [false, true, false]) {
        const tab = await browser.openTab(ringPath({ wait: '' }));
        tabs.push(tab);
        if (!hasWebRtc) await tab.page.evaluate(DELETE_WEBRTC);
        await tab.evaluate(async () => {
          window.ring = await window.Tabring.join({ network: 'test' });
        });
        await untilJoined(tab);
      }
      await untilPerfect(tabs);
      await put(tabs[0]!, 'greeting', 'hello');
      for (const tab of tabs) assert.equal(await get(tab, 'greeting'), 'hello');
    }));
});
