import { expect } from 'chai';
import { compileFunction } from 'node:vm';
import {
  SOUND_WORKLET,
  type SoundPacket,
  type SoundReport,
} from '../../../../src/services/streams/playout/sound-worklet.ts';

/*
 * Goal: the worklet plays without clicks, and stays at the due position. Method: its source runs
 * here, block by block, on a sine wave that is cut into packets.
 */

const HZ = 440;
const BLOCK_MS = 128 / 48;
/** The steepest slope of the wave at the highest speed, with some room for fades. */
const STEP_MAX = (1.2 * 2 * Math.PI * HZ) / 48_000;

interface Processor {
  port: { onmessage(event: { data: SoundPacket | null }): void };
  process(inputs: never[], outputs: Float32Array[][]): boolean;
}

class Speaker {
  /** The audio context's time. */
  nowMs = 0;
  report: SoundReport = null;
  /** The largest difference between two samples in a row. */
  stepMax = 0;
  silentMs = 0;
  readonly #processor: Processor;
  readonly #scope = { currentTime: 0 };
  #lastSample = 0;
  #packetCount = 0;

  constructor() {
    const port = { postMessage: (report: SoundReport) => (this.report = report) };
    let Class!: new () => Processor;
    const source = SOUND_WORKLET.replaceAll('currentTime', 'scope.currentTime');
    compileFunction(source, ['registerProcessor', 'AudioWorkletProcessor', 'scope'])(
      (_: string, given: typeof Class) => (Class = given),
      function (this: object) {
        Object.assign(this, { port });
      },
      this.#scope,
    );
    this.#processor = new Class();
  }

  /** Plays for a time. The source's clock runs `speed` times as fast, and `isLost` drops packets. */
  run(spanMs: number, { bufferMs = 150, speed = 1, isLost = false } = {}): void {
    const output = new Float32Array(128);
    for (const endMs = this.nowMs + spanMs; this.nowMs < endMs; this.nowMs += BLOCK_MS) {
      const sourceMs = this.nowMs * speed;
      for (; (this.#packetCount + 1) * 20 <= sourceMs; this.#packetCount++) {
        if (!isLost) this.#send(this.#packetCount, sourceMs - bufferMs - this.nowMs);
      }
      this.#scope.currentTime = this.nowMs / 1_000;
      this.#processor.process([], [[output]]);
      if (output.every(sample => Math.abs(sample) < 0.01)) this.silentMs += BLOCK_MS;
      for (const sample of output) {
        this.stepMax = Math.max(this.stepMax, Math.abs(sample - this.#lastSample));
        this.#lastSample = sample;
      }
    }
  }

  #send(number: number, offsetMs: number): void {
    const samples = new Float32Array(960).map((_, i) =>
      Math.sin((2 * Math.PI * HZ * (number * 960 + i)) / 48_000),
    );
    // Capture times are noisy, and must not displace samples.
    const captureMs = number * 20 + (number % 3) - 1;
    this.#processor.port.onmessage({ data: { samples, captureMs, offsetMs } });
  }
}

describe('the sound worklet', () => {
  let speaker: Speaker;
  beforeEach(() => void (speaker = new Speaker()));
  afterEach(() => void expect(speaker.stepMax, 'a click').to.be.within(STEP_MAX / 2, STEP_MAX));

  for (const speed of [0.99, 1, 1.01]) {
    it(`plays without a gap, 150 ms behind a source of speed ${speed}`, () => {
      speaker.run(20_000, { speed });
      expect(speaker.silentMs).to.be.closeTo(150, 8);
      expect(speaker.nowMs * (speed - 1) - speaker.report!).to.be.closeTo(150, 25);
    });
  }

  it('is silent for lost packets, and then plays in time again', () => {
    speaker.run(1_010);
    speaker.run(300, { isLost: true });
    expect(speaker.report).to.equal(null);
    speaker.run(1_000);
    expect(speaker.silentMs).to.be.closeTo(450, 15);
    expect(speaker.report).to.be.closeTo(-150, 5);
  });

  it('waits when the buffer grows, and skips when it falls', () => {
    speaker.run(1_000);
    speaker.run(1_000, { bufferMs: 500 });
    expect(speaker.report).to.be.closeTo(-500, 5);
    speaker.run(200);
    expect(speaker.report).to.be.closeTo(-150, 21);
    expect(speaker.silentMs).to.be.closeTo(500, 15);
  });
});
