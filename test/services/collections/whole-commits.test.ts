import { expect } from 'chai';
import {
  refreshWhole,
  type CachedRun,
} from '../../../src/services/collections/ring/whole-commits.ts';
import { withRings } from '../../support/world.ts';

describe('refreshWhole', () => {
  it('reads runs in one transaction if each of their reports has a gap', () =>
    withRings({ count: 1, settleMs: 0 }, async ([store]) => {
      const names = ['accounts', 'till'];
      for (const name of names) await store.partition(name).put('cents', 5);
      const cached: Record<string, unknown> = {};
      const runs = names.map((name): CachedRun => ({
        observed: { catchUp: async () => true } as CachedRun['observed'],
        isStale: true,
        reported: [],
        taken: null,
        lacks: () => false,
        beginCatchUp: () => () => {},
        async readIn(tx) {
          const cents = await tx.partition(name).get('cents');
          return () => (cached[name] = cents);
        },
      }));
      let refreshCount = 0;
      const refresh = async (): Promise<void> => {
        expect(++refreshCount, 'refreshes that a gap spoils').to.be.at.most(2);
        for (const run of runs) run.taken = null;
      };
      await refreshWhole([{ runs, refresh }], { store });
      expect(cached).to.deep.equal({ accounts: 5, till: 5 });
    }));
});
