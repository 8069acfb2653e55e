import type { Frame } from '../frame.ts';
import { TrackErrors } from '../track-errors.ts';
import { AudioPlayer } from './audio-player.ts';
import { PlayoutBuffer } from './playout-buffer.ts';
import { VideoPlayer, type VideoPlayerOptions } from './video-player.ts';

/** A track counts as absent when the other has run this long without it. Key frames are 2 s apart. */
const ABSENT_MS = 3_000;
/** Pictures take longer to encode than sound, but not this much. */
const OVERTAKEN_MS = 200;

export interface PlayoutOptions extends Omit<VideoPlayerOptions, 'position' | 'onError'> {
  /** Called when `errors`, `isSoundBlocked`, `hasVideo` or `hasAudio` may have changed. */
  readonly onChange: () => void;
}

/** Turns a viewer's frames into pictures and sound on one timeline. It starts muted. */
export class Playout {
  readonly buffer = new PlayoutBuffer();
  readonly errors: TrackErrors;
  readonly video: VideoPlayer;
  hasVideo = false;
  hasAudio = false;
  readonly #options: PlayoutOptions;
  #audio: AudioPlayer | null = null;
  #epoch: number | null = null;
  #newestMs = { video: -Infinity, audio: -Infinity };

  constructor(options: PlayoutOptions) {
    this.#options = options;
    this.errors = new TrackErrors(options.onChange);
    this.video = new VideoPlayer({
      ...options,
      position: () => this.position(),
      onError: error => this.errors.set('video', error),
    });
  }

  get isSoundBlocked(): boolean {
    return this.#audio?.isBlocked ?? false;
  }

  /** The capture time that is played now; minus infinity before the first frame. */
  position(): number {
    return this.#audio?.position() ?? this.buffer.positionAt(this.#options.environment.now());
  }

  push(frame: Frame): void {
    if (frame.epoch !== this.#epoch) this.#startEpoch(frame.epoch);
    const hasSound = this.#audio !== null && this.hasAudio;
    // On a slow line the sound overtakes key frames. It must not wait for them here.
    const isOvertaken =
      this.buffer.isLevelLowered && frame.captureMs < this.#newestMs.audio - OVERTAKEN_MS;
    if (!isOvertaken) this.buffer.add(frame.captureMs, this.#options.environment.now(), hasSound);
    if (frame.kind === 'video') this.video.push(frame);
    else this.#audio?.push(frame);
    this.#noteTrack(frame);
  }

  /** Plays sound at this volume. With null, audio is not decoded at all. */
  setVolume(volume: number | null): void {
    if (volume === null) {
      this.#audio?.stop();
      this.#audio = null;
      return this.errors.set('audio', null);
    }
    this.#audio ??= new AudioPlayer({
      ...this.#options,
      buffer: this.buffer,
      onError: error => this.errors.set('audio', error),
    });
    this.#audio.volume = volume;
  }

  stop(): void {
    this.video.reset();
    this.setVolume(null);
  }

  #startEpoch(epoch: number): void {
    this.#epoch = epoch;
    this.#newestMs = { video: -Infinity, audio: -Infinity };
    this.buffer.reset();
    this.video.reset();
    this.#audio?.reset();
    this.errors.set('video', null);
  }

  #noteTrack({ kind, captureMs }: Frame): void {
    // An overtaken picture counts from its arrival.
    const newestMs = Math.max(captureMs, this.#newestMs.audio);
    this.#newestMs[kind] = newestMs;
    const hasVideo = this.#newestMs.video > newestMs - ABSENT_MS;
    const hasAudio = this.#newestMs.audio > newestMs - ABSENT_MS;
    if (hasVideo === this.hasVideo && hasAudio === this.hasAudio) return;
    this.hasVideo = hasVideo;
    this.hasAudio = hasAudio;
    this.#options.onChange();
  }
}
