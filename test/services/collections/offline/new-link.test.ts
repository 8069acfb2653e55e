import { expect } from 'chai';
import { collection, live } from '../../../../src/services/collections/index.ts';
import { inHome } from '../../../runtime/vault/home.ts';

describe('a browser that returns with a changed secret', () => {
  it(
    'reads an offline collection of which it has no copy yet',
    inHome(async home => {
      const [ann, bob] = [await home.open(), await home.open()];
      await collection(bob, 'tasks', { offline: true }).localRows();
      await home.sim.sleep(15_000);
      home.sim.close(bob);
      await collection(ann, 'notes').insert({ id: 'bread' });
      const secret = await ann.changeSecret({ onSecret: () => {} });

      // The page opens in the lineage of its last visit, and moves during its first download.
      const back = await home.open({ secret }, bob);
      const notes = collection(back, 'notes', { offline: true });
      const shown = live(back, tx => notes.in(tx).where({}).all(), { localFirst: true });
      const errors = new Set<unknown>();
      shown.listen(() => errors.add(shown.state.error));
      expect(await notes.localRows()).to.deep.equal([{ id: 'bread' }]);
      await home.sim.sleep(5_000);
      expect(shown.state.value).to.deep.equal([{ id: 'bread' }]);
      expect([...errors]).to.deep.equal([null]);
    }),
  );
});
