// These tests fail on purpose. `failure-logs.test.ts` runs them, and reads their output.
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Lab, WEBRTC_ONLY } from './harness.ts';
import { openPeer, untilPerfect, withServer } from './rings.ts';

/** Runs in a page. Collects the data channels that it uses. */
function collectChannels() {
  const { send } = RTCDataChannel.prototype;
  window.channels = new Set();
  RTCDataChannel.prototype.send = function (data) {
    window.channels.add(this);
    send.call(this, data);
  };
}

describe('a shared lab', () => {
  let lab, browser;
  before(async () => {
    lab = await Lab.start(WEBRTC_ONLY);
    browser = await lab.launch();
  });
  after(() => lab.close());

  it('has a tab that is closed before the failure', async () => {
    const tab = await browser.openTab('/test/system/tabs/pages/plain.html');
    await tab.evaluate(() => console.log('of a test that passed'));
    await tab.close();
  });

  it('loses the link between tab 2 and tab 3', async () => {
    const open = async () => {
      const context = await browser.newContext();
      await context.addInitScript(collectChannels);
      return openPeer(browser, withServer(lab), context);
    };
    const ends = [await open(), await open()];
    await untilPerfect(ends);
    await ends[1].evaluate(() => void (window.ofFirstLink = [...window.channels]));
    const bystander = await open();
    await untilPerfect([...ends, bystander]);
    for (const tab of ends) {
      await tab.evaluate(() => {
        window.ring.on(
          'trace',
          ({ entry }) => (window.isDown ||= entry.data?.type === 'link.down'),
        );
      });
    }
    await ends[1].evaluate(() => window.ofFirstLink.forEach(channel => channel.close()));
    for (const tab of ends) await tab.waitFor(() => window.isDown, { timeoutMs: 30_000 });
    // A talkative page must not displace the events of its ring.
    await ends[0].evaluate(() => Array.from({ length: 100 }, () => console.log('noise')));
    assert.fail('something is wrong');
  });
});

describe('a suite that does not begin', () => {
  before(async () => {
    const lab = await Lab.start();
    const tab = await (await lab.launch()).openTab('/test/system/tabs/pages/plain.html');
    await tab.evaluate(() => console.log('of a hook'));
    await lab.close();
    assert.fail('the hook is wrong');
  });
  it('is cancelled', () => {});
});
