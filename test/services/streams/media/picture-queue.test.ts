import { expect } from 'chai';
import * as fc from 'fast-check';
import type { EncodedVideo } from '../../../../src/services/streams/frame.ts';
import { PictureQueue } from '../../../../src/services/streams/playout/picture-queue.ts';

const FRAME_MS = 33;
const GROUP = 20;

/** A frame of the pattern L1T3: layers 0, 2, 1, 2. */
function frame(number: number): EncodedVideo {
  const isKey = number % GROUP === 0;
  return {
    kind: 'video',
    epoch: 1,
    number,
    captureMs: number * FRAME_MS,
    layer: ([0, 2, 1, 2] as const)[number % 4]!,
    dependsOn: isKey ? null : number - [4, 1, 2, 1][number % 4]!,
    config: isKey ? { codec: 'vp8', width: 640, height: 360 } : null,
    data: new Uint8Array(),
  };
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i);

describe('PictureQueue', () => {
  let queue: PictureQueue;
  beforeEach(() => void (queue = new PictureQueue()));
  const push = (numbers: number[]): void => numbers.forEach(number => queue.push(frame(number)));
  const take = (due: number): number[] => queue.take(due * FRAME_MS).map(({ number }) => number);

  it('releases each frame when it is due', () => {
    push(range(0, 3));
    expect([-1, 0, 2, 2, 3].map(take)).to.deep.equal([[], [0], [1, 2], [], [3]]);
  });

  it('releases nothing between a missing base frame and the next key frame', () => {
    push(range(0, 21).filter(number => number !== 4));
    expect(range(0, 21).flatMap(take)).to.deep.equal([0, 1, 2, 3, 20, 21]);
  });

  it('catches up from the last key frame, by the base layer', () => {
    push(range(0, 35));
    expect(take(35)).to.deep.equal([20, 24, 28, 32, 33, 34, 35]);
  });

  it('can resume after it was only trimmed, as in a hidden tab', () => {
    for (const number of range(0, 1_009)) {
      push([number]);
      queue.trim(number * FRAME_MS);
    }
    expect(queue.nextMs).to.equal(1_000 * FRAME_MS);
    expect(take(1_009)).to.deep.equal([1_000, 1_004, 1_006, 1_007, 1_008, 1_009]);
  });

  it('gives a new decoder a key frame first', () => {
    push(range(0, 20));
    take(1);
    queue.awaitKeyFrame();
    expect(range(2, 20).flatMap(take)).to.deep.equal([20]);
  });

  it('never releases a frame without its reference or out of order, whatever is lost or repeated', async () => {
    const step = fc.record({
      advance: fc.constantFrom(1, 1, 1, 1, 1, 2, 0, -1, 5),
      lag: fc.nat(9),
    });
    let releasedCount = 0;
    const holds = (steps: { advance: number; lag: number }[]): void => {
      queue = new PictureQueue();
      const released: number[] = [];
      let number = 0;
      for (const { advance, lag } of steps) {
        push([number]);
        for (const { number: next, dependsOn } of queue.take((number - lag) * FRAME_MS)) {
          if (dependsOn !== null) expect(released).to.include(dependsOn);
          expect(next).to.be.above(released.at(-1) ?? -1);
          released.push(next);
        }
        number = Math.max(0, number + advance);
      }
      releasedCount += released.length;
    };
    await fc.assert(fc.property(fc.array(step, { minLength: 80, maxLength: 120 }), holds), {
      seed: 1,
    });
    expect(releasedCount).to.be.above(1_000);
  });
});
