import { expect } from 'chai';
import type { TabringError } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { isLong } from '../../support/scale.ts';
import { runStorm } from './storm.ts';

const CLUB = { network: 'club' };
const MEMBER = { ...CLUB, role: 'member' } as const;
const GUEST = { ...CLUB, role: 'guest' } as const;

/** The first two seeds have a browser with a majority, and a host. `npm run sim -- outage` runs any others. */
const SEEDS = Array.from({ length: isLong ? 50 : 2 }, (_, i) => i + 1);

function story(tell: (sim: Simulation) => Promise<void>): () => Promise<void> {
  return () => {
    const sim = new Simulation({ seed: 1, slotCount: 4, epochMs: 1.8e12 });
    return sim.drive(() => tell(sim), { withinMs: 600_000 });
  };
}

function codeOf(joining: Promise<unknown>): Promise<string> {
  return joining.then(
    () => 'joined',
    (error: TabringError) => error.code,
  );
}

describe('a browser without a vault, while the signaling server is down', () => {
  it(
    'opens with its majority, and meets its guest again afterwards',
    story(async sim => {
      const before = await sim.join(CLUB);
      const guest = await sim.join(GUEST);
      await before.put('note', 'milk');

      sim.stopSignaling();
      const ann = await sim.reload(before);
      expect(ann.lineage.id).to.equal(guest.lineage.id);
      expect(await ann.get('note')).to.equal('milk');
      await ann.put('note', 'bread');
      expect(await codeOf(guest.get('note'))).to.equal('no-majority');
      expect(await codeOf(sim.join(CLUB)), 'a new device').to.equal('signaling-unreachable');

      sim.startSignaling();
      expect(await guest.get('note', { timeoutMs: 60_000 })).to.equal('bread');
    }),
  );

  it(
    'opens in its second tab, although the closed first one has the replicas',
    story(async sim => {
      const first = await sim.join(CLUB, { browser: 'ann' });
      const second = await sim.join(CLUB, { browser: 'ann' });
      await first.put('note', 'milk');
      await sim.sleep(60_000);

      sim.stopSignaling();
      sim.close(first);
      const again = await sim.reload(second);
      expect(await again.get('note')).to.equal('milk');
    }),
  );

  it(
    'does not open as a host with half of the replicas, which the others have taken over',
    story(async sim => {
      const host = await sim.join({ ...CLUB, role: 'host', onMajorityLoss: 'continue' });
      const bob = await sim.join(MEMBER);
      await sim.join(MEMBER);
      await sim.sleep(30_000);

      sim.stopSignaling();
      expect(await codeOf(sim.reload(host))).to.equal('signaling-unreachable');
      await bob.put('note', 'bread');
    }),
  );

  it(
    'does not open without a majority',
    story(async sim => {
      await sim.join(MEMBER);
      await sim.join(MEMBER);
      const cy = await sim.join(MEMBER);
      await sim.sleep(30_000);

      sim.stopSignaling();
      expect(await codeOf(sim.reload(cy))).to.equal('signaling-unreachable');
    }),
  );

  for (const seed of SEEDS) {
    it(`keeps transactions strictly serializable, and ends on one ring (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.eql([]);
      expect(counts['committed']).to.be.above(10);
      if (seed === 1) expect(counts['committedAlone']).to.be.above(0);
    });
  }
});
