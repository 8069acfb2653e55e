import { expect } from 'chai';
import { Simulation, type SimulatedPeer } from '../../src/simulation/index.ts';

describe('the former peer of a page that has continued (simulated)', function () {
  this.timeout(60_000);

  it('runs again if it could not hand its data over', async () => {
    const sim = new Simulation({ seed: 1, slotCount: 16 });
    // In spread placement, a peer keeps its cells until it leaves.
    const join = (browser: string) =>
      sim.join(
        { network: 'test', placement: 'spread', mayContinue: true, mayFound: 'always' },
        { browser },
      );
    const stuck = new Map<SimulatedPeer, number>();
    await sim.drive(async () => {
      const [ann, bob] = [await join('ann'), await join('bob')];
      await sim.sleep(10_000);
      sim.crash(ann);
      await sim.sleep(10_000);
      await bob.continueWithout();
      const again = await sim.reload(ann);
      sim.onEvent.push((host, event) => {
        if (!host.isSetAside || stuck.size > 0) return;
        if (event.type === 'ring.handedOver') void sim.sleep(0).then(() => sim.crash(again));
        if (event.type === 'replica.drained' && !event.isComplete) {
          stuck.set(host, host.incarnation);
        }
      });
      await sim.sleep(90_000);
    });
    expect(stuck.size).to.equal(1);
    for (const [host, incarnation] of stuck) expect(host.incarnation).to.be.above(incarnation);
  });
});
