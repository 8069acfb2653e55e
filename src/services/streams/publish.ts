import type { Tabring } from '../../index.ts';
import { AudioSender, requireAudioEncoder } from './capture/audio-sender.ts';
import { VideoSender, type SenderOptions } from './capture/video-sender.ts';
import {
  changeSettings,
  DEFAULT_SETTINGS,
  requireVideoEncoder,
  type VideoSettings,
} from './capture/video-settings.ts';
import { ChangeTarget } from './change-target.ts';
import { codecError, requireClass } from './codecs.ts';
import { checkRange, StreamError } from './errors.ts';
import { TrackErrors, type TrackKind } from './track-errors.ts';
import type { SourceStats, StreamSource } from './tree/contract.ts';
import { openSource } from './tree/open-source.ts';

const DEFAULT_KBPS = 600;

/** The settings of a broadcast. All of them can change while it runs. */
export interface BroadcastSettings extends Partial<VideoSettings> {
  /** The highest video bitrate, 50 to 4,000 kbit/s. Default 600. */
  readonly kbps?: number;
  /** This tab's upload budget in kbit/s. Default: enough for four copies of the stream. */
  readonly uploadKbps?: number;
}

export interface PublishOptions extends BroadcastSettings {
  /** Cancels `publish`. It has no effect on a running broadcast. */
  readonly signal?: AbortSignal;
}

/** The audience of a broadcast, and the output of its encoder. */
export interface BroadcastStats extends SourceStats {
  /** The encoded width in pixels; 0 without video. */
  readonly width: number;
  /** The encoded height in pixels; 0 without video. */
  readonly height: number;
  /** The measured video bitrate. */
  readonly kbps: number;
}

/**
 * Broadcasts the first video track and the first audio track of `media` under a name. Either track
 * may be absent. Rejects with `taken` if another tab uses the name, and with `unsupported` if this
 * browser cannot encode the tracks.
 */
export async function publish(
  ring: Tabring,
  name: string,
  media: MediaStream,
  options: PublishOptions = {},
): Promise<Broadcast> {
  const settings = changeSettings(DEFAULT_SETTINGS, options);
  const kbps = checkKbps(options.kbps ?? DEFAULT_KBPS);
  const { video, audio } = liveTracks(media);
  await Promise.all([video && requireVideoEncoder(settings), audio && requireAudioEncoder()]);
  const ends = new AbortController();
  const source = await openSource(ring, name, {
    ...options,
    kbps: video ? kbps : 0,
    onEnd: error => ends.abort(error),
  });
  const broadcast = new Broadcast({ ring, source, settings, kbps, ended: ends.signal });
  try {
    // A track may have ended while the name was claimed.
    for (const track of Object.values(liveTracks(media))) if (track) broadcast.replaceTrack(track);
  } catch (error) {
    await broadcast.stop();
    throw error;
  }
  return broadcast;
}

interface BroadcastParts {
  readonly ring: Tabring;
  readonly source: StreamSource;
  readonly settings: VideoSettings;
  readonly kbps: number;
  /** Fires with a `StreamError` when the source ends by itself. */
  readonly ended: AbortSignal;
}

/** A running broadcast, from `publish`. It fires `change` when `state` or `error` changes. */
export class Broadcast extends ChangeTarget {
  readonly #ring: Tabring;
  readonly #source: StreamSource;
  readonly #errors = new TrackErrors(() => this.dispatchEvent(new Event('change')));
  readonly #video: VideoSender;
  #audio: AudioSender | null = null;
  #kbps: number;
  #hasVideo = false;
  #end: { readonly error: StreamError | null; readonly done: Promise<void> } | null = null;

  /** @internal */
  constructor({ ring, source, settings, kbps, ended }: BroadcastParts) {
    super();
    this.#ring = ring;
    this.#source = source;
    this.#kbps = kbps;
    this.#video = new VideoSender(settings, this.#senderOptions('video'));
    const onEnd = (): void => void this.#finish(ended.reason as StreamError);
    if (ended.aborted) onEnd();
    else ended.addEventListener('abort', onEnd);
  }

  /** `ended` after `stop`, or after another tab has taken the name, or when the ring was left. */
  get state(): 'live' | 'ended' {
    return this.#end ? 'ended' : 'live';
  }

  /** Why the broadcast has ended by itself, or why a track is not being sent. Otherwise null. */
  get error(): StreamError | null {
    return this.#end ? this.#end.error : this.#errors.first;
  }

  /** The current figures. Reading them sends no message. */
  get stats(): BroadcastStats {
    return { ...this.#source.stats, ...this.#video.stats };
  }

  /** Sends this track instead of the one of its kind, or adds it. The old track is not stopped. */
  replaceTrack(track: MediaStreamTrack): void {
    this.#checkLive();
    if (!(track instanceof MediaStreamTrack) || track.readyState !== 'live') {
      throw new StreamError('invalid-argument', 'track must be a live MediaStreamTrack');
    }
    if (track.kind === 'audio') return this.#setAudioTrack(track);
    requireClass('VideoEncoder');
    if (!this.#hasVideo) this.#source.configure({ kbps: this.#kbps });
    this.#hasVideo = true;
    this.#video.setTrack(track);
  }

  /** Changes the given settings. A wrong value throws `invalid-argument` and changes nothing. */
  configure(changes: BroadcastSettings): void {
    this.#checkLive();
    const settings = changeSettings(this.#video.settings, changes);
    const kbps = checkKbps(changes.kbps ?? this.#kbps);
    this.#source.configure({ ...changes, kbps: this.#hasVideo ? kbps : 0 });
    this.#kbps = kbps;
    this.#video.settings = settings;
  }

  /** Ends the broadcast at once, and resolves when its name is free. The tracks are not stopped. */
  stop(): Promise<void> {
    return this.#finish(null);
  }

  #setAudioTrack(track: MediaStreamTrack): void {
    try {
      this.#audio ??= new AudioSender(this.#senderOptions('audio'));
      this.#audio.setTrack(track);
    } catch (error) {
      throw codecError('capture the audio track', error);
    }
  }

  #senderOptions(kind: TrackKind): SenderOptions {
    const { environment } = this.#ring;
    return { environment, source: this.#source, onError: error => this.#errors.set(kind, error) };
  }

  #checkLive(): void {
    if (this.#end) throw this.#end.error ?? new StreamError('ended', 'the broadcast has ended');
  }

  #finish(error: StreamError | null): Promise<void> {
    if (this.#end) return this.#end.done;
    this.#video.stop();
    this.#audio?.stop();
    const done = this.#source.stop();
    this.#end = { error, done };
    this.dispatchEvent(new Event('change'));
    return done;
  }
}

function checkKbps(kbps: unknown): number {
  return checkRange('kbps', kbps, 50, 4_000);
}

function liveTracks(media: MediaStream): Record<TrackKind, MediaStreamTrack | undefined> {
  if (typeof MediaStream === 'undefined' || !(media instanceof MediaStream)) {
    throw new StreamError('invalid-argument', `media must be a MediaStream, got ${typeof media}`);
  }
  const tracks = media.getTracks().filter(track => track.readyState === 'live');
  if (tracks.length === 0) throw new StreamError('invalid-argument', 'media has no live track');
  const first = (kind: TrackKind): MediaStreamTrack | undefined =>
    tracks.find(track => track.kind === kind);
  return { video: first('video'), audio: first('audio') };
}
