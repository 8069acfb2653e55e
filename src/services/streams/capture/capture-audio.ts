import { loadWorklet, openAudioContext } from '../audio-context.ts';
import { PACKET_MS, SAMPLE_RATE } from '../codecs.ts';

export const PACKET_SAMPLES = (SAMPLE_RATE * PACKET_MS) / 1_000;

/**
 * Cuts its input into packets at 48 kHz. In a context of another rate it interpolates linearly;
 * `phase` is the position of the next output between the last two inputs. Without input it sends nothing.
 */
export const CAPTURE_WORKLET = `registerProcessor('tabring-capture', class extends AudioWorkletProcessor {
  samples = new Float32Array(${PACKET_SAMPLES});
  count = 0;
  previous = 0;
  phase = 1;
  process([[input = []]]) {
    const step = sampleRate / ${SAMPLE_RATE};
    for (const sample of input) {
      for (; this.phase <= 1; this.phase += step) {
        this.samples[this.count++] = this.previous + (sample - this.previous) * this.phase;
        if (this.count < this.samples.length) continue;
        this.port.postMessage(this.samples);
        this.count = 0;
      }
      this.phase -= 1;
      this.previous = sample;
    }
    return true;
  }
});`;

const MONO: AudioWorkletNodeOptions = {
  numberOfOutputs: 0,
  channelCount: 1,
  channelCountMode: 'explicit',
};

export interface AudioCaptureOptions {
  /** Resolves if the samples can be used. Nothing is captured before. */
  readonly prepare: () => Promise<void>;
  readonly onSamples: (samples: Float32Array<ArrayBuffer>) => void;
  readonly onError: (error: unknown) => void;
}

/** Delivers the sound of a track as mono packets at 48 kHz. */
export class AudioCapture {
  readonly #options: AudioCaptureOptions;
  #graph: Graph | null = null;

  constructor(options: AudioCaptureOptions) {
    this.#options = options;
  }

  /** Throws if no audio context accepts the track. The previous track then goes on. */
  setTrack(track: MediaStreamTrack): void {
    let refusal: unknown;
    const accepts = (graph: Graph): boolean => {
      try {
        graph.connect(track);
        return true;
      } catch (error) {
        refusal = error;
        return false;
      }
    };
    if (this.#graph && accepts(this.#graph)) return;
    // Firefox may refuse a track whose rate differs from the context's. A microphone has the default rate.
    for (const sampleRate of [SAMPLE_RATE, null]) {
      const graph = new Graph(sampleRate);
      if (accepts(graph)) return this.#use(graph);
      graph.close();
    }
    throw refusal;
  }

  stop(): void {
    this.#graph?.close();
  }

  #use(graph: Graph): void {
    this.#graph?.close();
    this.#graph = graph;
    void graph.start(this.#options);
  }
}

/** An audio context that passes one track at a time to the worklet. */
class Graph {
  readonly #abort = new AbortController();
  readonly #context: AudioContext;
  /** Joins the current track to the worklet, which loads later. */
  readonly #inlet: GainNode;
  #input: MediaStreamAudioSourceNode | null = null;

  constructor(sampleRate: number | null) {
    this.#context = openAudioContext(this.#abort.signal, sampleRate);
    this.#inlet = new GainNode(this.#context);
  }

  connect(track: MediaStreamTrack): void {
    const input = this.#context.createMediaStreamSource(new MediaStream([track]));
    this.#input?.disconnect();
    this.#input = input;
    input.connect(this.#inlet);
  }

  async start({ prepare, onSamples, onError }: AudioCaptureOptions): Promise<void> {
    const { signal } = this.#abort;
    try {
      await prepare();
      await loadWorklet(this.#context, CAPTURE_WORKLET);
      if (signal.aborted) return;
      const node = new AudioWorkletNode(this.#context, 'tabring-capture', MONO);
      node.port.onmessage = ({ data }: MessageEvent<Float32Array<ArrayBuffer>>) => {
        if (!signal.aborted) onSamples(data);
      };
      this.#inlet.connect(node);
    } catch (error) {
      if (!signal.aborted) onError(error);
    }
  }

  close(): void {
    this.#abort.abort();
  }
}
