import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

const kindsOf = (ring: Tabring): string[] => ring.metrics().links.map(({ kind }) => kind);
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'done',
    (error: Error & { code: string }) => `${error.code}: ${error.message}`,
  );

/** Ann and Bob, whose WebRTC is blocked from the start. */
function withPair(test: (sim: Simulation, ann: Tabring, bob: Tabring) => Promise<void>) {
  const sim = new Simulation({ seed: 1, slotCount: 2 });
  return sim.drive(
    async () => {
      sim.blockWebRtc('office');
      const ann = await sim.join({ network: 'club', role: 'member' });
      const bob = await sim.join({ network: 'club', role: 'member' }, { browser: 'office' });
      await test(sim, ann, bob);
    },
    { withinMs: 3_600_000 },
  );
}

describe('a peer whose WebRTC is blocked', () => {
  it('joins by a tunnel, and gets a direct link when WebRTC returns', () =>
    withPair(async (sim, ann, bob) => {
      await bob.put('a', 1);
      await sim.sleep(40_000);
      expect([kindsOf(ann), kindsOf(bob)]).to.deep.equal([['tunnel'], ['tunnel']]);
      sim.unblockWebRtc(bob);
      await sim.sleep(60_000);
      expect([kindsOf(ann), kindsOf(bob)]).to.deep.equal([['simulated'], ['simulated']]);
      expect(await ann.get('a')).to.equal(1);
    }));

  it('gets a new tunnel after a restart of the server, in the same run', () =>
    withPair(async (sim, ann, bob) => {
      await sim.sleep(20_000);
      const before = bob.snapshot().self?.incarnation;
      sim.stopSignaling();
      expect(kindsOf(bob)).to.deep.equal([]);
      sim.startSignaling();
      await bob.put('a', 1);
      expect(await ann.get('a')).to.equal(1);
      expect(kindsOf(bob)).to.deep.equal(['tunnel']);
      expect(bob.snapshot().self?.incarnation).to.equal(before);
    }));

  it('opens bulk pipes, and fails live pipes with a hint at STUN or TURN', () =>
    withPair(async (_, ann, bob) => {
      ann.accept('echo', () => {});
      expect(await codeOf(bob.connect(ann.id, 'echo', { priority: 'live' }))).to.match(
        /^unreachable: .*STUN or TURN/,
      );
      expect(await codeOf(bob.connect(ann.id, 'echo', { priority: 'bulk' }))).to.equal('done');
    }));
});

describe('a pair that cannot link', () => {
  it('gets no tunnel either', () => {
    const sim = new Simulation({ seed: 1, slotCount: 2, network: { canLink: () => false } });
    sim.addPeer();
    sim.run(1_000);
    sim.blockWebRtc(sim.addPeer());
    sim.run(30_000);
    expect(sim.livePeers.map(({ peer }) => peer?.links.openLinks.size)).to.deep.equal([0, 0]);
  });
});
