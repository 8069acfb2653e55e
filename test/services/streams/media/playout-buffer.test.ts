import { expect } from 'chai';
import * as fc from 'fast-check';
import { PlayoutBuffer } from '../../../../src/services/streams/playout/playout-buffer.ts';

const STEP_MS = 20;
/** The two clocks have unrelated origins. */
const OFFSET_MS = 123_456;

/** A buffer behind an ordered line: a frame never overtakes an earlier one. */
class Line {
  readonly buffer = new PlayoutBuffer();
  captureMs = 0;
  nowMs = -Infinity;
  lateCount = 0;

  /** Sends frames for a time, each with the given delay. */
  run(spanMs: number, delayMs: (sinceMs: number) => number, hasSound = true): void {
    for (let sinceMs = 0; sinceMs < spanMs; sinceMs += STEP_MS) {
      this.captureMs += STEP_MS;
      this.nowMs = Math.max(this.nowMs, this.captureMs + OFFSET_MS + delayMs(sinceMs));
      if (this.buffer.positionAt(this.nowMs) > this.captureMs) this.lateCount++;
      this.buffer.add(this.captureMs, this.nowMs, hasSound);
    }
  }

  /** The time from capture to playout. */
  get delayMs(): number {
    return this.nowMs - OFFSET_MS - this.buffer.positionAt(this.nowMs);
  }
}

/** One frame is held up, and those behind it arrive in a burst. */
const stall = (stallMs: number) => (sinceMs: number) => (sinceMs === 0 ? stallMs : 30);

describe('PlayoutBuffer', () => {
  let line: Line;
  beforeEach(() => void (line = new Line()));

  it('adds 150 ms to a steady line', () => {
    line.run(5_000, () => 30);
    expect([line.delayMs, line.lateCount]).to.deep.equal([180, 0]);
  });

  it('grows once for recurring jitter, and then has no late frame', () => {
    const jitter = (sinceMs: number): number => (sinceMs % 1_000 === 500 ? 430 : 30);
    line.run(60_000, jitter);
    expect(line.buffer.bufferMs).to.be.within(400, 450);
    expect(line.lateCount).to.equal(1);
  });

  it('stays at the 95th percentile of jitter, where shrinking alone would fall below it', () => {
    line.run(30_000, sinceMs => (sinceMs % 4_000 === 500 ? 830 : 30), false);
    line.run(2_400, () => 30, false);
    expect(line.buffer.bufferMs).to.be.above(550);
  });

  it('refills after a stall, and shrinks more slowly with sound than without', () => {
    const silent = new Line();
    for (const [each, hasSound] of [
      [line, true],
      [silent, false],
    ] as const) {
      each.run(10_000, () => 30, hasSound);
      each.run(20, stall(530), hasSound);
      expect(each.buffer.bufferMs).to.equal(540);
      each.run(10_000, () => 30, hasSound);
    }
    expect(line.buffer.bufferMs).to.be.closeTo(445, 5);
    expect(silent.buffer.bufferMs).to.equal(150);
    line.run(30_000, () => 30);
    expect(line.buffer.bufferMs).to.equal(150);
  });

  it('is live at once after the burst of a join, and after a stall that no buffer bridges', () => {
    line.run(2_500, stall(2_030));
    expect(line.delayMs).to.equal(180);
    line.run(3_500, stall(3_030));
    expect(line.delayMs).to.equal(180);
  });

  it('bridges stalls of over a second while they recur, and no longer', () => {
    line.run(1_000, () => 30);
    for (let group = 0; group < 10; group++) line.run(2_000, stall(1_330));
    expect(line.lateCount).to.equal(2);
    line.run(10_000, () => 30);
    expect(line.buffer.bufferMs).to.be.at.most(1_000);
  });

  it('skips no sound when a line becomes too slow, and is ready for its next key frame', () => {
    line.run(1_000, () => 30);
    line.run(1_000, sinceMs => 30 + 1.25 * sinceMs);
    expect(line.buffer.bufferMs).to.be.above(1_250);
    const { lateCount } = line;
    line.run(3_000, () => 30);
    line.run(2_000, stall(1_030));
    expect(line.lateCount).to.equal(lateCount);
  });

  it('keeps the delay of a stall for the key frames of a lowered level, and no longer', () => {
    line.run(1_000, () => 30);
    // The pictures that were sent before the parent lowered the level pass the slow line first.
    line.run(600, () => 1_830);
    line.buffer.isLevelLowered = true;
    line.run(15_000, () => 30);
    for (let tries = 0; tries < 4; tries++) line.run(17_000, stall(1_730));
    expect(line.lateCount).to.equal(1);
    line.run(15_000, () => 30);
    expect(line.buffer.bufferMs).to.be.at.most(1_000);
  });

  it('moves a lasting delay out of the buffer', () => {
    line.run(10_000, () => 30);
    line.run(15_000, () => 330);
    expect([line.delayMs, line.lateCount]).to.deep.equal([480, 1]);
  });

  for (const drift of [-0.001, 0.001]) {
    it(`follows a clock that drifts by ${drift * 100} % for ten minutes`, () => {
      line.run(600_000, sinceMs => 30 + drift * sinceMs);
      expect(line.captureMs - line.buffer.positionAt(line.nowMs)).to.be.closeTo(150, 12);
      expect(line.lateCount).to.equal(0);
    });
  }

  it('stays within its bounds, and never leaves the newest frame late', async () => {
    const delays = fc.array(fc.nat(3_000), { minLength: 1, maxLength: 50 });
    const holds = (delaysMs: number[], bufferMsMin: number): void => {
      const each = new Line();
      each.buffer.bufferMsMin = bufferMsMin;
      for (const delayMs of delaysMs) {
        each.run(200, () => delayMs);
        expect(each.buffer.bufferMs).to.be.within(bufferMsMin, 3_000);
        expect(each.buffer.positionAt(each.nowMs)).to.be.at.most(each.captureMs);
      }
    };
    await fc.assert(fc.property(delays, fc.integer({ min: 50, max: 2_000 }), holds), { seed: 1 });
  });
});
