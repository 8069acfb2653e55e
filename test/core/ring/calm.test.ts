import { expect } from 'chai';
import { Simulation } from '../../../src/simulation/index.ts';

describe('a ring of several browsers whose membership is stable', () => {
  it('sends a third as many fix messages after a while, and notices a crash within two seconds', () => {
    const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false });
    const hosts = [sim.addPeer(), sim.addPeer(), sim.addPeer()];
    let fixCount = 0;
    sim.onSend.push((_, { type }) => void (type === 'ring.fix' && fixCount++));
    const countFixes = (): number => {
      fixCount = 0;
      sim.run(20_000);
      return fixCount;
    };
    sim.run(10_000);
    expect(countFixes()).to.be.within(54, 66);
    sim.run(20_000);
    expect(countFixes()).to.be.within(16, 24);

    const [crashed, ...others] = hosts;
    sim.crash(crashed!);
    const isNoticed = (): boolean =>
      others.every(({ peer }) => peer!.detector.isSuspected(crashed!.id));
    expect(sim.runUntil(isNoticed, 2_000)).to.equal(true);
  });
});
