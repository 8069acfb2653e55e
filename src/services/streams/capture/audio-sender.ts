import { loadWorklet, openAudioContext } from '../audio-context.ts';
import {
  bytesOf,
  closeCodec,
  codecError,
  OPUS,
  PACKET_MS,
  requireClass,
  SAMPLE_RATE,
} from '../codecs.ts';
import { StreamError } from '../errors.ts';
import { WindowMinimum } from '../window-minimum.ts';
import type { SenderOptions } from './video-sender.ts';

const PACKET_SAMPLES = (SAMPLE_RATE * PACKET_MS) / 1_000;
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

/** Cuts its input into packets. Without input, as after a track has ended, it sends nothing. */
const WORKLET_SOURCE = `registerProcessor('tabring-capture', class extends AudioWorkletProcessor {
  samples = new Float32Array(${PACKET_SAMPLES});
  count = 0;
  process([[input = []]]) {
    for (const sample of input) {
      this.samples[this.count++] = sample;
      if (this.count < this.samples.length) continue;
      this.port.postMessage(this.samples);
      this.count = 0;
    }
    return true;
  }
});`;

const MONO: AudioWorkletNodeOptions = {
  numberOfOutputs: 0,
  channelCount: 1,
  channelCountMode: 'explicit',
};

/** Rejects with `unsupported` unless this browser can encode Opus. */
export async function requireAudioEncoder(): Promise<void> {
  requireClass('AudioEncoder');
  if ((await AudioEncoder.isConfigSupported(CONFIG)).supported) return;
  throw new StreamError('unsupported', 'this browser cannot encode Opus');
}

/** Captures and encodes an audio track. The audio context converts any track to mono at 48 kHz. */
export class AudioSender {
  readonly #options: SenderOptions;
  readonly #abort = new AbortController();
  readonly #context = openAudioContext(this.#abort.signal);
  /** Joins the current track to the worklet, which loads later. */
  readonly #inlet = new GainNode(this.#context);
  readonly #offset = new WindowMinimum(CLOCK_WINDOW_MS);
  #input: MediaStreamAudioSourceNode | null = null;
  #encoder: AudioEncoder | null = null;
  /** The capture times of the packets in the encoder. Browsers differ in the times of its output. */
  #pending: number[] = [];
  #packetCount = 0;

  constructor(options: SenderOptions) {
    this.#options = options;
    this.#start().catch((error: unknown) => this.#fail(error));
  }

  setTrack(track: MediaStreamTrack): void {
    this.#input?.disconnect();
    this.#input = this.#context.createMediaStreamSource(new MediaStream([track]));
    this.#input.connect(this.#inlet);
  }

  stop(): void {
    this.#abort.abort();
    closeCodec(this.#encoder);
  }

  async #start(): Promise<void> {
    requireClass('AudioEncoder');
    await loadWorklet(this.#context, WORKLET_SOURCE);
    if (this.#abort.signal.aborted) return;
    const node = new AudioWorkletNode(this.#context, 'tabring-capture', MONO);
    node.port.onmessage = ({ data }: MessageEvent<Float32Array<ArrayBuffer>>) => this.#encode(data);
    this.#inlet.connect(node);
  }

  #encode(samples: Float32Array<ArrayBuffer>): void {
    if (this.#abort.signal.aborted) return;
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
    if (!this.#abort.signal.aborted) this.#options.onError(codecError('encode Opus audio', error));
  }
}
