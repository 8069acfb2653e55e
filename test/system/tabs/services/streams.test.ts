import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { skipWithout } from '../../../../scripts/lab/programs.ts';
import { isBeepTone, isTone, isWrong } from '../../../../bench/streams/records.ts';
import { StreamPage, StreamTab } from '../../../../bench/streams/stream-tab.ts';
import type { Broadcast, Player } from '../../../../src/services/streams/index.ts';
import { findFirefox } from '../../../support/firefox.ts';
import { long } from '../../../support/scale.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { Firefox } from '../firefox-browser.ts';
import { Lab, NO_GRACE, withLab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/ring.ts';
import type {} from '../pages/services.ts';
import { hasPulseAudio, withSoundServer } from './sound-server.ts';

const PAGE = '/test/system/tabs/pages/streams.html';
/** Cheap enough for a busy machine. The upload budget gives the source one place. */
const SMALL = { height: 180, frameRate: 15, kbps: 300, uploadKbps: 500 };

const SERVICES = '/test/system/tabs/pages/services.html';

declare const show: { live: Broadcast; track: MediaStreamTrack; player: Player; colours: string[] };

/** Runs in a page: publishes a red slide, and a microphone that only a context of the default rate accepts, as in Firefox. */
async function publishSlide(): Promise<void> {
  window.AudioContext = class extends AudioContext {
    constructor(options?: AudioContextOptions) {
      super({ sampleRate: 44_100, ...options });
    }
    override createMediaStreamSource(stream: MediaStream): MediaStreamAudioSourceNode {
      if (this.sampleRate !== 44_100) throw new DOMException('another rate', 'NotSupportedError');
      return super.createMediaStreamSource(stream);
    }
  };
  const context = new AudioContext();
  const [tone, microphone] = [new OscillatorNode(context), context.createMediaStreamDestination()];
  tone.connect(microphone);
  tone.start();
  const canvas = document.body.appendChild(document.createElement('canvas'));
  const pen = Object.assign(canvas.getContext('2d')!, { fillStyle: 'red' });
  const [track] = canvas.captureStream().getTracks();
  const media = new MediaStream([track!, ...microphone.stream.getTracks()]);
  const live = await window.streams.publish(window.ring!, 'talk', media, {
    kbps: 300,
    uploadKbps: 500,
  });
  pen.fillRect(0, 0, canvas.width, canvas.height);
  Object.assign(window, { show: { live, track } });
}

/** Runs in a page. */
function watchColours(uploadKbps: number): void {
  const player = window.streams.watch(window.ring!, 'talk', { uploadKbps });
  const [pen, colours] = [new OffscreenCanvas(1, 1).getContext('2d')!, [] as string[]];
  player.onPicture(picture => {
    pen.drawImage(picture, 0, 0, 1, 1);
    colours.push(pen.getImageData(0, 0, 1, 1).data[0]! > 32 ? 'red' : 'black');
  });
  Object.assign(window, { show: { player, colours } });
}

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
  let lab: Lab;
  let browser: TabBrowser;

  before(async () => {
    lab = await Lab.start({ ...NO_GRACE, pages: { [OLD]: releasedPage('20463286') } });
    browser = await lab.launch();
  });
  afterEach(() => Promise.all(browser.tabs.map(tab => tab.close())));
  after(() => lab.close());

  // `streams/tree/ring.sim.test.ts` kills a relay, and `streams.page.test.ts` replaces a track.
  long(it)(
    'plays behind a relay in another profile, after a change of tracks, and after the relay is killed',
    async () => {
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
    },
  );

  it('hides a disabled slide from a relay of the last release and a later viewer behind it, and sends sound of 44.1 kHz', async () => {
    const open = async (page: string, role: 'member' | 'guest'): Promise<Tab> => {
      const tab = await browser.openTab(`${page}?wait`, await browser.newContext());
      await tab.evaluate(async options => void (window.ring = await window.Tabring.join(options)), {
        network: 'test',
        signaling: lab.signaling.url,
        role,
      });
      return tab;
    };
    const source = await open(SERVICES, 'member');
    const [relay, late] = await Promise.all([open(OLD, 'guest'), open(SERVICES, 'guest')]);
    await source.evaluate(publishSlide);
    await relay.evaluate(watchColours, 2_200);
    await relay.waitFor(() => show.colours.at(-1) === 'red' && show.player.hasAudio);
    await source.evaluate(() => void (show.track.enabled = false));
    await relay.waitFor(() => show.colours.at(-1) === 'black');
    await late.evaluate(watchColours, 0);
    await late.waitFor(() => show.colours.length >= 3 && show.player.hasAudio);
    assert.deepEqual(
      await late.evaluate(() => [
        [...new Set(show.colours)],
        show.player.stats.depth,
        show.player.tracks,
      ]),
      [['black'], 2, { video: 'muted', audio: 'live' }],
    );
    await source.evaluate(() => void (show.track.enabled = true));
    await late.waitFor(() => show.colours.at(-1) === 'red');
    assert.equal(await source.evaluate(() => show.live.error?.message), undefined);
  });

  const skip = findFirefox() && hasPulseAudio() ? false : skipWithout('Firefox or pulseaudio');

  long(it)(
    'goes from Firefox to Chromium, also from a hidden tab, and the other way',
    { skip },
    () =>
      withLab(NO_GRACE, async own => {
        const chromium = await (await StreamTab.open(await own.launch(), PAGE)).join(own, 'member');
        await withSoundServer(() =>
          Firefox.run(async firefox => {
            const tab = await firefox.openTab(new URL(PAGE, own.url).href);
            const other = await new StreamPage(tab.evaluate).join(own, 'guest');
            await chromium.call('publish', SMALL);
            await other.call('watch', { mode: 'draw', hasSound: true });
            await assertPlays(other, 320);
            await Promise.all([chromium.call('stop'), other.call('stop')]);

            await other.call('publish', SMALL);
            await chromium.call('watch', { mode: 'compare', hasSound: true });
            await assertPlays(chromium, 320);
            await firefox.openTab('about:blank');
            assert.equal(await tab.evaluate('document.hidden'), true);
            await assertPlays(chromium, 320);
          }),
        );
      }),
  );
});
