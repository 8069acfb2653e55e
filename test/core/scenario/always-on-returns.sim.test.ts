import { expect } from 'chai';
import type { Role } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

/**
 * While the always-on peer is away, a tab that stays keeps proposing to take its cells. The peer must not make such a
 * proposal succeed with its first vote after the restart: the tab may leave a moment later, with all the data.
 */
describe('an always-on peer that returns', () => {
  const cases: readonly (readonly Role[])[] = [['auto'], ['member'], ['member', 'member']];
  for (const roles of cases) {
    it(`keeps its majority beside tabs with the roles ${roles.join(' and ')}`, async () => {
      for (const awayMs of [5_000, 5_500, 6_000, 7_000, 9_000]) {
        const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false, alwaysOn: ['club'] });
        await sim.drive(async () => {
          const peer = await sim.join({ network: 'club', role: 'always-on' });
          await peer.put('balance', 90_000);
          const tabs = [];
          for (const role of roles) tabs.push(await sim.join({ network: 'club', role }));
          await sim.sleep(3_000);

          let leastCount = Infinity;
          sim.onSend.push((_host, message) => {
            if (message.type !== 'route.forward' || message.payload.type !== 'view.accept') return;
            for (const { proposal } of message.payload.groups) {
              const count = proposal.owners.filter(owner => owner === peer.id).length;
              leastCount = Math.min(leastCount, count);
            }
          });
          sim.crash(peer);
          await sim.sleep(awayMs);
          const restarted = await sim.reload(peer);
          await sim.sleep(700);
          for (const tab of tabs) sim.destroy(tab);

          expect(leastCount, `its cells in any proposal, after ${awayMs} ms`).to.be.at.least(3);
          expect(await restarted.get('balance')).to.equal(90_000);
        });
      }
    });
  }
});
