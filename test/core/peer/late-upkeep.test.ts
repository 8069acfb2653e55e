import { expect } from 'chai';
import type { PeerEffect, PeerInput } from '../../../src/core/peer/contract.ts';
import { Peer } from '../../../src/core/peer/peer.ts';
import * as code from '../../../src/core/peer/upkeep.ts';
import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

const sleep = (ring: Tabring, ms: number) => new Promise<void>(done => ring.after(ms, done));

/** Its peers get the code for upkeep only while `server.hasCode` is set. */
function withLateCode(): { sim: Simulation; server: { hasCode: boolean } } {
  const server = { hasCode: false };
  class LatePeer extends Peer {
    #hasCode = false;

    override step(input: PeerInput): readonly PeerEffect[] {
      if (this.#hasCode || !server.hasCode) return super.step(input);
      this.#hasCode = true;
      return [...super.step({ type: 'upkeep', code }), ...super.step(input)];
    }
  }
  const sim = new Simulation({
    seed: 1,
    slotCount: 2,
    coreOf: (_, environment) => new LatePeer({ ...environment, upkeep: null }),
  });
  return { sim, server };
}

describe('peers whose upkeep code loads late', () => {
  it('serve data without it, and continue and merge networks when it arrives', async () => {
    const { sim, server } = withLateCode();
    await sim.drive(async () => {
      const host = await sim.join({ network: 'late', role: 'always-on' });
      const tab = await sim.join({ network: 'late', role: 'member', mayContinue: true });
      await tab.put('before', 1);
      await sleep(host, 30_000);
      expect(await host.get('before')).to.equal(1);

      sim.partition([[tab.id]]);
      const continued = tab.continueWithout();
      await sleep(host, 20_000);
      expect(tab.lineage.isContinuation).to.equal(false);
      server.hasCode = true;
      const stop = tab.on('statuschange', () => (server.hasCode = false)); // The next run lacks it again.
      await continued;
      stop();
      await tab.put('apart', 2);

      sim.heal();
      await sleep(host, 60_000);
      expect(await host.get('apart')).to.equal(undefined);
      server.hasCode = true;
      await sleep(host, 60_000);
      expect([await host.get('apart'), await tab.get('before')]).to.deep.equal([2, 1]);
      expect(tab.lineage.id).to.equal(host.lineage.id);
    });
  });

  it('answer earlier local reads from their standby copy when it arrives', async () => {
    const { sim, server } = withLateCode();
    await sim.drive(async () => {
      server.hasCode = true;
      const rings: Tabring[] = [];
      while (rings.length < 7) rings.push(await sim.join({ network: 'late', role: 'member' }));
      const before = rings[6]!;
      await Promise.all([before.put('likes', 1), before.partition('room').put('a', 2)]);
      await sim.sleep(60_000);
      expect(before.snapshot().standby?.isCurrent).to.equal(true);
      for (const ring of rings) sim.crash(ring);

      server.hasCode = false;
      const tab = await sim.reload(before);
      const seen: unknown[] = [];
      tab.observe('likes', (value, _, { isLocal }) => seen.push([value, isLocal]), {
        localFirst: true,
      });
      const range = tab.partition('room').range({ consistency: 'local' });
      await sim.sleep(500);
      expect(seen).to.deep.equal([]);
      server.hasCode = true;
      expect((await range).entries).to.deep.equal([['a', 2]]);
      await sim.sleep(60_000);
      expect(seen).to.deep.equal([[1, true]]);
    });
  });
});
