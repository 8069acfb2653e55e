import { expect } from 'chai';
import type { AcceptedEnd } from '../../../src/core/replication/locks/plan.ts';
import type { Ballot, View } from '../../../src/core/replication/views/view.ts';
import {
  ballotOf,
  firstOwner,
  HandmadeReplicas,
  itemOf,
  type slotRecord,
  viewOf,
} from '../replication/handmade-replicas.ts';
import { idOf, outcomeOf, planOf, prepareOf, voteOf } from './handmade-plans.ts';

const VIEW = viewOf(3, 'X B C');
const KEY = new HandmadeReplicas().keyIn(0);
const ID = idOf(1);
const PLAN = planOf([VIEW], [{ key: KEY, base: 4 }]);

/** X owns the first cell of the transaction’s home. */
function world(view: View = VIEW, parts: Parameters<typeof slotRecord>[2] = {}): HandmadeReplicas {
  return firstOwner(view, [itemOf(KEY, 4)], parts);
}

function claim(own: HandmadeReplicas, ballot: Ballot) {
  return own.ask('X', { type: 'transaction.claim', id: ID, plan: PLAN, ballot });
}

function accept(own: HandmadeReplicas, end: AcceptedEnd) {
  return own.ask('X', { type: 'transaction.accept', id: ID, plan: PLAN, end });
}

const committed = outcomeOf(PLAN, ID, [5]);
const aborted = outcomeOf(PLAN, ID, null);

describe('Acceptor', () => {
  it('answers a claim with the votes of its cells', () => {
    const own = world();
    own.throwAt('X', prepareOf(ID, PLAN), 'M');
    const { promised, cells, accepted } = claim(own, ballotOf(1, 'B'));
    expect(promised).to.deep.equal(ballotOf(1, 'B'));
    expect(cells).to.deep.equal([{ epoch: 3, votes: [voteOf([0], 4)] }]);
    expect(accepted).to.equal(null);
  });

  it('votes no permanently on a claim if it has not voted yet, even while waiting for a lock', () => {
    const own = world();
    const plan = planOf([VIEW], [{ key: KEY, base: 4 }], 1);
    own.throwAt('X', prepareOf(idOf(2), PLAN), 'M');
    own.throwAt('X', prepareOf(ID, plan), 'M');
    expect(own.takeAll('M', 'transaction.vote')).to.have.length(1);
    expect(claim(own, ballotOf(1, 'B')).cells[0]?.votes).to.deep.equal([voteOf([0], null)]);
    const { outcome } = { outcome: outcomeOf(PLAN, idOf(2), null) };
    own.ask('X', { type: 'transaction.decide', id: idOf(2), outcome });
    own.restart('X');
    own.throwAt('X', prepareOf(ID, plan), 'M');
    for (const { payload } of own.takeAll('M', 'transaction.vote')) {
      expect(payload.votes).to.deep.equal([voteOf([0], null)]);
    }
    expect(own.keeper('X').parts.locks.isWriteLocked(KEY)).to.equal(false);
  });

  it('follows the highest ballot, and keeps its promise and acceptance over a restart', () => {
    const own = world();
    const end = { ballot: ballotOf(2, 'B'), outcome: committed };
    claim(own, end.ballot);
    expect(accept(own, { ballot: null, outcome: aborted }).promised).to.deep.equal(end.ballot);
    const said = accept(own, end);
    expect([said.promised, said.epoch, said.replicas]).to.deep.equal([end.ballot, 3, [0]]);
    own.restart('X');
    expect(claim(own, ballotOf(1, 'C'))).to.deep.include({ promised: end.ballot, cells: [] });
    expect(claim(own, ballotOf(3, 'C')).accepted).to.deep.equal(end);
    expect(accept(own, end).replicas, 'by now somebody else leads').to.deep.equal([]);
  });

  it('accepts the proposal of the manager while no leader has claimed the transaction', () => {
    const own = world();
    const end = { ballot: null, outcome: committed };
    expect(accept(own, end).replicas).to.deep.equal([0]);
    expect(claim(own, ballotOf(1, 'B')).accepted).to.deep.equal(end);
  });

  it('does not answer for frozen or learning cells, and returns newer views', () => {
    const proposal = { owners: VIEW.owners, since: VIEW.since };
    const ballot = ballotOf(5, 'B');
    const frozen = { promised: ballot, accepted: { ballot, proposal } };
    for (const parts of [frozen, { cells: { 0: 'learning' } }] as const) {
      const own = world(VIEW, parts);
      const of = { id: ID, plan: PLAN };
      const end = { ballot: null, outcome: aborted };
      expect(own.answers('X', { type: 'transaction.claim', ...of, ballot })).to.equal(false);
      expect(own.answers('X', { type: 'transaction.accept', ...of, end })).to.equal(false);
    }
    const without = world(VIEW, { cells: {} });
    expect(claim(without, ballotOf(1, 'B')).cells).to.deep.equal([]);
    expect(accept(without, { ballot: null, outcome: aborted }).replicas).to.deep.equal([]);
    const next = viewOf(4, 'D B C', [4, 1, 1]);
    const { cells, newer } = claim(world(next, { cells: {} }), ballotOf(1, 'B'));
    expect([cells, newer]).to.deep.equal([[], [{ slots: [[0, 0]], view: next }]]);
  });

  it('answers a prepare and a claim that met a frozen cell as soon as the view has changed', () => {
    const ballot = ballotOf(5, 'B');
    const proposal = { owners: VIEW.owners, since: VIEW.since };
    const own = world(VIEW, { promised: ballot, accepted: { ballot, proposal } });
    own.throwAt('X', prepareOf(ID, PLAN), 'M');
    own.answers('X', { type: 'transaction.claim', id: ID, plan: PLAN, ballot });
    const claimed = () =>
      own.answered.filter(({ answer }) => answer.type === 'transaction.claimOk');
    own.transactions('X').onSlotsChanged();
    expect([own.takeAll('M', 'transaction.moved'), claimed()]).to.deep.equal([[], []]);

    const view = { ...VIEW, epoch: VIEW.epoch + 1 };
    own.throwAt('X', { type: 'view.chosen', groups: [{ slots: [[0, 0]], view, before: VIEW }] });
    own.transactions('X').onSlotsChanged();
    const newer = [{ slots: [[0, 0]], view }];
    expect(own.take('M', 'transaction.moved').payload.newer).to.deep.equal(newer);
    expect(claimed().map(({ answer }) => answer)).to.deep.equal([
      {
        type: 'transaction.claimOk',
        id: ID,
        promised: ballot,
        cells: [{ epoch: view.epoch, votes: [voteOf([0], null)] }],
        accepted: null,
        newer,
      },
    ]);
  });

  it('reports a no vote in a later epoch if it never received the prepare', () => {
    const own = world(viewOf(4, 'X B D', [1, 1, 4]));
    expect(claim(own, ballotOf(1, 'B')).cells).to.deep.equal([
      { epoch: 4, votes: [voteOf([0], null)] },
    ]);
  });

  it('answers a claim with the known outcome, and not at all if its record is damaged', () => {
    const own = world();
    own.throwAt('X', prepareOf(ID, PLAN), 'M');
    const ballot = ballotOf(1, 'B');
    const message = { type: 'transaction.claim', id: ID, plan: PLAN, ballot } as const;
    own.ask('X', { type: 'transaction.decide', id: ID, outcome: committed });
    expect(own.ask('X', message, 'transaction.ended').outcome).to.deep.equal(committed);
    own.restart('X', [{ table: 'transactions', key: 'part 1 1 M' }]);
    expect(own.answers('X', message)).to.equal(false);
  });
});
