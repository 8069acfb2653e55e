import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isBeepTone, isTone, isWrong } from '../../../bench/streams/records.ts';
import { StreamPage, StreamTab } from '../../../bench/streams/stream-tab.ts';
import { findFirefox } from '../../support/firefox.ts';
import { long } from '../../support/scale.ts';
import { Firefox } from './firefox-browser.ts';
import { NO_GRACE, withBrowser, withLab } from './harness.ts';
import { hasPulseAudio, withSoundServer } from './sound-server.ts';

const PAGE = '/test/system/tabs/pages/streams.html';
/** Cheap enough for a busy machine. The upload budget gives the source one place. */
const SMALL = { height: 180, frameRate: 15, kbps: 300, uploadKbps: 500 };

/** Waits for new pictures of this width and for both tones, and checks every picture on the way. */
async function assertPlays(viewer: StreamPage, width: number): Promise<void> {
  const sinceMs = Date.now() + 1_000; // What was in the playout buffer does not count.
  const isNew = ({ atMs }: { atMs: number }): boolean => atMs > sinceMs;
  const { pictures } = await viewer.record(
    all =>
      new Set(
        all.pictures.filter(each => isNew(each) && each.width === width).map(each => each.number),
      ).size >= 10 &&
      all.sounds.filter(isNew).filter(isTone).length >= 20 &&
      all.sounds.filter(isNew).filter(isBeepTone).length >= 3,
  );
  assert.deepEqual(pictures.filter(isWrong), []);
  const numbers = pictures.map(({ number }) => number!);
  assert.deepEqual(
    numbers,
    numbers.toSorted((a, b) => a - b),
  );
}

describe('a live stream', () => {
  it('plays behind a relay in another profile, after a change of tracks, and after the relay is killed', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const source = await (await StreamTab.open(browser, PAGE)).join(lab, 'member');
      const open = async (): Promise<StreamTab> =>
        (await StreamTab.open(browser, PAGE)).join(lab, 'guest');
      const [relay, leaf] = await Promise.all([open(), open()]);
      await relay.call('watch', { mode: 'decode' });
      await source.call('publish', SMALL);
      await relay.untilViewer(({ state }) => state === 'playing');
      await leaf.call('watch', { mode: 'compare', hasSound: true, uploadKbps: 0 });
      await assertPlays(leaf, 320);

      await source.call('replaceTracks', { height: 144 });
      await assertPlays(leaf, 256);

      await leaf.untilViewer(({ parent }) => parent === relay.id);
      await relay.tab.kill();
      await assertPlays(leaf, 256);
      assert.equal((await leaf.call('viewer')).parent, source.id);
    }));

  const skip = findFirefox() && hasPulseAudio() ? false : 'needs Firefox and pulseaudio';

  long(it)(
    'goes from Firefox to Chromium, also from a hidden tab, and the other way',
    { skip },
    () =>
      withLab(NO_GRACE, async lab => {
        const chromium = await (await StreamTab.open(await lab.launch(), PAGE)).join(lab, 'member');
        await withSoundServer(() =>
          Firefox.run(async browser => {
            const tab = await browser.openTab(new URL(PAGE, lab.url).href);
            const other = await new StreamPage(tab.evaluate).join(lab, 'guest');
            await chromium.call('publish', SMALL);
            await other.call('watch', { mode: 'draw', hasSound: true });
            await assertPlays(other, 320);
            await Promise.all([chromium.call('stop'), other.call('stop')]);

            await other.call('publish', SMALL);
            await chromium.call('watch', { mode: 'compare', hasSound: true });
            await assertPlays(chromium, 320);
            await browser.openTab('about:blank');
            assert.equal(await tab.evaluate('document.hidden'), true);
            await assertPlays(chromium, 320);
          }),
        );
      }),
  );
});
