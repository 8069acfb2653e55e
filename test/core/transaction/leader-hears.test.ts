import { expect } from 'chai';
import {
  ballotOf,
  HandmadeReplicas,
  slotRecord,
  viewOf,
} from '../replication/handmade-replicas.ts';
import { idOf, outcomeOf, planOf, prepareOf, voteOf } from './handmade-plans.ts';

const VIEW = viewOf(3, 'X B C');
const ID = idOf(1);
const KEY = new HandmadeReplicas().keyIn(0);
const PLAN = planOf([VIEW], [{ key: KEY, base: 4 }]);
const committed = outcomeOf(PLAN, ID, [5]);
const aborted = outcomeOf(PLAN, ID, null);

/** X has agreed, and its manager is gone: soon it leads. */
function orphaned(): HandmadeReplicas {
  const slots = [slotRecord(0, VIEW, { cells: { 0: 'holding' } })];
  const world = new HandmadeReplicas().add('X', { slots }).add('M');
  world.crash('M');
  world.throwAt('X', prepareOf(ID, PLAN), 'M');
  return world;
}

describe('what a leader hears', () => {
  it('was accepted last by the highest ballot, whoever tells it first', () => {
    const world = orphaned();
    const end = { ballot: ballotOf(1, 'Q'), outcome: aborted };
    const accept = { type: 'transaction.accept', id: ID, plan: PLAN, end } as const;
    world.ask('X', accept, 'transaction.acceptOk');
    const { payload, answer } = world.waitFor('B', 'transaction.claim');
    answer({
      type: 'transaction.claimOk',
      promised: payload.ballot,
      cells: [{ epoch: 3, votes: [voteOf([1], 4)] }],
      accepted: { ballot: ballotOf(1, 'R'), outcome: committed },
      newer: [],
    });
    world.run(1);
    const proposed = world.take('B', 'transaction.accept').payload.end;
    expect(proposed.outcome).to.deep.equal(committed);
  });

  it('is no majority when cells of two epochs say it together', () => {
    const world = orphaned();
    const { payload, answer } = world.waitFor('B', 'transaction.claim');
    answer({
      type: 'transaction.claimOk',
      promised: payload.ballot,
      cells: [{ epoch: 4, votes: [voteOf([1], 4)] }],
      accepted: null,
      newer: [{ slots: [[0, 0]], view: viewOf(4, 'D B E', [4, 1, 4]) }],
    });
    world.run(1);
    expect(world.takeAll('B', 'transaction.accept')).to.deep.equal([]);
    expect(world.takeAll('D', 'transaction.claim')).to.have.length(1);
  });
});
