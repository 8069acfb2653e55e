/* Reads the test picture and its tone back from what a page shows and plays. Tests use this too. */
import { loadWorklet } from '../../../src/services/streams/audio-context.ts';
import {
  CELL_ROW,
  HEIGHT,
  readFrameNumber,
  TestPattern,
  WIDTH,
} from '../../../src/services/streams/test-pattern.ts';
import type { Picture, Sound } from '../records.ts';

/** The time of day, which all browsers of this machine share. */
export const wallMs = (): number => Date.now();

/** Rows of the two moving bands, as shares of the picture's height. */
const TEXTURE_ROWS = [0.25, 0.75];

let pattern: TestPattern | undefined;

/** Reads the number of a decoded picture. `isCompared`: also compares its texture with the original. */
export async function readPicture(given: VideoFrame, isCompared: boolean): Promise<Picture> {
  const [atMs, picture] = [wallMs(), given.clone()];
  try {
    const cells = await brightnessOf(picture, CELL_ROW);
    const number = readFrameNumber(share => cells[Math.floor(share * cells.length)]!);
    const found = { atMs, number, width: picture.displayWidth };
    if (!isCompared || number === null) return found;
    const rows = await Promise.all(TEXTURE_ROWS.map(row => brightnessOf(picture, row)));
    (pattern ??= new TestPattern()).draw(number);
    const likeness = Math.min(
      ...rows.map((row, i) => correlation(row, originalRow(TEXTURE_ROWS[i]!, row.length))),
    );
    return { ...found, likeness };
  } finally {
    picture.close();
  }
}

/** Reads the number of each picture that a `<video>` presents. */
export function followVideo(video: HTMLVideoElement, onPicture: (picture: Picture) => void): void {
  video.requestVideoFrameCallback(function read() {
    video.requestVideoFrameCallback(read);
    const picture = currentPicture(video);
    if (picture) void readPicture(picture, false).then(onPicture);
    picture?.close();
  });
}

/** Null while the element starts or stops. Such a picture counts as not shown. */
function currentPicture(video: HTMLVideoElement): VideoFrame | null {
  try {
    return new VideoFrame(video, { timestamp: 0 });
  } catch (error) {
    if (error instanceof DOMException && error.name === 'InvalidStateError') return null;
    throw error;
  }
}

/** One row of the luma plane, or of the green channel where a browser decodes to RGB. */
async function brightnessOf(picture: VideoFrame, row: number): Promise<number[]> {
  const { width, height } = picture.visibleRect!;
  const options = { rect: { x: 0, y: evenRow(row, height), width, height: 2 } };
  const bytes = new Uint8Array(picture.allocationSize(options));
  await picture.copyTo(bytes, options);
  const isRgb = /^(RGB|BGR)/.test(picture.format ?? '');
  return Array.from({ length: width }, (_, x) => bytes[isRgb ? 4 * x + 1 : x]!);
}

/** The original's brightness at the centres of the pixels that `brightnessOf` reads. */
function originalRow(row: number, width: number): number[] {
  const scale = WIDTH / width;
  const y = Math.floor((evenRow(row, HEIGHT / scale) + 0.5) * scale);
  const { data } = pattern!.canvas.getContext('2d')!.getImageData(0, y, WIDTH, 1);
  return Array.from({ length: width }, (_, x) => {
    const at = 4 * Math.floor((x + 0.5) * scale);
    return 0.3 * data[at]! + 0.59 * data[at + 1]! + 0.11 * data[at + 2]!;
  });
}

/** A copied rectangle must start on an even row. */
const evenRow = (share: number, height: number): number => 2 * Math.floor((share * height) / 2);

function correlation(a: readonly number[], b: readonly number[]): number {
  const centred = (values: readonly number[]): number[] => {
    const mean = values.reduce((sum, value) => sum + value) / values.length;
    return values.map(value => value - mean);
  };
  const dot = (x: number[], y: number[]): number =>
    x.reduce((sum, value, i) => sum + value * y[i]!, 0);
  const [x, y] = [centred(a), centred(b)];
  return dot(x, y) / Math.sqrt(dot(x, x) * dot(y, y));
}

/** Reports the frequency of each 20 ms, from the rising zero crossings; 0 for silence. */
const TAP = `registerProcessor('tap', class extends AudioWorkletProcessor {
  count = 0; last = 0; peak = 0; crossings = [];
  process([[input = []]]) {
    for (const sample of input) {
      if (this.last < 0 && sample >= 0) this.crossings.push(this.count - sample / (sample - this.last));
      this.last = sample;
      this.peak = Math.max(this.peak, sample);
      if (++this.count < 960) continue;
      const { crossings, peak } = this;
      const hz = ((crossings.length - 1) * sampleRate) / (crossings.at(-1) - crossings[0]);
      this.port.postMessage([currentTime - 0.01, peak > 0.02 ? hz || 0 : 0]);
      Object.assign(this, { count: 0, peak: 0, crossings: [] });
    }
    return true;
  }
});`;

/** Listens to everything that this page connects to a loudspeaker from now on. Returns what undoes that. */
export function tapSpeakers(onSound: (sound: Sound) => void): () => void {
  const { connect } = AudioNode.prototype;
  const link = connect as (this: AudioNode, target: AudioNode) => AudioNode;
  const tap = async (source: AudioNode, context: AudioContext): Promise<void> => {
    await loadWorklet(context, TAP);
    if (context.state === 'closed') return;
    const node = new AudioWorkletNode(context, 'tap', { numberOfOutputs: 0 });
    node.port.onmessage = ({ data: [seconds, hz] }: MessageEvent<[number, number]>) => {
      // In Firefox, `getOutputTimestamp` reads `outputLatency`, which can freeze the tab.
      const { contextTime = context.currentTime, performanceTime = performance.now() } =
        navigator.userAgent.includes('Firefox/') ? {} : context.getOutputTimestamp();
      const inMs = performanceTime + 1_000 * (seconds - contextTime) - performance.now();
      onSound({ atMs: wallMs() + inMs, hz });
    };
    link.call(source, node);
  };
  AudioNode.prototype.connect = function (this: AudioNode, target: AudioNode) {
    if (target instanceof AudioDestinationNode) void tap(this, this.context as AudioContext);
    return link.call(this, target);
  } as typeof connect;
  return () => void (AudioNode.prototype.connect = connect);
}
