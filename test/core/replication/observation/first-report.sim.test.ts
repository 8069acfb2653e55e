import { expect } from 'chai';
import { partitionKey } from '../../../../src/core/replication/content/sort-key.ts';
import { SPREAD, withRings } from '../../../support/world.ts';
import { typeOf } from '../../messaging/helpers.ts';

describe('the first report of an observed range (simulated)', () => {
  it('takes one read, though the range needs several portions', () =>
    withRings({ count: 3, degree: 3 }, async ([ring], sim) => {
      const rows = ring.partition('rows');
      for (let i = 0; i < 6; i++) await rows.put(`row ${i}`, new Uint8Array(200_000));
      await sim.sleep(500);
      let count = 0;
      sim.onSend.push((_, message) => (count += Number(typeOf(message) === 'replica.readRange')));
      const first = await new Promise(resolve => rows.observe({}, resolve));
      expect(first).to.have.length(6);
      expect(count, 'a request for each portion and other owner').to.be.within(4, 12);
    }));

  it('is not requested from an owner whose tab was killed', () => {
    const asked = new Set<unknown>();
    // Tabs of one browser are separate owners only in spread placement.
    const options = { count: 4, degree: 3, isOneBrowser: true, join: SPREAD };
    return withRings(options, async (rings, sim) => {
      await rings[0].partition('rows').put('row', 1);
      const { keeper } = sim.tabOf(rings[0]).peer!;
      const { owners } = keeper!.parts.slots.view(keeper!.placement.slotOf(partitionKey('rows')))!;
      const observer = rings.find(({ id }) => !owners.includes(id))!;
      sim.crash({ id: owners[0]! });
      await sim.sleep(200);
      const { post } = sim.tabOf(observer).peer!.keeper!.parts;
      const ask = post.ask.bind(post);
      post.ask = (owner, near, payload, ...rest) => {
        if (payload.type === 'observe.subscribe') asked.add(owner);
        ask(owner, near, payload, ...rest);
      };
      await new Promise(resolve => observer.partition('rows').observe({}, resolve));
      expect([...asked])
        .to.have.length(1)
        .and.not.include(owners[0]);
    });
  });
});
