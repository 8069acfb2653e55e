import { expect } from 'chai';
import { Handouts } from '../../../src/services/files/swarm/handouts.ts';

describe("a seed's handouts", () => {
  it('expect the first reader of a piece to pass it on, for a while', () => {
    const [handouts, ann, bob] = [new Handouts(), { isServed: true }, { isServed: true }];
    handouts.assign(0, ann, 0);
    expect(handouts.assign(0, bob, 1_000)).to.equal(ann);
    expect(handouts.assign(0, bob, 60_000)).to.equal(bob);
  });

  it('suggest a piece whose reader was choked before its end, and then the oldest', () => {
    const [handouts, ann, bob] = [new Handouts(), { isServed: true }, { isServed: true }];
    for (const piece of [2, 0, 1]) handouts.assign(piece, ann, piece === 2 ? 0 : 10);
    for (const piece of [0, 2]) handouts.complete(piece, ann);
    ann.isServed = false;
    expect(handouts.leastRecent(3, 0)).to.equal(1);
    expect(handouts.assign(1, bob, 20)).to.equal(bob);
    expect(handouts.leastRecent(3, 0)).to.equal(2);
  });
});
