import { expect } from 'chai';
import { collection } from '../../../src/services/collections/index.ts';
import { Visitors } from './visitors.ts';

describe('a row that is inserted just before all tabs of a continuation close (simulated)', function () {
  this.timeout(60_000);

  it('stays deleted if its author deletes it alone on the next day', () => {
    const { sim, day, ringOf } = new Visitors(3);
    const itemsOf = (who: string) => collection(ringOf(who), 'items');
    const story = async (): Promise<void> => {
      await day('ann', 'bob', 'cem', 'dia');
      await itemsOf('ann').insert({ id: 'first' });
      await sim.sleep(20_000);
      await day('ann', 'cem');
      await itemsOf('cem').insert({ id: 'last' });
      await day('cem');
      expect(await itemsOf('cem').delete('last')).to.equal(true);
      // The deletion arrives first, because the continuation with the insert waits for Ann.
      await day('bob', 'cem', 'dia');
      await itemsOf('cem').ready();
      await day('ann', 'bob', 'cem', 'dia');
      expect(await itemsOf('ann').where({}).all()).to.deep.equal([{ id: 'first' }]);
      expect(await ringOf('ann').conflicts()).to.deep.equal([]);
    };
    return sim.drive(story, { withinMs: 900_000 });
  });
});
