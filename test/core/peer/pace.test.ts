import { expect } from 'chai';
import { Pace, PACE_CONFIG } from '../../../src/core/peer/pace.ts';

/** Has so many rounds of calls, each as long as `tookMs` says for what is under way. */
function paceAfter(rounds: number, tookMs: (count: number) => number, isFull = true): Pace {
  const pace = new Pace();
  let nowMs = 0;
  for (let i = 0; i < rounds; i++) {
    const { count } = pace;
    nowMs += tookMs(count);
    for (let j = 0; j < count; j++) pace.measure('answer', tookMs(count), isFull, nowMs);
  }
  return pace;
}

describe('Pace', () => {
  it('has ever more calls under way while they do not take longer for it', () => {
    expect(paceAfter(40, () => 30).count).to.equal(PACE_CONFIG.countMax);
  });

  it('stays where calls take two or three times as long as alone', () => {
    // Each further one beside it makes a call 5 ms longer.
    const { count } = paceAfter(100, others => 50 + 5 * others);
    expect(count).to.be.within(5, 30);
  });

  it('does not grow when nobody waits', () => {
    expect(paceAfter(40, () => 30, false).count).to.equal(PACE_CONFIG.firstCount);
  });

  it('has one at a time at last where nothing else helps', () => {
    expect(paceAfter(100, count => 100 * count).count).to.be.at.most(2);
  });

  it('slows down for the slowest, to whom it takes ever longer to arrive', () => {
    const pace = new Pace();
    for (let nowMs = 0; nowMs < 10_000; nowMs += 100) {
      pace.measure('answer', 20, true, nowMs);
      pace.measure('arrival', 60 + nowMs, true, nowMs);
    }
    expect(pace.count).to.be.below(PACE_CONFIG.firstCount);
  });
});
