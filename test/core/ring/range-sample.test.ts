import { expect } from 'chai';
import { SPACE, toId } from '../../../src/core/kernel/identifier.ts';
import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import { RangeSample } from '../../../src/core/ring/range-sample.ts';
import type { RingSampleOk } from '../../../src/core/ring/ring-message.ts';

/** A peer that stands after so much of the circle. */
function peerAt(share: number): PeerRef {
  const position = toId(Math.floor(share * SPACE));
  return { peer: `peer-${share}` as PeerId, incarnation: 1, position };
}

function answer(from: number, src: number, ...successors: number[]): RingSampleOk {
  const refs = successors.map(peerAt);
  return { type: 'ring.sampleOk', src: peerAt(src), from: peerAt(from).position, successors: refs };
}

const isAnybody = () => true;

/** Goal: a joiner finds the widest range from few answers, and does not ask for it twice. */
describe('range sample', () => {
  it('includes the ranges of the successors in an answer', () => {
    const sample = new RangeSample();
    sample.add(answer(0, 0.1, 0.2, 0.6, 0.7), isAnybody);
    const widest = sample.takeWidest(() => 0);
    expect(widest?.owner).to.equal(peerAt(0.6).peer);
    expect(widest?.from).to.equal(peerAt(0.2).position);
    expect(widest?.width).to.be.closeTo(0.4 * SPACE, 2);
    expect(
      sample.takeWidest(() => 0),
      'no other is nearly as wide',
    ).to.equal(null);
  });

  it('prefers the report of a peer about its own range to a successor list', () => {
    const own = answer(0.5, 0.6);
    const hearsay = answer(0, 0.1, 0.2, 0.6);
    for (const answers of [
      [own, hearsay],
      [hearsay, own],
    ]) {
      const sample = new RangeSample();
      for (const one of answers) sample.add(one, isAnybody);
      expect(sample.takeWidest(() => 0)?.width).to.be.closeTo(0.1 * SPACE, 2);
    }
  });

  it('picks only candidates, but estimates the size of the ring from all peers', () => {
    const sample = new RangeSample();
    expect(sample.peerCountEstimate).to.equal(1);
    sample.add(answer(0, 0.25, 0.5, 0.75, 1 - 1 / SPACE), peer => peer !== peerAt(0.5).peer);
    expect(sample.peerCountEstimate).to.be.closeTo(4, 0.001);
    const taken = [0, 0, 0, 0].map(random => sample.takeWidest(() => random)?.owner);
    expect(taken).to.not.include(peerAt(0.5).peer);
    expect(taken.filter(Boolean)).to.have.length(3);
    expect(sample.isStillGood).to.equal(false);
  });
});
