import { expect } from 'chai';
import * as fc from 'fast-check';
import { encode, isValue } from '../../../src/core/kernel/codec.ts';
import { sizeOf } from '../../../src/kit/value-size.ts';
import { laneOf, parseSegmentKey, segmentKey } from '../../../src/services/queues/rows.ts';
import { Heap } from '../../../src/services/queues/support/heap.ts';
import { copyBody } from '../../../src/services/queues/values.ts';
import { range } from './world.ts';

const RUNS = { seed: 1, numRuns: 300 };

describe('the values and rows of queues', () => {
  it('accept exactly the bodies that the ring accepts, and know their size', async () => {
    const options = { withDate: true, withMap: true, withTypedArray: true, withBigInt: true };
    const bodies = fc.anything({ ...options, maxDepth: 2 });
    const numbers = fc.integer({ min: -70_000, max: 70_000 });
    const texts = fc.string({ unit: fc.constantFrom('a', 'é', '€', '😀', '\ud800') });
    const check = (body: unknown): void => {
      if (!isValue(body)) return void expect(() => copyBody(body)).to.throw('a message must');
      expect(encode(copyBody(body))).to.deep.equal(encode(body));
      expect(sizeOf(body)).to.equal(encode(body).length - 1);
    };
    await fc.assert(fc.property(fc.oneof(bodies, numbers, texts), check), RUNS);
  });

  it('parse the sort keys of segments, and no others', async () => {
    const name = fc.record({ session: fc.stringMatching(/^\w{1,30}$/), number: fc.nat() });
    const roundTrip = (one: { session: string; number: number }) =>
      void expect(parseSegmentKey(segmentKey(one))).to.deep.equal({ ...one });
    await fc.assert(fc.property(name, roundTrip), RUNS);
    await fc.assert(
      fc.property(fc.string(), text => parseSegmentKey(`s/${text}`) === null),
      RUNS,
    );
  });

  it('spread keys over the lanes in a way that must never change', () => {
    const lanesOf = (count: number) =>
      range(count).map(i => laneOf({ body: 0, atMs: 0, key: `meter-${i}` }, 4));
    expect(lanesOf(8)).to.deep.equal([3, 0, 1, 2, 3, 0, 1, 2]);
    for (const lane of range(4)) {
      expect(lanesOf(1_000).filter(one => one === lane).length).to.be.within(200, 300);
    }
  });

  it('sort due times', async () => {
    const check = (numbers: number[]): void => {
      const heap = new Heap<number>((a, b) => a - b);
      for (const number of numbers) heap.push(number);
      expect(numbers.map(() => heap.shift())).to.deep.equal([...numbers].sort((a, b) => a - b));
    };
    await fc.assert(
      fc.property(fc.array(fc.integer(), { maxLength: 50, size: 'max' }), check),
      RUNS,
    );
  });
});
