import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type {} from '../../../../src/services/streams/elements/index.ts';
import { BLOCKS, read } from '../../../project/documentation/pages.ts';
import { buildPackage, DIST } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { assertAccessible } from '../accessible.ts';
import { button } from '../controls.ts';
import { withLab, type Tab, type TabBrowser } from '../harness.ts';

const WAIT = { timeoutMs: 30_000 };
const DEMO = '/demo/live/?links=never';
const CAMERA = '--use-fake-device-for-media-stream';

/** Waits until the `<video>` of an element has presented some more pictures. */
async function untilPictures(tab: Tab, tag = 'ring-watch'): Promise<void> {
  const count = ([name, least]: readonly [string, number]): number => {
    const video = document.querySelector(name)!.shadowRoot!.querySelector('video')!;
    const { totalVideoFrames } = video.getVideoPlaybackQuality();
    return totalVideoFrames >= least ? totalVideoFrames : 0;
  };
  const before = await tab.waitFor(count, { ...WAIT, arg: [tag, 1] as const });
  await tab.waitFor(count, { ...WAIT, arg: [tag, before + 10] as const });
}

describe('the two tags of docs/services/streams.md, with the built package', () => {
  const { code } = BLOCKS.find(
    block => block.page === 'docs/services/streams.md' && block.testedBy,
  )!;
  const policy = /```\n(default-src.*?); connect-src/.exec(read('docs/operate/security.md'))![1]!;

  function withPage(scripts: string, test: (tab: Tab, browser: TabBrowser) => Promise<void>) {
    buildPackage();
    const headers = { 'content-security-policy': policy.replace("script-src 'self'", scripts) };
    return withLab({ folder: DIST, pages: { '/page.html': code }, headers }, async lab => {
      const browser = await lab.launch({ args: [CAMERA, '--deny-permission-prompts'] });
      await test(await browser.openTab('/page.html'), browser);
    });
  }

  it('display a denied camera, and then play its picture and sound', () =>
    withPage("script-src 'self' blob:", async (tab, browser) => {
      await button(tab.page, 'Share camera').click();
      await tab.page.getByRole('alert').getByText('Access was denied').waitFor();
      await browser.context.grantPermissions(['camera', 'microphone']);
      await tab.evaluate(() => {
        const { connect } = AudioNode.prototype;
        AudioNode.prototype.connect = function (this: AudioNode, target: AudioNode) {
          if (target === this.context.destination) {
            const analyser = new AnalyserNode(this.context, { fftSize: 32_768 });
            Object.assign(window, { analyser: Reflect.apply(connect, this, [analyser]) });
          }
          return Reflect.apply(connect, this, [target]) as AudioNode;
        } as typeof connect;
      });
      await button(tab.page, 'Share camera').click();
      await untilPictures(tab);
      await untilPictures(tab, 'ring-broadcast');
      await tab.page.locator('ring-watch').getByRole('button', { name: 'Unmute' }).click();
      await tab.waitFor(() => {
        const samples = new Float32Array(32_768);
        (window as unknown as { analyser: AnalyserNode }).analyser.getFloatTimeDomainData(samples);
        return samples.some(sample => sample > 0.01);
      }, WAIT);
      assert.equal(await tab.page.getByRole('alert').count(), 0);
      await button(tab.page, 'Stop').click();
      await tab.page.getByText('The broadcast has ended.').waitFor();
    }));

  long(it)(
    'play the picture under a policy that blocks the worklets, and say what is missing',
    () =>
      withPage("script-src 'self'", async (tab, browser) => {
        await browser.context.grantPermissions(['camera', 'microphone']);
        await button(tab.page, 'Share camera').click();
        await tab.page.getByRole('alert').getByText('must allow blob: in script-src').waitFor();
        await untilPictures(tab);
      }),
  );

  long(it)('send only sound from a computer without a camera, and then add its screen', () => {
    buildPackage();
    return withLab({ folder: DIST, pages: { '/page.html': code } }, async lab => {
      const browser = await lab.launch({ args: [CAMERA, '--use-fake-ui-for-media-stream'] });
      const tab = await browser.openTab('/page.html');
      await tab.evaluate(() => {
        const { mediaDevices } = navigator;
        const open = mediaDevices.getUserMedia.bind(mediaDevices);
        const missing = new DOMException('no camera', 'NotFoundError');
        mediaDevices.getUserMedia = wanted =>
          wanted?.video ? Promise.reject(missing) : open(wanted);
      });
      await button(tab.page, 'Share camera').click();
      await tab.page.locator('ring-watch [part=status]').getByText('Sound only').waitFor();
      await button(tab.page, 'Share screen').click();
      await untilPictures(tab);
      assert.equal(await tab.page.getByRole('alert').count(), 0);
    });
  });
});

describe('the Live page of the demo', () => {
  async function openShow(browser: TabBrowser, viewerCount: number): Promise<Tab[]> {
    const tabs = [await browser.openTab(DEMO)];
    await tabs[0]!.evaluate(() => void (document.querySelector('ring-broadcast')!.height = 90));
    await button(tabs[0]!.page, 'Share test picture').click();
    while (tabs.length <= viewerCount) {
      tabs.push(await browser.openTab(DEMO));
      await untilPictures(tabs.at(-1)!);
    }
    return tabs;
  }

  it('plays the test picture in another tab, draws the tree, and is accessible', () =>
    withLab({}, async lab => {
      const [sender, viewer] = (await openShow(await lab.launch(), 1)) as [Tab, Tab];
      await viewer.page.locator('[part=node]', { hasText: 'this tab' }).waitFor();
      await sender.page.locator('ring-broadcast').getByText('1 viewer').waitFor();
      await assertAccessible(viewer.page, 'watching');
    }));

  long(it)('kills a relay and slows a viewer', () =>
    withLab({}, async lab => {
      const tabs = await openShow(await lab.launch(), 3);
      const [first, second, leaf] = tabs.slice(1) as [Tab, Tab, Tab];
      await button(leaf.page, 'Kill a relay').click();
      await leaf.page.getByText(/^Killed /).waitFor();
      await Promise.any([first, second].map(({ page }) => page.waitForURL(/ended/)));
      await untilPictures(leaf);
      await leaf.page.getByLabel('Slow this viewer').check();
      await leaf.page
        .locator('ring-watch')
        .getByText(/frame rate|still pictures/)
        .waitFor();
    }),
  );
});
