import { expect } from 'chai';
import { collection } from '../../../../src/services/collections/index.ts';
import { withRings } from '../../../support/world.ts';
import { codeOf, messageOf } from '../tasks.ts';
import { keysOf } from './bookings.ts';

describe('a cascade', () => {
  it('deletes 1,000 rows, and none if they are too many', () =>
    withRings({ count: 1, settleMs: 0, hasCodec: false }, async ([ring]) => {
      const lists = collection(ring, 'lists');
      const cards = collection(ring, 'cards', { indexes: { list: ['list'], a: ['a'], b: ['b'] } });
      const sizes = { large: 1_000, huge: 4_100 };
      await lists.insertAll(Object.keys(sizes).map(id => ({ id })));
      for (const [list, length] of Object.entries(sizes)) {
        await cards.insertAll(Array.from({ length }, (_, at) => ({ id: `${list} ${at}`, list })));
      }
      await collection(ring, 'cards', {
        references: { list: { to: lists, onDelete: 'cascade' } },
      }).ready();
      let message = '';
      const catching = ring.transaction(async tx => {
        message = await messageOf(lists.in(tx).delete('huge'));
      });
      expect(await codeOf(catching)).to.equal('invalid-argument');
      expect(message).to.match(/"huge" of lists cascades to more rows than one transaction can/);
      await lists.delete('large');
      expect([await keysOf(lists), await cards.where({}).count()]).to.eql(['huge', 4_100]);
    }));
});
