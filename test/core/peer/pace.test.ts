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
  it('raises the concurrency limit to its maximum while latency stays constant', () => {
    expect(paceAfter(40, () => 30).count).to.equal(PACE_CONFIG.countMax);
  });

  it('settles at a moderate limit if latency grows with concurrency', () => {
    // Each further one beside it makes a call 5 ms longer.
    const { count } = paceAfter(100, others => 50 + 5 * others);
    expect(count).to.be.within(5, 30);
  });

  it('keeps its limit while no call waits', () => {
    expect(paceAfter(40, () => 30, false).count).to.equal(PACE_CONFIG.firstCount);
  });

  it('falls to one or two calls if latency is proportional to concurrency', () => {
    expect(paceAfter(100, count => 100 * count).count).to.be.at.most(2);
  });

  it('lowers its limit while commits take ever longer to reach the slowest owner', () => {
    const pace = new Pace();
    for (let nowMs = 0; nowMs < 10_000; nowMs += 100) {
      pace.measure('answer', 20, true, nowMs);
      pace.measure('arrival', 60 + nowMs, true, nowMs);
    }
    expect(pace.count).to.be.below(PACE_CONFIG.firstCount);
  });
});
