import { expect } from 'chai';
import { readPicture } from '../../../../bench/streams/page/probes.ts';
import { isWrong, type Picture } from '../../../../bench/streams/records.ts';
import { Tabring } from '../../../../src/index.ts';
import { hasActivity } from '../../../../src/kit/activity.ts';
import { RingBroadcast, RingWatch } from '../../../../src/services/streams/elements/index.ts';
import { openPictureTrack } from '../../../../src/services/streams/picture-track.ts';
import {
  publish,
  readTree,
  testPicture,
  watch,
  type Broadcast,
  type Player,
  type StreamError,
} from '../../../../src/services/streams/index.ts';
import { AudioPlayer } from '../../../../src/services/streams/playout/audio-player.ts';
import { PlayoutBuffer } from '../../../../src/services/streams/playout/playout-buffer.ts';
import { openSource } from '../../../../src/services/streams/tree/open-source.ts';
import { codeOf } from '../../../support/errors.ts';

const SMALL = { height: 180, frameRate: 15 };

let ring: Tabring;
let undo: (() => unknown)[] = [];

async function until(isMet: () => unknown): Promise<void> {
  const endMs = performance.now() + 20_000;
  while (!isMet()) {
    if (performance.now() > endMs) throw new Error(`timed out: ${isMet.toString()}`);
    await new Promise(resolve => setTimeout(resolve, 25));
  }
}

function media(): MediaStream {
  const stream = testPicture(ring);
  undo.push(() => stream.getTracks().forEach(track => track.stop()));
  return stream;
}

/** Overrides a property for one test. */
function override(target: object, name: string, value: unknown): void {
  const old = Object.getOwnPropertyDescriptor(target, name);
  Object.defineProperty(target, name, { value, configurable: true });
  undo.push(() =>
    old ? Object.defineProperty(target, name, old) : Reflect.deleteProperty(target, name),
  );
}

function picturesOf(player: Player): Picture[] {
  const pictures: Picture[] = [];
  player.onPicture(picture => void readPicture(picture, true).then(read => pictures.push(read)));
  return pictures;
}

/** A canvas that is drawn once, in red. */
function slide(): MediaStream {
  const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
  const pen = canvas.getContext('2d')!;
  const stream = canvas.captureStream();
  pen.fillStyle = 'red';
  pen.fillRect(0, 0, 320, 180);
  undo.push(
    () => stream.getTracks().forEach(track => track.stop()),
    () => canvas.remove(),
  );
  return stream;
}

function coloursOf(player: Player): ('red' | 'black')[] {
  const colours: ('red' | 'black')[] = [];
  const pen = new OffscreenCanvas(1, 1).getContext('2d', { willReadFrequently: true })!;
  player.onPicture(picture => {
    pen.drawImage(picture, 0, 0, 1, 1);
    colours.push(pen.getImageData(0, 0, 1, 1).data[0]! > 32 ? 'red' : 'black');
  });
  return colours;
}

/** The values of `tracks` at the `change` events, as `video audio`, without repeats. */
function tracksOf(target: Broadcast | Player): string[] {
  const seen: string[] = [];
  target.on('change', () => {
    const text = `${target.tracks.video} ${target.tracks.audio}`;
    if (text !== seen.at(-1)) seen.push(text);
  });
  return seen;
}

function mount<T extends HTMLElement>(element: T, properties: Partial<T> = {}): T {
  undo.push(() => element.remove());
  return document.body.appendChild(Object.assign(element, { ring, name: 'talk' }, properties));
}

const textOf = (element: HTMLElement, part: string): string =>
  element.shadowRoot!.querySelector(`[part=${part}]`)?.textContent.trim() ?? '';

describe('streams in one page', () => {
  beforeEach(async () => {
    ring = await Tabring.join({ network: crypto.randomUUID(), store: 'memory' });
  });
  afterEach(async () => {
    for (const step of undo.reverse()) await step();
    undo = [];
    await ring.leave();
  });

  it('plays for a viewer that came first, through a change of codec, and in the next broadcast', async () => {
    const player = watch(ring, 'talk');
    const pictures = picturesOf(player);
    expect([player.state, player.waitingFor]).to.deep.equal(['waiting', 'source']);
    const source = media();
    const live = await publish(ring, 'talk', source, SMALL);
    await until(() => pictures.length >= 5);
    live.configure({ codec: 'vp9', height: 144 });
    await until(() => pictures.filter(({ width }) => width === 256).length >= 5);
    await live.stop();
    await until(() => player.state === 'ended');
    await publish(ring, 'talk', source, { ...SMALL, height: 216 });
    await until(() => pictures.filter(({ width }) => width === 384).length >= 5);
    expect(pictures.filter(isWrong)).to.deep.equal([]);
  });

  it('marks a broadcast without viewers as work that a restart would break', async () => {
    const live = await publish(ring, 'talk', media(), SMALL);
    const isActiveIn = (delayMs: number): boolean => {
      const { now } = ring.environment;
      ring.environment.now = () => now() + delayMs;
      const isActive = hasActivity(ring);
      ring.environment.now = now;
      return isActive;
    };
    expect(isActiveIn(60_000)).to.equal(true);
    await live.close();
    expect(isActiveIn(60_000)).to.equal(false);
  });

  it('decodes nothing in a hidden page, and resumes with correct pictures', async () => {
    await publish(ring, 'talk', media(), SMALL);
    override(document, 'hidden', true);
    const player = watch(ring, 'talk');
    const pictures = picturesOf(player);
    await until(() => player.stats.downloadKbps > 100);
    expect(player.stats.pictures).to.equal(0);
    override(document, 'hidden', false);
    await until(() => pictures.length >= 5);
    expect(pictures.filter(isWrong)).to.deep.equal([]);
  });

  it('keeps sending a still picture, and turns a rotated one upright', async () => {
    const { track, write } = openPictureTrack();
    await publish(ring, 'talk', new MediaStream([track]));
    const canvas = new OffscreenCanvas(320, 180);
    canvas.getContext('2d')!.fillRect(0, 0, 1, 1);
    write(new VideoFrame(canvas, { timestamp: 0, rotation: 90 } as VideoFrameInit));
    const sizes: string[] = [];
    watch(ring, 'talk').onPicture(picture =>
      sizes.push(`${picture.displayWidth} × ${picture.displayHeight}`),
    );
    await until(() => sizes.length >= 3);
    expect(new Set(sizes)).to.deep.equal(new Set(['180 × 320']));
  });

  for (const how of ['a track processor', 'a video element without frame callbacks']) {
    it(`replaces a disabled still picture by black, also for a later viewer, with ${how}`, async () => {
      if (how !== 'a track processor') {
        override(globalThis, 'MediaStreamTrackProcessor', undefined);
        override(HTMLVideoElement.prototype, 'requestVideoFrameCallback', undefined);
      }
      const source = slide();
      const [track] = source.getTracks() as [MediaStreamTrack];
      override(track, 'muted', true); // As Chromium does for a picture that stands still.
      const live = await publish(ring, 'talk', source, SMALL);
      const early = coloursOf(watch(ring, 'talk'));
      await until(() => early.at(-1) === 'red');
      track.enabled = false;
      await until(() => live.tracks.video === 'muted');
      const late = coloursOf(watch(ring, 'talk'));
      await until(() => early.at(-1) === 'black' && late.length >= 2);
      expect(late).not.to.include('red');
      live.replaceTrack(slide().getTracks()[0]!);
      await until(() => early.at(-1) === 'red' && late.at(-1) === 'red');
      // This track never delivers a picture.
      live.replaceTrack(Object.assign(openPictureTrack().track, { enabled: false }));
      await until(() => early.at(-1) === 'black');
    });
  }

  it('tells both sides of muted and ended tracks, and goes on with a new track', async () => {
    const source = new MediaStream([...slide().getTracks(), ...media().getAudioTracks()]);
    const [video, audio] = [source.getVideoTracks()[0]!, source.getAudioTracks()[0]!];
    const live = await publish(ring, 'talk', source, SMALL);
    const element = mount(new RingWatch());
    await until(() => element.player);
    const player = element.player!;
    const [sent, received, colours] = [tracksOf(live), tracksOf(player), coloursOf(player)];
    await until(() => colours.at(-1) === 'red');
    const step = async (change: () => unknown, expected: string, status: string): Promise<void> => {
      change();
      await until(() => sent.at(-1) === expected && received.at(-1) === expected);
      await until(() => textOf(element, 'status') === status);
    };
    await step(() => (audio.enabled = false), 'live muted', '');
    expect(textOf(element, 'figures')).to.include('sound is muted at the source');
    await step(() => (audio.enabled = true), 'live live', '');
    override(video, 'getSettings', () => ({ groupId: 'a camera' }));
    await step(() => override(video, 'muted', true), 'muted live', 'The picture is paused.');
    await step(() => override(video, 'muted', false), 'live live', '');
    await until(() => colours.at(-1) === 'red');
    await step(() => video.stop(), 'ended live', 'Sound only');
    await until(() => colours.at(-1) === 'black');
    await step(() => audio.stop(), 'ended ended', 'No picture or sound is being sent.');
    expect([live.state, player.hasVideo, player.hasAudio]).to.deep.equal(['live', false, false]);
    await step(() => live.replaceTrack(slide().getTracks()[0]!), 'live ended', '');
    await until(() => colours.at(-1) === 'red');
    await step(() => live.close(), 'ended ended', 'The broadcast has ended.');
  });

  const lacks: Record<string, () => void> = {
    'the classes for audio': () => {
      for (const name of ['AudioEncoder', 'AudioDecoder']) {
        override(globalThis, name, undefined);
        Reflect.deleteProperty(globalThis, name);
      }
    },
    Opus: () => override(AudioEncoder, 'isConfigSupported', async () => ({ supported: false })),
    'a context for the microphone': () =>
      override(AudioContext.prototype, 'createMediaStreamSource', () => {
        throw new DOMException('refused', 'NotSupportedError');
      }),
  };
  for (const [what, remove] of Object.entries(lacks)) {
    it(`sends and plays the picture in a browser that lacks ${what}`, async () => {
      const sound = media().getAudioTracks();
      remove();
      const codes: string[] = [];
      const source = new MediaStream([...slide().getTracks(), ...sound]);
      const live = await publish(ring, 'talk', source, { onError: ({ code }) => codes.push(code) });
      const player = watch(ring, 'talk', { onError: () => {} });
      player.muted = false;
      const colours = coloursOf(player);
      await until(() => colours.includes('red') && player.tracks.audio === 'absent');
      expect([codes, live.state]).to.deep.equal([['unsupported'], 'live']);
      expect(await codeOf(() => publish(ring, 'radio', new MediaStream(sound)))).to.equal(
        'unsupported',
      );
    });
  }

  it('decodes the whole burst of sound after a stall, although its first packet becomes late', async () => {
    let nowMs = 0;
    let decodedCount = 0;
    override(AudioDecoder.prototype, 'decode', () => decodedCount++);
    override(BaseAudioContext.prototype, 'state', 'running'); // No click has allowed sound.
    const buffer = new PlayoutBuffer();
    const environment = { now: () => nowMs } as Tabring['environment'];
    const audio = new AudioPlayer({ environment, buffer, onChange: () => {}, onError: () => {} });
    undo.push(() => audio.stop());
    const push = (captureMs: number): void => {
      buffer.add(captureMs, nowMs, true);
      const data = new Uint8Array(1);
      audio.push({ kind: 'audio', epoch: 0, number: 0, captureMs, channels: 1, data });
    };
    await until(() => {
      push(0);
      return decodedCount > 0;
    });
    audio.reset();
    decodedCount = 0;
    // The packets of 800 ms arrive together, and the page takes 5 ms for each.
    for (let i = 1; i <= 20; i++) {
      nowMs = 800 + 5 * i;
      push(40 * i);
    }
    expect(decodedCount).to.equal(20);
  });

  it('refuses wrong arguments, and keeps its settings', async () => {
    const source = media();
    const live = await publish(ring, 'talk', source, SMALL);
    const player = watch(ring, 'talk');
    for (const call of [
      () => publish(ring, 'other', new MediaStream()),
      () => publish(ring, 'other', null as never),
      () => publish(ring, '', source),
      () => publish(ring, 'other', source, { kbps: 4_001 }),
      () => publish(ring, 'other', source, { codec: 'h264' as never }),
      () => live.configure({ height: 90, uploadKbps: -1 }),
      () => live.replaceTrack(source as never),
      () => watch(ring, 'talk', { latencyMs: NaN }),
      () => player.configure({ latencyMs: 5_000, uploadKbps: -1 }),
      () => player.attach(document.body as never),
      () => (player.volume = 2),
    ]) {
      expect(await codeOf(call), call.toString()).to.equal('invalid-argument');
    }
    await until(() => live.stats.height > 0);
    expect(live.stats.height).to.equal(180);
    expect(player.stats.bufferMs).to.be.at.most(1_000);
    await live.stop();
    expect(await codeOf(() => live.configure({}))).to.equal('ended');
  });

  it('shares a broadcast until its last handle closes, and ends a call at its signal or deadline', async () => {
    const source = media();
    const open = (wait = {}) => publish(ring, 'talk', source, { ...SMALL, ...wait });
    expect(await codeOf(() => open({ signal: AbortSignal.abort() }))).to.equal('aborted');
    const [first, second] = await Promise.all([open(), open()]);
    await Promise.all([first.close(), first[Symbol.asyncDispose]()]);
    expect(await codeOf(() => first.configure({}))).to.equal('ended');
    const player = watch(ring, 'talk');
    await until(() => player.state === 'playing');
    await Promise.all([second.close(), player.close()]);
    expect([player.state, await readTree(ring, 'talk')]).to.deep.equal(['ended', null]);
    override(VideoEncoder, 'isConfigSupported', () => new Promise(() => {}));
    expect(await codeOf(() => open({ timeoutMs: 1 }))).to.equal('timeout');
  });

  it('reports a lost name and a listener that throws, and closes with the ring', async () => {
    const [mistake, errors] = [new Error('a mistake'), [] as unknown[]];
    override(ring.environment, 'reportError', (error: unknown) => errors.push(error));
    ring.on('problem', ({ error }) => errors.push(`problem ${(error.cause as StreamError).code}`));
    const [source, player] = [media(), watch(ring, 'other')];
    const live = await publish(ring, 'talk', source, { onError: ({ code }) => errors.push(code) });
    await publish(ring, 'talk', source);
    live.on('change', () => errors.push('unsubscribed'))();
    live.on('change', () => {
      throw mistake;
    });
    await ring.put('tabring/streams/talk', { epoch: 2 ** 32 - 2, source: null, kbps: 0 });
    await until(() => live.state === 'ended');
    expect(errors).to.deep.equal([mistake, 'taken', 'problem taken']);
    const next = await publish(ring, 'other', source, SMALL);
    await ring.leave();
    expect([next.state, player.state]).to.deep.equal(['ended', 'ended']);
    expect(await codeOf(() => player.configure({}))).to.equal('ended');
  });

  describe('the elements display', () => {
    it('a taken name, and release the camera', async () => {
      await publish(ring, 'talk', media(), SMALL);
      const camera = media();
      override(navigator.mediaDevices, 'getUserMedia', () => Promise.resolve(camera));
      const element = mount(new RingBroadcast());
      await element.start('camera');
      await until(() => textOf(element, 'error').startsWith('This name is taken'));
      expect(camera.active).to.equal(false);
    });

    it('a missing encoder', async () => {
      override(VideoEncoder, 'isConfigSupported', () => Promise.resolve({ supported: false }));
      const element = mount(new RingBroadcast());
      await element.start('test');
      await until(() => textOf(element, 'error').includes('this browser cannot encode vp8'));
    });

    it('a codec that this browser cannot decode', async () => {
      const source = await openSource(ring, 'talk');
      const config = { codec: 'future', width: 64, height: 64 };
      const element = mount(new RingWatch());
      await until(() => {
        source.pushVideo({
          captureMs: ring.environment.now(),
          layer: 0,
          config,
          data: new Uint8Array(9),
        });
        return textOf(element, 'error').includes('this browser cannot decode future video');
      });
      expect(element.player!.error!.code).to.equal('unsupported');
    });

    it('an unreachable source', async () => {
      await openSource(ring, 'talk');
      const { connect } = ring;
      override(ring, 'connect', (_: unknown, name: string) =>
        connect.call(ring, ring.id, `no ${name}`),
      );
      const element = mount(new RingWatch());
      await until(() => textOf(element, 'error').startsWith('The broadcast cannot be reached'));
    });

    it('an invalid attribute, until it is corrected', async () => {
      const element = mount(new RingWatch(), { latencyMs: 1 });
      await until(() => textOf(element, 'error').includes('latencyMs must be a number from 50'));
      element.setAttribute('latency-ms', 'auto');
      await until(() => textOf(element, 'status').startsWith('Waiting for the broadcast'));
      expect(textOf(element, 'error')).to.equal('');
    });
  });

  it('keeps a broadcast when its element moves, and ends it when the element is removed', async () => {
    const camera = media();
    override(navigator.mediaDevices, 'getUserMedia', () => Promise.resolve(camera));
    const element = mount(new RingBroadcast(), { height: 90 });
    await element.start('camera');
    const broadcast = element.broadcast!;
    document.body.prepend(element);
    await element.updateComplete;
    expect(broadcast.state).to.equal('live');
    element.remove();
    await element.updateComplete;
    expect([broadcast.state, camera.active]).to.deep.equal(['ended', false]);
  });
});
