import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { NETWORK, World } from '../../../support/world.ts';

const JOIN = { network: 'trip', secret: 'a secret', vault: true };
const IDS = ['fuel', 'hut', 'tickets'];

const expensesOf = (ring: Tabring) => collection(ring, 'expenses', { offline: true });

describe('the end of a ring with pending edits', () => {
  for (const how of ['close', 'leave'] as const) {
    it(`sends them before ${how} resolves`, () => {
      const world = new World({ join: JOIN, network: NETWORK });
      return world.sim.drive(async () => {
        const ann = await world.join();
        const expenses = expensesOf(ann);
        for (const id of IDS) await expenses.insert({ id });
        await ann[how]();
        const rows = await expensesOf(await world.join()).localRows();
        expect(rows.map(({ id }) => id)).to.deep.equal(IDS);
      });
    });
  }

  it('does not wait for them offline, and keeps them', () => {
    const world = new World({ network: NETWORK });
    return world.sim.drive(async () => {
      await world.join({ role: 'always-on' });
      const ann = await world.join();
      const expenses = expensesOf(ann);
      await expenses.localRows();
      world.cut(ann);
      await world.until(() => outbox(ann).state.status === 'offline');
      await expenses.insert({ id: 'fuel' });
      const startMs = world.sim.nowMs;
      await ann.close();
      expect(world.sim.nowMs - startMs).to.be.below(1_000);
      world.sim.heal();
      const back = await world.sim.reload(ann);
      expect(await expensesOf(back).get('fuel')).to.deep.equal({ id: 'fuel' });
    });
  });
});
