import { expect } from 'chai';
import { bytes, grow, settle } from './helpers.ts';
import { long } from '../../support/scale.ts';

/** What a moment of silence may cost: a page that is busy, a change of networks. */
describe('a peer with a short outage (simulated)', () => {
  for (const count of [2, 3, 4]) {
    const test = count !== 3 ? it : long(it);

    test(`returns to a ring of ${count} after two seconds, without a restart`, () => {
      for (let seed = 1; seed <= 4; seed++) {
        const sim = grow(count, { seed });
        const runs = sim.members.map(({ id, incarnation }) => `${id} ${incarnation}`);
        const [first] = sim.members;
        let isolatedCount = 0;
        sim.onEvent.push((_, { type }) => {
          if (type === 'ring.isolated') isolatedCount += 1;
        });
        sim.partition([[first!.id]]);
        sim.run(1_900);
        sim.heal();
        settle(sim, 5_000);
        expect(isolatedCount, `seed ${seed}`).to.be.above(0);
        const after = sim.members.map(({ id, incarnation }) => `${id} ${incarnation}`);
        expect(after, `seed ${seed}`).to.have.members(runs);
      }
    });
  }

  it('keeps its membership of a group while it repeatedly joins other groups', () => {
    const sim = grow(5, { seed: 3 });
    const [member, publisher] = sim.members;
    sim.await(member!, { type: 'groupJoin', group: 'presence' });
    for (let i = 1; i <= 8; i++) {
      sim.run(12_000);
      sim.await(member!, { type: 'groupJoin', group: `room-${i}` });
    }
    const payload = bytes('x');
    const result = sim.await(publisher!, { type: 'groupPublish', group: 'presence', payload });
    expect(result).to.deep.include({ type: 'published', delivered: 1 });
  });
});
