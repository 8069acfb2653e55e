import { expect } from 'chai';
import type { PeerEffect, PeerInput } from '../../../src/core/peer/contract.ts';
import { Peer } from '../../../src/core/peer/peer.ts';
import * as code from '../../../src/core/peer/upkeep.ts';
import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

const sleep = (ring: Tabring, ms: number) => new Promise<void>(done => ring.after(ms, done));

describe('peers whose code for upkeep comes late', () => {
  it('serve data without it, and continue and merge networks when it arrives', async () => {
    let isServed = false;
    class LatePeer extends Peer {
      #hasCode = false;

      override step(input: PeerInput): readonly PeerEffect[] {
        if (this.#hasCode || !isServed) return super.step(input);
        this.#hasCode = true;
        return [...super.step({ type: 'upkeep', code }), ...super.step(input)];
      }
    }
    const sim = new Simulation({
      seed: 1,
      slotCount: 2,
      coreOf: (_, environment) => new LatePeer({ ...environment, upkeep: null }),
    });
    await sim.drive(async () => {
      const host = await sim.join({ network: 'late', role: 'always-on' });
      const tab = await sim.join({ network: 'late', role: 'member' });
      await tab.put('before', 1);
      await sleep(host, 30_000);
      expect(await host.get('before')).to.equal(1);

      sim.partition([[tab.id]]);
      const continued = tab.continueWithout();
      await sleep(host, 20_000);
      expect(tab.lineage.isContinuation).to.equal(false);
      isServed = true;
      const stop = tab.on('statuschange', () => (isServed = false)); // The next run lacks it again.
      await continued;
      stop();
      await tab.put('apart', 2);

      sim.heal();
      await sleep(host, 60_000);
      expect(await host.get('apart')).to.equal(undefined);
      isServed = true;
      await sleep(host, 60_000);
      expect([await host.get('apart'), await tab.get('before')]).to.deep.equal([2, 1]);
      expect(tab.lineage.id).to.equal(host.lineage.id);
    });
  });
});
