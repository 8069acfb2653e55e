import { expect } from 'chai';
import type { AcceptedEnd } from '../../../src/core/replication/locks/plan.ts';
import type { TransactionClaimOk } from '../../../src/core/transaction/transaction-message.ts';
import {
  ballotOf,
  FIRST_SLOT,
  firstOwner,
  HandmadeReplicas,
  viewOf,
  type Question,
} from '../replication/handmade-replicas.ts';
import { idOf, outcomeOf, planOf, prepareOf, voteOf } from './handmade-plans.ts';

const VIEW = viewOf(3, 'X B C');
const ID = idOf(1);
const KEY = new HandmadeReplicas().keyIn(0);
const PLAN = planOf([VIEW], [{ key: KEY, base: 4 }]);

/** X has agreed, and its manager is gone: soon it leads. */
function orphaned(): HandmadeReplicas {
  const world = firstOwner(VIEW).add('M');
  world.crash('M');
  world.throwAt('X', prepareOf(ID, PLAN), 'M');
  return world;
}

/** X leads. */
function begin(): HandmadeReplicas {
  const world = orphaned();
  world.run(500);
  return world;
}

/** The asker’s ballot is promised, and this cell has voted so. */
function promise(
  { payload }: Question<'transaction.claim'>,
  replica: number,
  counter: number | null,
  accepted: AcceptedEnd | null = null,
  epoch = 3,
): TransactionClaimOk {
  const cells = [{ epoch, votes: [voteOf([replica], counter)] }];
  const { ballot: promised } = payload;
  return { type: 'transaction.claimOk', promised, cells, accepted, newer: [] };
}

/** What is proposed to B, which accepts it; then everybody is told. */
function proposed(world: HandmadeReplicas): AcceptedEnd {
  world.run(1);
  const { payload, answer } = world.take('B', 'transaction.accept');
  const { ballot: promised } = payload.end;
  answer({ type: 'transaction.acceptOk', promised, epoch: 3, replicas: [1], newer: [] });
  world.run(1);
  expect(world.take('C', 'transaction.decide').payload.outcome).to.deep.equal(payload.end.outcome);
  return payload.end;
}

const committed = outcomeOf(PLAN, ID, [5]);
const aborted = outcomeOf(PLAN, ID, null);

describe('Leader', () => {
  it('commits if all cells of its majority have voted yes', () => {
    const world = begin();
    const ask = world.take('B', 'transaction.claim');
    ask.answer(promise(ask, 1, 2));
    expect(proposed(world).outcome).to.deep.equal(committed);
  });

  it('aborts if one cell of its majority has voted no', () => {
    const world = begin();
    const ask = world.take('B', 'transaction.claim');
    ask.answer(promise(ask, 1, null));
    expect(proposed(world).outcome).to.deep.equal(aborted);
  });

  it('proposes the outcome that the home has accepted, regardless of the votes', () => {
    const world = begin();
    const ask = world.take('B', 'transaction.claim');
    ask.answer(promise(ask, 1, 2, { ballot: null, outcome: aborted }));
    expect(proposed(world).outcome).to.deep.equal(aborted);
  });

  it('decides nothing without a majority of one epoch', () => {
    const world = begin();
    const ask = world.take('B', 'transaction.claim');
    ask.answer(promise(ask, 1, 2, null, 2));
    world.take('C', 'transaction.claim').answer(null);
    world.run(1_600);
    expect(world.takeAll('B', 'transaction.accept')).to.deep.equal([]);
    expect(world.waitFor('B', 'transaction.claim').payload.ballot.counter).to.equal(2);
  });

  it('claims from the owners of a newer view', () => {
    const world = begin();
    const ask = world.take('B', 'transaction.claim');
    const view = viewOf(4, 'D B E', [4, 1, 4]);
    const newer = [{ slots: FIRST_SLOT, view }];
    ask.answer({ ...promise(ask, 1, 2), cells: [], newer });
    world.run(1);
    for (const [replica, peer] of [
      [0, 'D'],
      [2, 'E'],
    ] as const) {
      const again = world.take(peer, 'transaction.claim');
      again.answer(promise(again, replica, 4, null, 4));
    }
    world.run(1);
    expect(world.take('D', 'transaction.accept').payload.end.outcome.isCommitted).to.equal(true);
  });

  it('yields to a higher ballot, and retries above it after a pause', () => {
    const world = begin();
    for (const peer of ['B', 'C']) {
      const { answer } = world.take(peer, 'transaction.claim');
      const promised = ballotOf(7, 'C');
      answer({ type: 'transaction.claimOk', promised, cells: [], accepted: null, newer: [] });
    }
    expect(world.takeAll('B', 'transaction.claim')).to.deep.equal([]);
    const sinceMs = world.nowMs;
    expect(world.waitFor('B', 'transaction.claim').payload.ballot.counter).to.equal(8);
    expect(world.nowMs - sinceMs).to.be.above(50);
  });

  it('announces an outcome that another owner already knows, regardless of the votes', () => {
    const world = begin();
    const { answer } = world.take('B', 'transaction.claim');
    answer({ type: 'transaction.ended', outcome: aborted });
    world.run(1);
    expect(world.take('C', 'transaction.decide').payload.outcome).to.deep.equal(aborted);
  });

  it('forgets a transaction that another owner reports as settled, and decides nothing', () => {
    const world = begin();
    world.take('B', 'transaction.claim').answer({ type: 'transaction.settled' });
    world.run(1);
    expect(world.takeAll('C', 'transaction.decide')).to.deep.equal([]);
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
  });
});

describe('a leader that evaluates the answers to its claim', () => {
  it('proposes the accepted outcome with the highest ballot, not the first one that it hears', () => {
    const world = orphaned();
    const end = { ballot: ballotOf(1, 'Q'), outcome: aborted };
    const accept = { type: 'transaction.accept', id: ID, plan: PLAN, end } as const;
    world.ask('X', accept, 'transaction.acceptOk');
    const ask = world.waitFor('B', 'transaction.claim');
    ask.answer(promise(ask, 1, 4, { ballot: ballotOf(1, 'R'), outcome: committed }));
    world.run(1);
    expect(world.take('B', 'transaction.accept').payload.end.outcome).to.deep.equal(committed);
  });

  it('does not combine cells of two epochs into a majority', () => {
    const world = orphaned();
    const ask = world.waitFor('B', 'transaction.claim');
    const newer = [{ slots: FIRST_SLOT, view: viewOf(4, 'D B E', [4, 1, 4]) }];
    ask.answer({ ...promise(ask, 1, 4, null, 4), newer });
    world.run(1);
    expect(world.takeAll('B', 'transaction.accept')).to.deep.equal([]);
    expect(world.takeAll('D', 'transaction.claim')).to.have.length(1);
  });
});
