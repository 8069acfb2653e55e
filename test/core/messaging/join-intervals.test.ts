import { expect } from 'chai';
import type { Id } from '../../../src/core/kernel/identifier.ts';
import { INTERVALS_MAX } from '../../../src/core/messaging/broadcast-message.ts';
import { joinIntervals } from '../../../src/core/messaging/join-intervals.ts';

function interval(from: number, to: number) {
  return { from: from as Id, to: to as Id };
}

describe('joinIntervals', () => {
  it('orders intervals clockwise from a point, and joins those that touch', () => {
    const joined = joinIntervals([interval(5, 7), interval(90, 99), interval(7, 9)], 50 as Id);
    expect(joined).to.deep.equal([interval(90, 99), interval(5, 9)]);
  });

  it('returns no more intervals than fit into a report, and still covers all input', () => {
    const many = Array.from({ length: 100 }, (_, i) => interval(10 * i, 10 * i + 1));
    const joined = joinIntervals(many, 0 as Id);
    expect(joined).to.have.length(INTERVALS_MAX);
    for (const { from } of many) {
      expect(
        joined.some(one => one.from <= from && from < one.to),
        `${from}`,
      ).to.equal(true);
    }
  });
});
