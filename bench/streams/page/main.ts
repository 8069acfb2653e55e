/* A page that publishes the test picture or watches it, and records what it shows and plays. */
import { Tabring, type JoinOptions } from '../../../src/index.ts';
import { publish, testPicture, watch } from '../../../src/services/streams/index.ts';
import type {
  Broadcast,
  BroadcastSettings,
  Player,
  WatchOptions,
} from '../../../src/services/streams/index.ts';
import { Recorder, type Recording } from './recorder.ts';
import { wallMs } from './probes.ts';
import { Rivals } from './rivals.ts';
import { useRelay } from './use-relay.ts';

const NAME = 'talk';

let ring: Tabring;
let media: MediaStream | undefined;
let nextMedia: MediaStream | undefined;
let broadcast: Broadcast | undefined;
let player: Player | undefined;
const recorder = new Recorder();
const rivals = new Rivals(recorder);

function stopMedia(): void {
  for (const track of media?.getTracks() ?? []) track.stop();
  media = undefined;
}

const calls = {
  useRelay,

  async join(options: JoinOptions): Promise<string> {
    ring = await Tabring.join(options);
    return ring.id;
  },

  startMedia(): void {
    media ??= testPicture(ring);
  },

  /** Returns the time of the call. */
  async publish(settings: BroadcastSettings): Promise<number> {
    const atMs = wallMs();
    media ??= testPicture(ring);
    broadcast = await publish(ring, NAME, media, settings);
    return atMs;
  },

  /** Starts a second test picture. That blocks the page for a moment, which a camera does not. */
  prepareTracks(): void {
    nextMedia ??= testPicture(ring);
  },

  /** Switches both tracks to the second test picture, and stops the old ones. */
  replaceTracks(settings: BroadcastSettings): void {
    const next = nextMedia ?? testPicture(ring);
    broadcast!.configure(settings);
    for (const track of next.getTracks()) broadcast!.replaceTrack(track);
    stopMedia();
    [media, nextMedia] = [next, undefined];
  },

  /** Returns the time of the call. */
  watch(options: WatchOptions & Recording): number {
    const atMs = wallMs();
    player = watch(ring, NAME, options);
    recorder.follow(player, options);
    player.muted = options.hasSound !== true;
    return atMs;
  },

  async stop(): Promise<void> {
    player?.stop();
    await broadcast?.stop();
    rivals.stop();
    stopMedia();
    recorder.clear();
  },

  viewer: () => ({ ...player!.stats, state: player!.state, error: player!.error?.message ?? null }),
  source: () => ({ ...broadcast!.stats, error: broadcast!.error?.message ?? null }),
  take: () => recorder.take(),

  offer: (kind: 'mesh' | 'bare') => rivals.offer(kind === 'mesh' ? media! : null),
  answer: (offer: string) => rivals.answer(offer),
  accept: (answer: string) => rivals.accept(answer),
  sendBare: (settings: BroadcastSettings) => rivals.sendBare(ring.environment, media!, settings),
  watchBare: (recording: Recording) => rivals.watchBare(ring.environment, recording),
  meshFrames: () => rivals.meshFrames(),
};

export type Calls = typeof calls;

Object.assign(window, { calls });
