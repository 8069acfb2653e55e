import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { CONTINUING, until, untilWhole, withRings } from '../../../support/world.ts';
import { codeOf } from '../tasks.ts';
import { breachesOf, slot, SLOT } from './bookings.ts';

function clubOf(ring: Tabring) {
  const rooms = collection(ring, 'rooms');
  return {
    rooms,
    slots: collection(ring, 'slots', { noOverlap: SLOT, references: { room: rooms } }),
  };
}

describe('constraints after a network has continued without its majority', () => {
  it('name the rows that the two sides have made break them, and hold beside them', () =>
    withRings(
      { count: 4, slotCount: 4, hasCodec: false, withinMs: 600_000, join: CONTINUING },
      async (rings, sim) => {
        const [ring, alone] = [rings[0], rings[3]];
        const [stays, continues] = [clubOf(ring), clubOf(alone)];
        await stays.rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]);
        await stays.slots.insert(slot('moved', 30, 31));
        await continues.slots.ready();
        await untilWhole(sim);
        sim.partition([[sim.tabOf(alone).id]]);
        await sim.sleep(15_000);
        await alone.continueWithout();
        await continues.slots.insertAll([slot('all day', 8, 18), slot('up', 1, 2, 'attic')]);
        await continues.slots.update('moved', { from: 40, to: 41 });
        await stays.slots.insert(slot('morning', 9, 10));
        await stays.slots.update('moved', { from: 50, to: 51 });
        await stays.rooms.delete('attic');
        const told: unknown[] = [];
        stays.slots.on('conflict', ({ id }) => told.push(id));
        sim.heal();
        await until(sim, () => told.length === 4, { withinMs: 300_000 });
        expect(await breachesOf(continues.slots)).to.eql([
          'all day from overlap morning',
          'moved from ',
          'moved to ',
          'up room not-found',
        ]);
        expect(await codeOf(stays.slots.insert(slot('noon', 12, 13)))).to.equal('overlap');
        expect(await codeOf(stays.slots.insert(slot('late', 50, 52)))).to.equal('overlap');
        await stays.slots.insert(slot('free', 30, 50));
      },
    ));
});
