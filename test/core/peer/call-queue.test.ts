import { expect } from 'chai';
import { CallQueue, type Waited } from '../../../src/core/peer/call-queue.ts';
import { PACE_CONFIG } from '../../../src/core/peer/pace.ts';

/** A queue of which at most so many calls are under way, and what became of each. */
class Line {
  readonly begun: number[] = [];
  readonly givenUp = new Map<number, Waited>();
  readonly queue: CallQueue;
  areOthersActive = false;
  #next = 1;

  constructor(count: number, owedCount?: () => number) {
    this.queue = new CallQueue({
      pace: { ...PACE_CONFIG, firstCount: count, countMax: count },
      ...(owedCount && { owedCount }),
      mustRest: () => this.areOthersActive,
    });
  }

  enter({ key = null, nowMs = 0 }: { key?: string | null; nowMs?: number } = {}): number {
    const call = this.#next++;
    const begin = () => void this.begun.push(call);
    const giveUp = (waited: Waited) => void this.givenUp.set(call, waited);
    this.queue.enter({ call, key, weight: 1, timeoutMs: 1_000, begin, giveUp }, nowMs);
    return call;
  }
}

describe('CallQueue', () => {
  it('runs two groups of calls at a time, and starts waiting calls together when a group ends', () => {
    const line = new Line(4);
    for (let i = 0; i < 7; i++) line.enter();
    expect(line.begun).to.deep.equal([1, 2]);
    line.queue.end(1, 'done', 1);
    expect(line.begun, 'no more than may be under way').to.deep.equal([1, 2, 3, 4, 5]);
    line.queue.end(3, 'done', 2);
    expect(line.begun, 'the group is not over').to.have.length(5);
    line.queue.end(4, 'done', 3);
    expect(line.begun).to.deep.equal([1, 2, 3, 4, 5, 6, 7]);
  });

  it('starts calls with one key together or in order, without delaying other keys', () => {
    const line = new Line(2);
    line.enter({ key: 'a' });
    line.enter({ key: 'a' });
    line.enter({ key: 'a' });
    line.enter({ key: 'b' });
    expect(line.begun).to.deep.equal([1, 4]);
    line.queue.end(4, 'done', 1);
    expect(line.begun).to.deep.equal([1, 4]);
    line.queue.end(1, 'done', 2);
    expect(line.begun).to.deep.equal([1, 4, 2, 3]);
    line.enter({ key: 'a' });
    line.queue.end(2, 'done', 3);
    expect(line.begun).to.deep.equal([1, 4, 2, 3]);
    line.queue.end(3, 'done', 4);
    expect(line.begun).to.deep.equal([1, 4, 2, 3, 5]);
  });

  it('never starts a call that was withdrawn while it waited', () => {
    const line = new Line(1);
    line.enter({ key: 'a' });
    line.enter({ key: 'a' });
    line.enter({ key: 'a' });
    line.enter();
    expect([line.queue.withdraw(2), line.queue.withdraw(1)]).to.deep.equal([true, false]);
    line.queue.end(1, 'done', 1);
    line.queue.end(3, 'done', 2);
    expect(line.begun).to.deep.equal([1, 3, 4]);
    expect(line.queue.waitingCount).to.equal(0);
  });

  it('times out a waiting call only if no call succeeds, and reports the reason', () => {
    const line = new Line(1);
    for (let i = 0; i < 3; i++) line.enter();
    line.queue.end(1, 'done', 900);
    line.queue.expire(1_500);
    expect(line.givenUp.size).to.equal(0);
    line.queue.end(2, 'noMajority', 1_899);
    expect(line.begun).to.deep.equal([1, 2, 3]);
    const last = line.enter({ nowMs: 950 });
    line.queue.expire(1_950);
    const waited = { type: 'waited', forMs: 1_000, aheadCount: 1, isMajorityMissing: true };
    expect([...line.givenUp]).to.deep.equal([[last, waited]]);
  });

  it('starts waiting calls when the running ones have stalled for 500 ms', () => {
    const line = new Line(2);
    for (let i = 0; i < 5; i++) line.enter();
    line.queue.expire(499);
    expect(line.begun).to.deep.equal([1, 2]);
    line.queue.expire(500);
    expect(line.begun).to.deep.equal([1, 2, 3, 4]);
    line.queue.end(1, 'noMajority', 600);
    expect(line.begun, 'others are under way in its place').to.deep.equal([1, 2, 3, 4]);
    line.queue.end(3, 'done', 700);
    expect(line.begun).to.deep.equal([1, 2, 3, 4, 5]);
  });

  it('starts no call while too many commits have yet to reach the slowest owner', () => {
    let owedCount = 100;
    const line = new Line(2, () => owedCount);
    line.enter();
    expect(line.begun).to.deep.equal([]);
    owedCount = 3;
    line.queue.onArrived(100);
    expect(line.begun).to.deep.equal([1]);
  });

  /** Ends a group of many calls after 400 ms. Returns the number of calls that had begun before. */
  function endLargeGroup(line: Line): number {
    for (let i = 0; i < 200; i++) line.enter();
    line.queue.end(1, 'done', 1);
    line.queue.end(2, 'done', 1);
    const begunCount = line.begun.length;
    expect(begunCount).to.be.above(32);
    for (const call of line.begun.slice(2)) line.queue.end(call, 'done', 400);
    return begunCount;
  }

  it('does not pause after a large group while other peers are idle', () => {
    const line = new Line(64);
    const begunCount = endLargeGroup(line);
    expect(line.begun).to.have.length.above(begunCount);
  });

  it('pauses after a large group while other peers are active, without timing calls out', () => {
    const line = new Line(64);
    line.areOthersActive = true;
    const begunCount = endLargeGroup(line);
    line.queue.expire(1_150);
    expect(line.begun).to.have.length(begunCount);
    line.queue.expire(1_201);
    expect(line.begun).to.have.length.above(begunCount);
    expect(line.givenUp.size).to.equal(0);
  });

  it('drains 100,000 calls that end synchronously', () => {
    let endCount = 0;
    const queue = new CallQueue({ pace: { ...PACE_CONFIG, firstCount: 1, countMax: 1 } });
    const end = (call: number) => {
      endCount += 1;
      queue.end(call, 'done', 0);
    };
    queue.enter(
      {
        call: 0,
        key: null,
        weight: 1,
        timeoutMs: 1,
        begin: () => undefined,
        giveUp: () => undefined,
      },
      0,
    );
    for (let call = 1; call <= 100_000; call++) {
      const key = call % 2 === 0 ? 'hot' : null;
      queue.enter(
        { call, key, weight: 1, timeoutMs: 1, begin: () => end(call), giveUp: () => undefined },
        0,
      );
    }
    queue.end(0, 'done', 0);
    expect([endCount, queue.waitingCount]).to.deep.equal([100_000, 0]);
  });
});
