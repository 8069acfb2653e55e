import { expect } from 'chai';
import { compileFunction } from 'node:vm';
import { CAPTURE_WORKLET } from '../../../../src/services/streams/capture/capture-audio.ts';

const waveAt = (seconds: number): number => Math.sin(2 * Math.PI * 440 * seconds);

/** Runs the worklet on a little more than a second of a sine wave, and returns its output. */
function capture(sampleRate: number): number[] {
  const output: number[] = [];
  const port = { postMessage: (samples: Float32Array) => output.push(...samples) };
  let Processor!: new () => { process(inputs: Float32Array[][]): boolean };
  compileFunction(CAPTURE_WORKLET, ['registerProcessor', 'AudioWorkletProcessor', 'sampleRate'])(
    (_: string, given: typeof Processor) => (Processor = given),
    function (this: object) {
      Object.assign(this, { port });
    },
    sampleRate,
  );
  const processor = new Processor();
  for (let start = 0; start <= sampleRate; start += 128) {
    processor.process([
      [Float32Array.from({ length: 128 }, (_, i) => waveAt((start + i) / sampleRate))],
    ]);
  }
  return output;
}

describe('the capture worklet', () => {
  for (const sampleRate of [16_000, 44_100, 48_000, 96_000]) {
    it(`gives the same wave at 48 kHz for input at ${sampleRate} Hz`, () => {
      const output = capture(sampleRate);
      expect(output).to.have.length(48_000);
      const errors = output.map((sample, i) => Math.abs(sample - waveAt(i / 48_000)));
      expect(Math.max(...errors)).to.be.below(sampleRate === 48_000 ? 1e-6 : 0.005);
    });
  }
});
