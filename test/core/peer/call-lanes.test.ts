import { expect } from 'chai';
import { CallLanes, type Priority } from '../../../src/core/peer/call-lanes.ts';
import { PACE_CONFIG } from '../../../src/core/peer/pace.ts';

/** Lanes that each run one call at a time. */
function oneAtATime() {
  const lanes = new CallLanes({ ...PACE_CONFIG, firstCount: 1, countMax: 1 }, {});
  const begun: number[] = [];
  let next = 1;
  const enter = (priority: Priority, key: string | null = null, nowMs = 0): void => {
    const call = next++;
    const begin = () => void begun.push(call);
    lanes.enter({ call, key, weight: 1, timeoutMs: 1_000, begin, giveUp() {} }, priority, nowMs);
  };
  return { lanes, begun, enter };
}

describe('CallLanes', () => {
  it('begins a normal call while background calls wait', () => {
    const { lanes, begun, enter } = oneAtATime();
    for (let i = 0; i < 3; i++) enter('background');
    enter('normal');
    expect(begun).to.deep.equal([1, 4]);
    lanes.end(1, 'done', 30);
    const load = { waiting: 1, running: 1, oldestWaitMs: 40, started: 2, totalWaitMs: 30 };
    expect(lanes.load('background', 40)).to.deep.equal(load);
  });

  it('slows background calls down while normal calls wait, without starving them', () => {
    const { lanes, begun, enter } = oneAtATime();
    enter('background');
    enter('background');
    for (let i = 0; i < 4; i++) enter('normal');
    lanes.end(1, 'done', 10);
    lanes.end(3, 'done', 400);
    expect(begun).to.deep.equal([1, 3, 4]);
    lanes.expire(500);
    expect(begun).to.deep.equal([1, 3, 4, 2]);
  });

  it('keeps the order of calls with one key, whatever their priorities', () => {
    const { lanes, begun, enter } = oneAtATime();
    enter('background');
    enter('background', 'a');
    enter('normal', 'a');
    expect(begun).to.deep.equal([1]);
    lanes.end(1, 'done', 1);
    lanes.end(2, 'done', 2);
    expect(begun).to.deep.equal([1, 2, 3]);
  });

  it('frees a key whose call has ended, was withdrawn or has timed out', () => {
    for (const free of [
      (lanes: CallLanes) => [1, 2].forEach(call => lanes.end(call, 'done', 1)),
      (lanes: CallLanes) => lanes.withdraw(2),
      (lanes: CallLanes) => lanes.expire(1_000),
    ]) {
      const { lanes, enter } = oneAtATime();
      enter('background');
      enter('background', 'a');
      free(lanes);
      enter('normal', 'a', 1_000);
      expect(lanes.load('normal', 1_000).running).to.equal(1);
    }
  });
});
