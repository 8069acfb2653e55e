import { Listeners } from '../../../kit/listeners.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { Tabring } from '../../../index.ts';
import { codecError, requireClass } from '../codecs.ts';
import { checks, StreamError } from '../errors.ts';
import { TrackErrors, type TrackKind } from '../track-errors.ts';
import { areSameTracks, endedTracks, NO_TRACKS, type Tracks } from '../tracks.ts';
import type { SourceStats } from '../tree/contract.ts';
import { DEFAULT_KBPS, openSource, type StreamSource } from '../tree/open-source.ts';
import { AudioSender, requireAudioEncoder } from './audio-sender.ts';
import { stateOf } from './track-state.ts';
import { VideoSender, type SenderOptions } from './video-sender.ts';
import {
  changeSettings,
  DEFAULT_SETTINGS,
  requireVideoEncoder,
  type VideoSettings,
} from './video-settings.ts';

/** Disabling or stopping a track fires no event, so its state is read at this interval. */
const CHECK_MS = 100;

/** The settings of a broadcast. All of them can change while it runs. */
export interface BroadcastSettings extends Partial<VideoSettings> {
  /** The highest video bitrate, 50 to 4,000 kbit/s. Default 600. */
  readonly kbps?: number;
  /** This tab's upload budget in kbit/s. Default: enough for four copies of the stream. */
  readonly uploadKbps?: number;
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

export interface Origin {
  readonly ring: Tabring;
  readonly name: string;
  readonly media: MediaStream;
  /** Ends the transmission or its start. The reason is its error, or null. */
  readonly ends: AbortController;
}

/** Encodes the tracks of a broadcast, and feeds its tree. All handles of the broadcast share it. */
export class Transmission {
  readonly changes: Listeners;
  /** Resolves when the name is free. Null until the transmission has ended. */
  done: Promise<void> | null = null;
  tracks = NO_TRACKS;
  readonly #origin: Origin;
  readonly #inputs: Partial<Record<TrackKind, MediaStreamTrack>> = {};
  readonly #source: StreamSource;
  readonly #errors = new TrackErrors(() => this.changes.emit());
  readonly #video: VideoSender;
  #audio: AudioSender | null = null;
  #kbps: number;
  #cancelCheck = (): void => {};

  static async open(origin: Origin, options: BroadcastSettings): Promise<Transmission> {
    const { ring, name, media, ends } = origin;
    const settings = changeSettings(DEFAULT_SETTINGS, options);
    const kbps = checkKbps(options.kbps ?? DEFAULT_KBPS);
    const { video } = liveTracks(media);
    // With video, a missing audio codec only becomes the broadcast's `error`.
    await (video ? requireVideoEncoder(settings) : requireAudioEncoder());
    const source = await openSource(ring, name, {
      ...options,
      kbps: video ? kbps : 0,
      signal: ends.signal,
      onEnd: error => ends.abort(error),
    });
    const opened = new Transmission(origin, source, settings, kbps);
    try {
      if (ends.signal.aborted) throw opened.error ?? ended();
      // A track may have ended while the name was claimed.
      opened.#start(liveTracks(media));
    } catch (error) {
      ends.abort(null);
      await opened.done;
      throw error;
    }
    return opened;
  }

  constructor(origin: Origin, source: StreamSource, settings: VideoSettings, kbps: number) {
    this.changes = new Listeners(origin.ring.environment);
    this.#origin = origin;
    this.#source = source;
    this.#kbps = kbps;
    this.#video = new VideoSender(settings, this.#senderOptions('video'));
    onAbort(origin.ends.signal, () => {
      this.#cancelCheck();
      this.tracks = endedTracks(this.tracks);
      this.#video.stop();
      this.#audio?.stop();
      this.done = source.stop();
      this.changes.emit();
    });
  }

  get error(): StreamError | null {
    const { aborted, reason } = this.#origin.ends.signal;
    return aborted ? (reason as StreamError | null) : this.#errors.first;
  }

  get stats(): BroadcastStats {
    return { ...this.#source.stats, ...this.#video.stats };
  }

  replaceTrack(track: MediaStreamTrack): void {
    if (!(track instanceof MediaStreamTrack) || track.readyState !== 'live') {
      throw new StreamError('invalid-argument', 'track must be a live MediaStreamTrack');
    }
    if (track.kind === 'audio') this.#setAudioTrack(track);
    else this.#setVideoTrack(track);
    this.#check();
  }

  configure(changes: BroadcastSettings): void {
    const settings = changeSettings(this.#video.settings, changes);
    const kbps = checkKbps(changes.kbps ?? this.#kbps);
    this.#source.configure({ ...changes, kbps: this.#inputs.video ? kbps : 0 });
    this.#kbps = kbps;
    this.#video.settings = settings;
  }

  #start({ video, audio }: Record<TrackKind, MediaStreamTrack | undefined>): void {
    if (video) this.#setVideoTrack(video);
    try {
      if (audio) this.#setAudioTrack(audio);
    } catch (error) {
      if (!video || !(error instanceof StreamError)) throw error;
      this.#errors.set('audio', error);
    }
    this.#check();
  }

  #setVideoTrack(track: MediaStreamTrack): void {
    requireClass('VideoEncoder');
    if (!this.#inputs.video) this.#source.configure({ kbps: this.#kbps });
    // The new track may be slow to deliver a picture that replaces that of a disabled one.
    if (stateOf(this.#inputs.video) === 'muted') this.#video.update('muted');
    this.#inputs.video = track;
    this.#video.setTrack(track);
  }

  #setAudioTrack(track: MediaStreamTrack): void {
    try {
      this.#audio ??= new AudioSender(this.#senderOptions('audio'));
      this.#audio.setTrack(track);
    } catch (error) {
      throw codecError('capture the audio track', error);
    }
    this.#inputs.audio = track;
  }

  /** Tells the tree, the video sender and the page the states of the tracks. */
  #check(): void {
    this.#cancelCheck();
    this.#cancelCheck = this.#origin.ring.environment.after(CHECK_MS, () => this.#check());
    const canSendAudio = this.#errors.get('audio')?.code !== 'unsupported';
    const { video, audio } = this.#inputs;
    const tracks: Tracks = {
      video: stateOf(video),
      audio: canSendAudio ? stateOf(audio) : 'absent',
    };
    const isChanged = !areSameTracks(tracks, this.tracks);
    if (isChanged) {
      this.tracks = tracks;
      this.#source.setTracks(tracks);
    }
    this.#video.update(tracks.video);
    if (isChanged) this.changes.emit();
  }

  #senderOptions(kind: TrackKind): SenderOptions {
    const { environment } = this.#origin.ring;
    return { environment, source: this.#source, onError: error => this.#errors.set(kind, error) };
  }
}

export function ended(): StreamError {
  return new StreamError('ended', 'the broadcast has ended');
}

function checkKbps(kbps: unknown): number {
  return checks.number('kbps', kbps, [50, 4_000]);
}

function liveTracks(media: MediaStream): Record<TrackKind, MediaStreamTrack | undefined> {
  if (typeof MediaStream === 'undefined' || !(media instanceof MediaStream)) {
    throw checks.refusal('media', 'a MediaStream', media);
  }
  const tracks = media.getTracks().filter(track => track.readyState === 'live');
  if (tracks.length === 0) throw new StreamError('invalid-argument', 'media has no live track');
  const first = (kind: TrackKind): MediaStreamTrack | undefined =>
    tracks.find(track => track.kind === kind);
  return { video: first('video'), audio: first('audio') };
}
