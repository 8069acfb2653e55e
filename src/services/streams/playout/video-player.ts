import type { Environment } from '../../../index.ts';
import { closeCodec, codecError } from '../codecs.ts';
import type { StreamError } from '../errors.ts';
import type { EncodedVideo } from '../frame.ts';
import { FreezeCounter } from './freeze-counter.ts';
import { PictureQueue } from './picture-queue.ts';

/** A frame is decoded this long before it is due: about one refresh of the screen. */
const LEAD_MS = 15;
/** The position can jump, so a long wait is checked again. */
const WAIT_MS_MAX = 50;
const BUSY_WAIT_MS = 10;
/** While catching up, a picture this far behind the newest in the decoder is not shown… */
const BEHIND_MS_MAX = 70;
/** …unless nothing has been shown for this long. */
const BLANK_MS_MAX = 200;

export interface VideoPlayerOptions {
  readonly environment: Environment;
  /** The capture time that should be on the screen now. */
  readonly position: () => number;
  /** Whether pictures are needed. If not, the player only keeps the frames that it needs to resume. */
  readonly isWanted: () => boolean;
  /** The picture is valid during the call. */
  readonly onPicture: (picture: VideoFrame) => void;
  /** Called with an error when decoding fails, and with null when it works again. */
  readonly onError: (error: StreamError | null) => void;
}

/** Decodes each picture when it is due, so that no decoded picture has to wait in memory. */
export class VideoPlayer {
  readonly counter = new FreezeCounter();
  readonly #options: VideoPlayerOptions;
  #queue = new PictureQueue();
  #decoder: VideoDecoder | null = null;
  /** The decoder's configuration as JSON. */
  #configured = '';
  #newestMs = -Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(options: VideoPlayerOptions) {
    this.#options = options;
  }

  push(frame: EncodedVideo): void {
    this.#queue.push(frame);
    this.wake();
  }

  /** Decodes what is due. Call it when `isWanted` has changed. */
  wake(): void {
    clearTimeout(this.#timer);
    const { position, isWanted } = this.#options;
    const positionMs = position() + LEAD_MS;
    if (!isWanted()) {
      this.counter.pause();
      return this.#queue.trim(positionMs);
    }
    // Frames that wait for a slow decoder become stale, and the queue then skips some of them.
    const isBusy = (this.#decoder?.decodeQueueSize ?? 0) > 1;
    if (!isBusy) this.#decodeAll(this.#queue.take(positionMs));
    if (this.#queue.nextMs === Infinity) return;
    const waitMs = isBusy ? BUSY_WAIT_MS : this.#queue.nextMs - positionMs + 1;
    // The ring's timers pass a worker, which would cost half as much as decoding. Where a hidden
    // page throttles this timer, each arriving frame wakes the player.
    this.#timer = setTimeout(() => this.wake(), Math.min(waitMs, WAIT_MS_MAX));
  }

  /** Drops all frames and the decoder. The player can then start on another epoch. */
  reset(): void {
    clearTimeout(this.#timer);
    this.#queue = new PictureQueue();
    this.#closeDecoder();
    this.counter.pause();
  }

  #decodeAll(frames: readonly EncodedVideo[]): void {
    try {
      for (const { captureMs, config, data } of frames) {
        if (config) this.#configure(config.codec, config.width, config.height);
        const timestamp = Math.round(captureMs * 1_000);
        const type = config ? 'key' : 'delta';
        this.#decoder?.decode(new EncodedVideoChunk({ type, timestamp, data }));
        this.#newestMs = captureMs;
      }
    } catch (error) {
      this.#fail('decode video', error);
    }
  }

  #configure(codec: string, codedWidth: number, codedHeight: number): void {
    const config = { codec, codedWidth, codedHeight, optimizeForLatency: true };
    if (JSON.stringify(config) === this.#configured) return;
    closeCodec(this.#decoder);
    this.#decoder = new VideoDecoder({
      output: picture => this.#onPicture(picture),
      error: error => this.#fail(`decode ${codec} video`, error),
    });
    this.#decoder.configure(config);
    this.#configured = JSON.stringify(config);
  }

  #onPicture(picture: VideoFrame): void {
    const nowMs = this.#options.environment.now();
    const isBehind = this.#newestMs - picture.timestamp / 1_000 > BEHIND_MS_MAX;
    try {
      if (isBehind && nowMs - this.counter.lastMs < BLANK_MS_MAX) return;
      this.counter.add(nowMs);
      this.#options.onError(null);
      this.#options.onPicture(picture);
    } finally {
      picture.close();
    }
  }

  #closeDecoder(): void {
    closeCodec(this.#decoder);
    this.#decoder = null;
    this.#configured = '';
  }

  #fail(task: string, error: unknown): void {
    this.#closeDecoder();
    this.#queue.awaitKeyFrame();
    // Browsers reclaim the decoder of a hidden tab with this error. The next key frame opens another.
    if (error instanceof Error && error.name === 'QuotaExceededError') return;
    this.#options.onError(codecError(task, error));
  }
}
