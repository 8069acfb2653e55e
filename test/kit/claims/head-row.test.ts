import { expect } from 'chai';
import {
  HeadRow,
  patienceMs,
  UNCLAIMED,
  watchHolder,
  type Claim,
  type Loss,
} from '../../../src/kit/claims/index.ts';
import { TabringError, type Tabring, type Transaction } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { withRings } from '../../support/world.ts';

function rowOf(ring: Tabring): HeadRow<Claim> {
  const parse = (value: unknown): Claim => (value as Claim | undefined) ?? UNCLAIMED;
  return new HeadRow(ring, { partition: 'claimed', sortKey: 'head', parse });
}

function inTwoTabs(test: (a: Tabring, b: Tabring, sim: Simulation) => Promise<void>) {
  return withRings({ count: 2, settleMs: 0, hasCodec: true }, ([a, b], sim) => test(a, b, sim));
}

/** The next commit of the ring runs its function, and ends with `outcome-unknown`. */
function loseNextOutcome(ring: Tabring, { isCommitted }: { isCommitted: boolean }): void {
  const commit = ring.commit.bind(ring);
  const unknown = new TabringError('outcome-unknown', 'lost');
  ring.commit = async (work, options) => {
    ring.commit = commit;
    await commit(async tx => {
      await work(tx);
      if (!isCommitted) throw unknown;
    }, options);
    throw unknown;
  };
}

const count = (head: Claim) => async (tx: Transaction) => {
  const result = ((await tx.get<number>('count')) ?? 0) + 1;
  tx.put('count', result);
  return { head, result };
};

describe('a claim', () => {
  it('goes to one of two rivals, and a deposed holder commits nothing', () =>
    inTwoTabs(async (a, b) => {
      const [first, second] = await Promise.all([a, b].map(ring => rowOf(ring).takeOver(0)));
      expect(first!.head).to.deep.equal(second!.head).and.include({ epoch: 1, stalls: 0 });
      const { head } = await rowOf(b).takeOver(1);
      expect([head.epoch, patienceMs(head)]).to.deep.equal([2, 12_000]);
      for (const version of [first!.version, undefined]) {
        const outcome = await rowOf(a).commit({ head: first!.head, version }, count(first!.head));
        expect(outcome).to.deep.include({ isCommitted: false, mayHaveCommitted: false, head });
      }
      expect(await a.get('count')).to.equal(undefined);
    }));

  it('commits once when an outcome is unknown', () =>
    inTwoTabs(async ring => {
      let known = await rowOf(ring).takeOver(0);
      for (const [i, isCommitted] of [true, false].entries()) {
        loseNextOutcome(ring, { isCommitted });
        known = await rowOf(ring).commit(known, count(known.head));
        expect(known).to.include({ isCommitted: true, result: i + 1 });
      }
      expect(await ring.get('count')).to.equal(2);
    }));

  it('fences off an unknown commit whose work cannot be repeated', () =>
    inTwoTabs(async ring => {
      const known = await rowOf(ring).takeOver(0);
      loseNextOutcome(ring, { isCommitted: false });
      let runs = 0;
      const outcome = await rowOf(ring).commit(known, tx => {
        if (runs++ > 0) throw new Error('not again');
        return count(known.head)(tx);
      });
      expect(outcome.isCommitted).to.equal(false);
      expect(outcome.head.stamp).to.not.equal(known.head.stamp);
    }));

  it('reports a holder that stalls or is lost, once', () =>
    inTwoTabs(async (a, b, sim) => {
      const losses: Loss[] = [];
      watchHolder(a, b.id, loss => losses.push(loss), { patienceMs: 1_000 });
      watchHolder(a, b.id, loss => losses.push(loss), { patienceMs: 10_000 });
      await sim.sleep(2_000);
      sim.close(b);
      await sim.sleep(10_000);
      expect(losses).to.deep.equal(['stalled', 'gone']);
    }));
});
