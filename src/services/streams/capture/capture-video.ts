import type { Environment } from '../../../index.ts';
import { WindowMinimum } from '../window-minimum.ts';

/** A still screen yields no pictures. Viewers need them all the same, and key frames to join at. */
const REPEAT_MS = 150;
const CLOCK_WINDOW_MS = 2_000;
/** A picture is never dated further back, whatever its timestamp says. */
const AGE_MS_MAX = 100;

/** Only Chromium has this class in pages. */
declare const MediaStreamTrackProcessor:
  | (new (init: { track: MediaStreamTrack }) => { readable: ReadableStream<VideoFrame> })
  | undefined;

export interface CaptureOptions {
  readonly environment: Environment;
  readonly signal: AbortSignal;
  /** The wanted time between two pictures. The track may deliver them faster. */
  readonly intervalMs: () => number;
  /** The picture is valid during the call. */
  readonly onPicture: (picture: VideoFrame, captureMs: number) => void;
}

/** Delivers the pictures of a track until it ends or `signal` fires, in hidden tabs too. */
export async function captureVideo(
  track: MediaStreamTrack,
  options: CaptureOptions,
): Promise<void> {
  if (typeof MediaStreamTrackProcessor === 'undefined') return captureByElement(track, options);
  return captureByReader(new MediaStreamTrackProcessor({ track }).readable.getReader(), options);
}

async function captureByReader(
  reader: ReadableStreamDefaultReader<VideoFrame>,
  { environment, signal, onPicture }: CaptureOptions,
): Promise<void> {
  const offset = new WindowMinimum(CLOCK_WINDOW_MS);
  let last: VideoFrame | undefined;
  const idle = new IdleTimer(environment, () => REPEAT_MS);
  idle.start(() => {
    if (last) onPicture(last, environment.now());
  });
  signal.addEventListener('abort', () => void reader.cancel());
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      last?.close();
      last = read.value;
      if (signal.aborted) return;
      const nowMs = environment.now();
      const trackMs = last.timestamp / 1_000;
      idle.reset();
      onPicture(last, Math.max(trackMs + offset.add(nowMs, nowMs - trackMs), nowMs - AGE_MS_MAX));
    }
  } finally {
    idle.stop();
    last?.close();
  }
}

async function captureByElement(track: MediaStreamTrack, options: CaptureOptions): Promise<void> {
  const { environment, signal, intervalMs, onPicture } = options;
  const video = document.createElement('video');
  video.muted = true;
  video.playsInline = true;
  video.srcObject = new MediaStream([track]);
  // Without frame callbacks, as in a hidden page or before Firefox 132, the timer takes every picture.
  const hasCallbacks = typeof video.requestVideoFrameCallback === 'function';
  const idle = new IdleTimer(environment, () =>
    hasCallbacks && !document.hidden ? REPEAT_MS : intervalMs(),
  );
  const take = (): void => {
    if (track.readyState === 'ended') return idle.stop();
    if (video.readyState < video.HAVE_CURRENT_DATA || video.videoWidth === 0) return;
    const picture = new VideoFrame(video, { timestamp: 0 });
    try {
      onPicture(picture, environment.now());
    } finally {
      picture.close();
    }
  };
  const onFrame = (): void => {
    if (signal.aborted) return;
    video.requestVideoFrameCallback(onFrame);
    if (document.hidden) return;
    idle.reset();
    take();
  };
  if (hasCallbacks) video.requestVideoFrameCallback(onFrame);
  idle.start(take);
  signal.addEventListener('abort', () => {
    idle.stop();
    video.srcObject = null;
  });
  await video.play();
}

/** Calls back each time that an interval passes without a `reset`. */
class IdleTimer {
  readonly #environment: Environment;
  readonly #intervalMs: () => number;
  #sinceMs: number;
  #cancel = (): void => {};

  constructor(environment: Environment, intervalMs: () => number) {
    this.#environment = environment;
    this.#intervalMs = intervalMs;
    this.#sinceMs = environment.now();
  }

  start(callback: () => void): void {
    const nowMs = this.#environment.now();
    const intervalMs = this.#intervalMs();
    const isDue = nowMs + 1 >= this.#sinceMs + intervalMs;
    // Counting from the due time keeps the rate when timers are late.
    if (isDue) this.#sinceMs = Math.max(this.#sinceMs + intervalMs, nowMs - intervalMs / 2);
    const delayMs = this.#sinceMs + intervalMs - nowMs;
    this.#cancel = this.#environment.after(delayMs, () => this.start(callback));
    if (isDue) callback();
  }

  reset(): void {
    this.#sinceMs = this.#environment.now();
  }

  stop(): void {
    this.#cancel();
  }
}
