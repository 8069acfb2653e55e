import type { Environment } from '../../../index.ts';
import { latencyMs, loadWorklet, openAudioContext } from '../audio-context.ts';
import { closeCodec, codecError, OPUS, PACKET_MS, requireClass } from '../codecs.ts';
import type { StreamError } from '../errors.ts';
import type { EncodedAudio } from '../frame.ts';
import { WindowMinimum } from '../window-minimum.ts';
import type { PlayoutBuffer } from './playout-buffer.ts';
import { SOUND_WORKLET, type SoundPacket, type SoundReport } from './sound-worklet.ts';

const CLOCK_WINDOW_MS = 500;

export interface AudioPlayerOptions {
  readonly environment: Environment;
  readonly buffer: PlayoutBuffer;
  /** Called when `isBlocked` may have changed. */
  readonly onChange: () => void;
  /** Called with an error when playing fails, and with null when it works again. */
  readonly onError: (error: StreamError | null) => void;
}

/** Decodes audio as it arrives, and plays it from a worklet. While it plays, it is the clock. */
export class AudioPlayer {
  readonly #options: AudioPlayerOptions;
  readonly #abort = new AbortController();
  readonly #context = openAudioContext(this.#abort.signal);
  readonly #gain = new GainNode(this.#context);
  /** The context's time advances in steps, and this page sees each step a little late. */
  readonly #contextOffset = new WindowMinimum(CLOCK_WINDOW_MS);
  #node: AudioWorkletNode | null = null;
  #decoder: AudioDecoder | null = null;
  /** The packets in the decoder. Browsers differ in the times of its output. */
  #pending: { readonly captureMs: number; readonly sinceMs: number }[] = [];
  #packetCount = 0;
  #report: SoundReport = null;

  constructor(options: AudioPlayerOptions) {
    this.#options = options;
    this.#context.addEventListener('statechange', options.onChange, this.#abort);
    this.#start().catch((error: unknown) => this.#fail(error));
  }

  /** Whether the browser holds the sound back, usually until the user clicks on the page. */
  get isBlocked(): boolean {
    return this.#node !== null && this.#context.state !== 'running';
  }

  set volume(volume: number) {
    this.#gain.gain.value = volume;
  }

  /** The capture time that is heard now. In silence it follows the playout buffer. */
  position(): number {
    const nowMs = this.#options.environment.now();
    const dueMs = this.#options.buffer.positionAt(nowMs);
    if (this.#context.state !== 'running') return dueMs;
    const playedMs = this.#report === null ? dueMs : this.#contextMs(nowMs) + this.#report;
    return playedMs - latencyMs(this.#context);
  }

  push({ captureMs, data }: EncodedAudio): void {
    if (!this.#node || this.#context.state !== 'running') return;
    const decoder = this.#decoder?.state === 'configured' ? this.#decoder : this.#openDecoder();
    // A decoder that has fallen behind on a busy page would otherwise deliver only late sound.
    // In the burst after a stall the first packet may be late, but the later ones are not.
    const nowMs = this.#options.environment.now();
    const backlogMs = nowMs - (this.#pending[0]?.sinceMs ?? nowMs);
    if (captureMs < this.#options.buffer.positionAt(nowMs + backlogMs)) return;
    const timestamp = this.#packetCount++ * PACKET_MS * 1_000;
    this.#pending.push({ captureMs, sinceMs: nowMs });
    decoder.decode(new EncodedAudioChunk({ type: 'key', timestamp, data }));
  }

  /** Drops all sound. The player can then start on another epoch. */
  reset(): void {
    closeCodec(this.#decoder);
    this.#node?.port.postMessage(null);
    this.#report = null;
  }

  stop(): void {
    closeCodec(this.#decoder);
    this.#abort.abort();
  }

  async #start(): Promise<void> {
    requireClass('AudioDecoder');
    await loadWorklet(this.#context, SOUND_WORKLET);
    if (this.#abort.signal.aborted) return;
    const shape = { numberOfInputs: 0, outputChannelCount: [1] };
    this.#node = new AudioWorkletNode(this.#context, 'tabring-sound', shape);
    this.#node.port.onmessage = ({ data }: MessageEvent<SoundReport>) => (this.#report = data);
    this.#node.connect(this.#gain).connect(this.#context.destination);
    this.#options.onChange();
  }

  #contextMs(nowMs: number): number {
    return nowMs - this.#contextOffset.add(nowMs, nowMs - this.#context.currentTime * 1_000);
  }

  #openDecoder(): AudioDecoder {
    this.#pending = [];
    this.#decoder = new AudioDecoder({
      output: sound => this.#onSound(sound),
      error: error => this.#fail(error),
    });
    this.#decoder.configure(OPUS);
    return this.#decoder;
  }

  #onSound(sound: AudioData): void {
    const samples = new Float32Array(sound.numberOfFrames);
    sound.copyTo(samples, { planeIndex: 0, format: 'f32-planar' });
    sound.close();
    const captureMs = this.#pending.shift()?.captureMs;
    if (captureMs === undefined || samples.length === 0) return;
    const nowMs = this.#options.environment.now();
    const offsetMs = this.#options.buffer.positionAt(nowMs) - this.#contextMs(nowMs);
    const packet: SoundPacket = { samples, captureMs, offsetMs };
    this.#node?.port.postMessage(packet, [samples.buffer]);
    this.#options.onError(null);
  }

  #fail(error: unknown): void {
    if (!this.#abort.signal.aborted) this.#options.onError(codecError('decode Opus audio', error));
  }
}
