import { expect } from 'chai';
import { queue } from '../../../src/services/queues/index.ts';
import { drained, range, withTabs } from './world.ts';

describe('the batches of transact', () => {
  it('grow although three lanes take turns on one key', () =>
    withTabs(3, async ([voter, worker], sim) => {
      const votes = queue(voter, 'votes', { lanes: 3 });
      await Promise.all(range(600).map(i => votes.send(1, { key: `booth ${i % 50}` })));
      const runs = new Set<unknown>();
      queue(worker, 'votes', { lanes: 3 }).transact(async (_message, tx) => {
        runs.add(tx);
        tx.put('count', ((await tx.get<number>('count')) ?? 0) + 1);
      });
      await drained(sim, votes);
      expect(await voter.get('count')).to.equal(600);
      expect(runs.size, 'runs of transactions').to.be.below(100);
    }));
});
