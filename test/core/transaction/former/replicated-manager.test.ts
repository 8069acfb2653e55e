import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { textOf, type Plan, type Vote } from '../../../../src/core/replication/locks/plan.ts';
import type { Ballot } from '../../../../src/core/replication/views/view.ts';
import type { TransactionPropose } from '../../../../src/core/transaction/transaction-message.ts';
import {
  ballotOf,
  HandmadeReplicas,
  slotRecord,
  viewOf,
} from '../../replication/handmade-replicas.ts';
import { idOf, outcomeOf, voteOf } from '../handmade-plans.ts';
import { caseOf, formerPlanOf, partOf } from './handmade-former.ts';

const MANAGERS = viewOf(3, 'X B C');
const OWNERS = viewOf(3, 'D E F');
const empty = new HandmadeReplicas();
const ID = idOf(1);
/** X, B and C are replicated managers, for X’s own key; the other one is D’s, E’s and F’s. */
const PLAN = formerPlanOf(
  [MANAGERS, OWNERS],
  [{ key: empty.keyIn(0) }, { key: empty.keyIn(1), group: 1 }],
);
const CASE = { table: 'transactions', key: `case ${textOf(ID)}` } as const;
/** What participants have voted, as X had accepted it. */
const ACCEPTED = [{ ballot: null, votes: [voteOf([0], 4, 1), voteOf([1], null, 1)] }];

/** X has come back, and its store has this of a transaction. */
function returned(
  records: Record<string, unknown> = caseOf(ID, PLAN, { accepted: ACCEPTED }),
): HandmadeReplicas {
  const world = new HandmadeReplicas().add('X', {
    slots: [slotRecord(0, MANAGERS, { cells: { 0: 'learning' } })],
  });
  world.restart('X', [], records);
  return world;
}

function lead(world: HandmadeReplicas, ballot: Ballot) {
  const message = { type: 'transaction.lead', id: ID, plan: PLAN, ballot } as const;
  return world.ask('X', message, 'transaction.leadOk');
}

function propose(ballot: Ballot, votes: Vote[]): TransactionPropose {
  return { type: 'transaction.propose', id: ID, plan: PLAN, ballot, votes };
}

describe('ReplicatedManager', () => {
  it('reports its accepted votes to each new leader', () => {
    const world = returned();
    for (const ballot of [ballotOf(1, 'B'), ballotOf(2, 'C')]) {
      const said = lead(world, ballot);
      expect(said.promised).to.deep.equal(ballot);
      expect(said.accepted).to.deep.equal(ACCEPTED);
    }
  });

  it('follows the highest ballot, and returns it to a leader with a lower one', () => {
    const world = returned();
    lead(world, ballotOf(2, 'B'));
    expect(lead(world, ballotOf(1, 'C'))).to.deep.include({
      promised: ballotOf(2, 'B'),
      accepted: [],
    });
    const late = propose(ballotOf(1, 'C'), [voteOf([0], null, 1)]);
    expect(world.ask('X', late, 'transaction.proposeOk').promised).to.deep.equal(ballotOf(2, 'B'));
    const votes = [voteOf([0], 4, 1), voteOf([1], null, 1)];
    const good = propose(ballotOf(2, 'B'), votes);
    expect(world.ask('X', good, 'transaction.proposeOk').promised).to.deep.equal(ballotOf(2, 'B'));
    expect(lead(world, ballotOf(3, 'C')).accepted).to.deep.equal([
      { ballot: ballotOf(2, 'B'), votes },
    ]);
  });

  it('accepts a proposal whose first phase it has missed', () => {
    const world = returned();
    world.ask('X', propose(ballotOf(4, 'B'), [voteOf([1], null, 1)]), 'transaction.proposeOk');
    expect(lead(world, ballotOf(3, 'C')).promised).to.deep.equal(ballotOf(4, 'B'));
  });

  it('keeps its promise and accepted votes over a restart', () => {
    const world = returned();
    lead(world, ballotOf(2, 'B'));
    const votes = [voteOf([2], 4, 1)];
    world.ask('X', propose(ballotOf(2, 'B'), votes), 'transaction.proposeOk');
    world.restart('X');
    expect(lead(world, ballotOf(1, 'C')).promised).to.deep.equal(ballotOf(2, 'B'));
    expect(lead(world, ballotOf(3, 'C')).accepted).to.deep.equal([
      ...ACCEPTED,
      { ballot: ballotOf(2, 'B'), votes },
    ]);
  });

  it('does not answer for a transaction whose record is damaged', () => {
    const world = returned();
    world.restart('X', [CASE]);
    const ballot = ballotOf(1, 'B');
    const asked = { type: 'transaction.lead', id: ID, plan: PLAN, ballot } as const;
    expect(world.answers('X', asked)).to.equal(false);
    expect(world.answers('X', propose(ballot, []))).to.equal(false);
  });

  it('answers for no unknown transaction after it has lost unidentified records', () => {
    const world = returned();
    const accepts = (plan: Plan, counter: number): boolean => {
      const ballot = ballotOf(1, 'B');
      return world.answers('X', { type: 'transaction.lead', id: idOf(counter), plan, ballot });
    };
    expect(accepts(PLAN, 2)).to.equal(true);
    world.restart('X', [{ table: 'transactions', key: null }]);
    expect(accepts(PLAN, 3)).to.equal(false);
    const later = formerPlanOf([viewOf(5, 'X B C'), OWNERS], PLAN.items);
    expect(accepts(later, 4), 'it was an owner then already').to.equal(false);
    world.restart('X');
    expect(accepts(PLAN, 5), 'one run later').to.equal(false);
  });

  it('deletes the transactions of a lineage that it has left', () => {
    const lineage = { foundedAtMs: 7, id: 'Z' as PeerId };
    const plan = formerPlanOf([{ ...viewOf(9, 'X B C'), lineage }], [{ key: empty.keyIn(0) }]);
    const world = returned({ ...partOf(ID, plan), ...caseOf(ID, plan) });
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
    expect(world.keeper('X').parts.locks.isWriteLocked(empty.keyIn(0))).to.equal(false);
    expect(
      world.kept.at(-1)?.changes.map(({ key, value }) => [key, value]),
    ).to.deep.include.members([
      [`part ${textOf(ID)}`, undefined],
      [`case ${textOf(ID)}`, undefined],
    ]);
  });

  it('answers every request with the known outcome, also after a restart', () => {
    const world = returned();
    const outcome = outcomeOf(PLAN, ID, [1, 5]);
    world.ask('X', { type: 'transaction.decide', id: ID, outcome });
    expect(lead(world, ballotOf(1, 'B')).outcome).to.deep.equal(outcome);
    const said = world.ask('X', propose(ballotOf(1, 'B'), []), 'transaction.proposeOk');
    expect(said.outcome).to.deep.equal(outcome);
    const asked = { type: 'transaction.ask', id: ID } as const;
    expect(world.ask('X', asked, 'transaction.resolveOk').outcome).to.deep.equal(outcome);
    world.restart('X');
    expect(world.ask('X', asked, 'transaction.resolveOk').outcome).to.deep.equal(outcome);
  });

  it('reports the outcome even if its own vote record is damaged', () => {
    const outcome = outcomeOf(PLAN, ID, [1, 5]);
    const world = returned({ ...partOf(ID, PLAN), ...caseOf(ID, PLAN, { outcome }) });
    world.restart('X', [{ table: 'transactions', key: `part ${textOf(ID)}` }]);
    const asked = { type: 'transaction.ask', id: ID } as const;
    expect(world.ask('X', asked, 'transaction.resolveOk').outcome).to.deep.equal(outcome);
  });

  it('forgets a settled transaction, and creates no record for later requests', () => {
    const world = returned();
    const of = { manager: ID.manager, incarnation: 1, floor: 2, settled: [] };
    world.ask('X', { type: 'transaction.forget', of });
    const ballot = ballotOf(1, 'B');
    for (const asked of [
      { type: 'transaction.lead', id: ID, plan: PLAN, ballot } as const,
      { type: 'transaction.resolve', id: ID, plan: PLAN } as const,
      { type: 'transaction.ask', id: ID } as const,
      { type: 'transaction.decide', id: ID, outcome: outcomeOf(PLAN, ID, null) } as const,
      propose(ballot, []),
    ]) {
      world.ask('X', asked, 'transaction.settled');
    }
    world.run(1_000);
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
    world.restart('X');
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
    world.ask('X', { type: 'transaction.ask', id: ID }, 'transaction.settled');
  });

  it('asks its successor whether a transaction is settled if it knows only the outcome', () => {
    const world = returned(caseOf(ID, null, { outcome: outcomeOf(PLAN, ID, null) }));
    world.follow('X', 'S');
    world.waitFor('S', 'transaction.ask').answer({ type: 'transaction.settled' });
    world.run(1_000);
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
  });

  it('leads an open transaction from its store at once after a restart', () => {
    const world = returned();
    world.run(10);
    expect(world.takeAll('B', 'transaction.lead')).to.have.length(1);
  });

  it('takes over from a silent leader, and sooner if the manager is gone', () => {
    const timeOf = (isGone: boolean): number => {
      const world = returned();
      if (isGone) world.add('M').crash('M');
      lead(world, ballotOf(1, 'B'));
      const sinceMs = world.nowMs;
      world.waitFor('B', 'transaction.lead');
      return world.nowMs - sinceMs;
    };
    expect(timeOf(false)).to.be.within(4_000, 4_200);
    expect(timeOf(true)).to.be.below(600);
  });

  it('leads a transaction soon after a participant asks to resolve it', () => {
    const world = returned({});
    world.ask('X', { type: 'transaction.resolve', id: ID, plan: PLAN });
    world.run(600);
    expect(world.takeAll('B', 'transaction.lead')).to.have.length(1);
  });

  it('delays leading if other managers precede it in the view', () => {
    const plan = formerPlanOf([viewOf(3, 'B C X')], [{ key: empty.keyIn(0) }]);
    const world = returned({});
    world.ask('X', { type: 'transaction.resolve', id: ID, plan });
    world.run(1_000);
    expect(world.takeAll('B', 'transaction.lead')).to.deep.equal([]);
    world.run(300);
    expect(world.takeAll('B', 'transaction.lead')).to.have.length(1);
  });
});
