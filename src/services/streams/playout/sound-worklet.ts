import { SAMPLE_RATE } from '../codecs.ts';

/** A message to the worklet. Null instead drops all packets. */
export interface SoundPacket {
  readonly samples: Float32Array;
  readonly captureMs: number;
  /** The capture time that is due, minus the audio context's time. */
  readonly offsetMs: number;
}

/** A message from the worklet: the capture time that it plays minus the context's time; null in silence. */
export type SoundReport = number | null;

/** Sound that is later than this is skipped. */
const LATE_MS_MAX = 100;
/** Sound that is earlier than this waits, as after lost packets or when the buffer has grown. */
const EARLY_MS_MAX = 40;
/** Smaller errors are noise. Larger ones change the speed by 0.1 % for each millisecond. */
const DEAD_BAND_MS = 10;
const SPEED_CHANGE_MAX = 0.015;
/** Six seconds, which is more than the longest buffer. */
const PACKETS_MAX = 300;
/** About 85 ms. */
const REPORT_BLOCKS = 32;

/**
 * Plays packets back to back, by their count of samples. Their capture times only steer: the worklet
 * resamples slightly to stay at the due position, which corrects the drift between the clocks.
 * Each stop and start is faded, so that it does not click.
 */
export const SOUND_WORKLET = `registerProcessor('tabring-sound', class extends AudioWorkletProcessor {
  packets = [];
  index = 0;
  offsetMs = 0;
  isPlaying = false;
  blockCount = 0;
  phase = 0;
  fade = 0;
  taps = new Float32Array(4);

  constructor() {
    super();
    this.port.onmessage = ({ data }) => {
      if (data) this.offsetMs = data.offsetMs;
      if (data) this.packets.push(data);
      while (this.packets.length > (data ? ${PACKETS_MAX} : 0)) this.drop();
    };
  }

  get positionMs() {
    return (this.packets[0]?.captureMs ?? Infinity) + this.index / ${SAMPLE_RATE / 1_000};
  }

  drop() {
    this.packets.shift();
    this.index = 0;
  }

  steer(nowMs) {
    const dueMs = nowMs + this.offsetMs;
    if (dueMs - this.positionMs > ${LATE_MS_MAX}) {
      while (dueMs - this.positionMs > 20) this.drop();
      this.fade = 0;
    }
    const lateMs = dueMs - this.positionMs;
    const wasPlaying = this.isPlaying;
    this.isPlaying = lateMs >= (wasPlaying ? -${EARLY_MS_MAX} : 0);
    if (this.isPlaying !== wasPlaying || ++this.blockCount % ${REPORT_BLOCKS} === 0) {
      this.port.postMessage(this.isPlaying ? this.positionMs - nowMs : null);
    }
    const change = Math.max(0, Math.abs(lateMs) - ${DEAD_BAND_MS}) / 1000;
    return 1 + Math.sign(lateMs) * Math.min(change, ${SPEED_CHANGE_MAX});
  }

  nextSample() {
    const packet = this.isPlaying && this.packets[0];
    this.fade = packet ? Math.min(1, this.fade + 0.005) : 0;
    const decayed = this.taps[3] * 0.98 * (1 - this.fade);
    if (!packet) return decayed;
    const sample = packet.samples[this.index++];
    if (this.index >= packet.samples.length) this.drop();
    return decayed + sample * this.fade;
  }

  process(_, [[output]]) {
    const speed = this.steer(currentTime * 1000);
    const taps = this.taps;
    for (let at = 0; at < output.length; at++) {
      for (this.phase += speed; this.phase >= 1; this.phase--) {
        const sample = this.nextSample();
        taps[0] = taps[1];
        taps[1] = taps[2];
        taps[2] = taps[3];
        taps[3] = sample;
      }
      // Catmull-Rom interpolation between the two middle taps.
      const a = taps[0], b = taps[1], c = taps[2], d = taps[3], t = this.phase;
      output[at] = b + t * (c - a + t * (2 * a - 5 * b + 4 * c - d + t * (3 * (b - c) + d - a))) / 2;
    }
    return true;
  }
});`;
