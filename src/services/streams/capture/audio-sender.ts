import { bytesOf, closeCodec, codecError, OPUS, PACKET_MS, requireClass } from '../codecs.ts';
import { StreamError } from '../errors.ts';
import { WindowMinimum } from '../window-minimum.ts';
import { AudioCapture, PACKET_SAMPLES } from './capture-audio.ts';
import type { SenderOptions } from './video-sender.ts';

const CLOCK_WINDOW_MS = 1_000;
/** After a pause of the input, the count of samples lags behind the clock for one window. */
const AGE_MS_MAX = 500;
/** On a page too busy for the encoder, a gap is better than a growing delay. */
const PENDING_MAX = 10;
const CONFIG: AudioEncoderConfig = {
  ...OPUS,
  bitrate: 32_000,
  opus: { frameDuration: PACKET_MS * 1_000 },
};

/** Rejects with `unsupported` unless this browser can encode Opus. */
export async function requireAudioEncoder(): Promise<void> {
  requireClass('AudioEncoder');
  if ((await AudioEncoder.isConfigSupported(CONFIG)).supported) return;
  throw new StreamError('unsupported', 'this browser cannot encode Opus');
}

/** Captures and encodes an audio track. */
export class AudioSender {
  readonly #options: SenderOptions;
  readonly #capture = new AudioCapture({
    prepare: requireAudioEncoder,
    onSamples: samples => this.#encode(samples),
    onError: error => this.#fail(error),
  });
  readonly #offset = new WindowMinimum(CLOCK_WINDOW_MS);
  #encoder: AudioEncoder | null = null;
  /** The capture times of the packets in the encoder. Browsers differ in the times of its output. */
  #pending: number[] = [];
  #packetCount = 0;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  setTrack(track: MediaStreamTrack): void {
    this.#capture.setTrack(track);
  }

  stop(): void {
    this.#capture.stop();
    closeCodec(this.#encoder);
  }

  #encode(samples: Float32Array<ArrayBuffer>): void {
    const nowMs = this.#options.environment.now();
    const startMs = this.#packetCount++ * PACKET_MS;
    const countedMs = startMs + this.#offset.add(nowMs, nowMs - startMs - PACKET_MS);
    const captureMs = Math.max(countedMs, nowMs - AGE_MS_MAX);
    const encoder = this.#encoder?.state === 'configured' ? this.#encoder : this.#openEncoder();
    if (this.#pending.length >= PENDING_MAX) return;
    const input = new AudioData({
      ...OPUS,
      format: 'f32-planar',
      numberOfFrames: PACKET_SAMPLES,
      timestamp: startMs * 1_000,
      data: samples,
    });
    this.#pending.push(captureMs);
    encoder.encode(input);
    input.close();
  }

  #openEncoder(): AudioEncoder {
    this.#pending = [];
    this.#encoder = new AudioEncoder({
      output: chunk => {
        const captureMs = this.#pending.shift() ?? this.#options.environment.now();
        this.#options.source.pushAudio({ captureMs, channels: 1, data: bytesOf(chunk) });
        this.#options.onError(null);
      },
      error: error => this.#fail(error),
    });
    this.#encoder.configure(CONFIG);
    return this.#encoder;
  }

  #fail(error: unknown): void {
    this.#options.onError(codecError('encode Opus audio', error));
  }
}
