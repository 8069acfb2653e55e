import { expect } from 'chai';
import type { Vote } from '../../../../src/core/replication/locks/plan.ts';
import type { TransactionLeadOk } from '../../../../src/core/transaction/transaction-message.ts';
import { ballotOf, type Question } from '../../replication/handmade-replicas.ts';
import { ID, leading, PLAN } from './handmade-former.ts';
import { outcomeOf, voteOf } from '../handmade-plans.ts';

function promise(
  { payload }: Question<'transaction.lead'>,
  accepted: TransactionLeadOk['accepted'] = [],
): TransactionLeadOk {
  return { type: 'transaction.leadOk', promised: payload.ballot, accepted, outcome: null };
}

function accepted({ payload }: Question<'transaction.propose'>) {
  return { type: 'transaction.proposeOk', promised: payload.ballot, outcome: null } as const;
}

/** What is proposed, by replica. */
function proposed(votes: readonly Vote[]): (number | null)[] {
  const counters: (number | null)[] = [];
  for (const { replicas, counter } of votes) {
    for (const replica of replicas) counters[replica] = counter;
  }
  return counters;
}

describe('FormerLeader', () => {
  it('proposes the votes that may have been chosen, and no for the rest', () => {
    const world = leading();
    const ask = world.take('B', 'transaction.lead');
    ask.answer(promise(ask, [{ ballot: null, votes: [voteOf([2], 3)] }]));
    const question = world.take('C', 'transaction.propose');
    expect(proposed(question.payload.votes)).to.deep.equal([0, null, 3]);
    world.run(1);
    question.answer(accepted(question));
    world.run(1);
    const { outcome } = world.take('C', 'transaction.decide').payload;
    expect(outcome).to.deep.equal(outcomeOf(PLAN, ID, [5]));
  });

  it('proposes the accepted vote with the highest ballot', () => {
    const world = leading();
    const ask = world.take('B', 'transaction.lead');
    ask.answer(
      promise(ask, [
        { ballot: ballotOf(1, 'B'), votes: [voteOf([0, 1], null)] },
        { ballot: null, votes: [voteOf([2], 4)] },
      ]),
    );
    expect(proposed(world.take('B', 'transaction.propose').payload.votes)).to.deep.equal([
      null,
      null,
      4,
    ]);
  });

  it('decides nothing without a majority of promises, and retries', () => {
    const world = leading();
    world.take('B', 'transaction.lead').answer(null);
    world.run(1_600);
    expect(world.takeAll('B', 'transaction.propose')).to.deep.equal([]);
    expect(world.takeAll('B', 'transaction.decide')).to.deep.equal([]);
    expect(world.waitFor('B', 'transaction.lead').payload.ballot.counter).to.equal(2);
  });

  it('yields to a higher ballot, and retries above it after a pause', () => {
    const world = leading();
    for (const peer of ['B', 'C']) {
      const highest = { promised: ballotOf(7, 'C'), accepted: [], outcome: null };
      world.take(peer, 'transaction.lead').answer({ type: 'transaction.leadOk', ...highest });
    }
    expect(world.takeAll('B', 'transaction.lead')).to.deep.equal([]);
    const sinceMs = world.nowMs;
    expect(world.waitFor('B', 'transaction.lead').payload.ballot.counter).to.equal(8);
    expect(world.nowMs - sinceMs).to.be.above(50);
  });

  it('announces an outcome that another manager already knows, regardless of the votes', () => {
    const world = leading();
    const outcome = outcomeOf(PLAN, ID, null);
    const ask = world.take('B', 'transaction.lead');
    ask.answer({ ...promise(ask), outcome });
    world.run(1);
    expect(world.take('C', 'transaction.decide').payload.outcome).to.deep.equal(outcome);
  });

  it('forgets a transaction that another manager reports as settled, and decides nothing', () => {
    const world = leading();
    world.take('B', 'transaction.lead').answer({ type: 'transaction.settled' });
    world.run(1);
    expect(world.takeAll('C', 'transaction.decide')).to.deep.equal([]);
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
  });

  it('does not count a late promise as an acceptance', () => {
    const world = leading();
    const [first, second] = ['B', 'C'].map(peer => world.take(peer, 'transaction.lead'));
    first!.answer(promise(first!));
    second!.answer(promise(second!));
    world.run(1);
    expect(world.takeAll('B', 'transaction.decide')).to.deep.equal([]);
    expect(world.takeAll('B', 'transaction.propose')).to.have.length(1);
  });
});
