import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import {
  URGENT_ATTEMPT,
  type Plan,
  type TransactionId,
  type Vote,
} from '../../../src/core/replication/locks/plan.ts';
import type { TransactionDecide } from '../../../src/core/transaction/transaction-message.ts';
import {
  ballotOf,
  FIRST_SLOT,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
  type ActorOptions,
} from '../replication/handmade-replicas.ts';
import { idOf, outcomeOf, planOf, prepareOf, valueOf, voteOf } from './handmade-plans.ts';

const VIEW = viewOf(3, 'X B C');
const NEXT = viewOf(4, 'X B D', [1, 1, 4]);
const KEY = new HandmadeReplicas().keyIn(0);
const [YES, NO] = [[voteOf([0], 4)], [voteOf([0], null)]];
const FROZEN = {
  promised: ballotOf(5, 'B'),
  accepted: {
    ballot: ballotOf(5, 'B'),
    proposal: { owners: ['X', 'B', 'D'] as PeerId[], since: [1, 1, 4] },
  },
};

/** X owns the first cell of slot 0; B, C and the manager M are the test's. */
function world(
  parts: Parameters<typeof slotRecord>[2] = {},
  options: ActorOptions = {},
): HandmadeReplicas {
  const record = slotRecord(0, VIEW, { cells: { 0: 'holding' }, ...parts });
  return new HandmadeReplicas().add('X', { slots: [record], items: [itemOf(KEY, 4)], ...options });
}

function planFor(parts: Partial<Plan['items'][number]> = {}, attempt = 0): Plan {
  return planOf([VIEW], [{ key: KEY, base: 4, ...parts }], attempt);
}

/** Asks X for its vote, and gives what it tells the manager; null when that is nothing. */
function ask(own: HandmadeReplicas, id: TransactionId, plan: Plan): readonly Vote[] | null {
  own.throwAt('X', prepareOf(id, plan), 'M');
  return said(own, id);
}

function said(own: HandmadeReplicas, id: TransactionId): readonly Vote[] | null {
  const votes = own
    .takeAll('M', 'transaction.vote')
    .filter(({ payload }) => payload.id.counter === id.counter);
  expect(votes.length, 'votes at a time').to.be.at.most(1);
  return votes[0]?.payload.votes ?? null;
}

function decide(id: TransactionId, plan: Plan, counter: number | null): TransactionDecide {
  const counters = counter === null ? null : [counter];
  return { type: 'transaction.decide', id, outcome: outcomeOf(plan, id, counters) };
}

const read = { type: 'replica.read' as const, key: KEY, replicas: [0], valueBytesMax: 1_000 };

describe('Participant', () => {
  it('votes for its own cells, and stores the vote before it sends it', () => {
    const own = world();
    let writtenCount = 0;
    own.isLost = (_, __, { type }) => {
      if (type !== 'transaction.vote') return false;
      const keys = own.kept.flatMap(({ changes }) => changes.map(({ key }) => key));
      if (keys.some(key => key.startsWith('part '))) writtenCount += 1;
      return false;
    };
    expect(ask(own, idOf(1), planFor())).to.deep.equal(YES);
    expect(writtenCount).to.equal(1);
  });

  it('votes yes unless it has a version above the base of the item', () => {
    expect(ask(world(), idOf(1), planFor({ base: 9 }))).to.deep.equal(YES);
    expect(ask(world(), idOf(1), planFor({ base: 3 }))).to.deep.equal(NO);
    expect(ask(world(), idOf(1), planFor({ base: 3, op: 'read' }))).to.deep.equal(NO);
    const blind = planFor({ base: 0, op: 'blind' });
    expect(ask(world(), idOf(1), blind)).to.deep.equal(YES);
  });

  it('votes no if it has a value for a key that was read as absent', () => {
    const plan = planFor({ base: 9, wasAbsent: true });
    expect(ask(world(), idOf(1), plan)).to.deep.equal(NO);
  });

  it('uses the floor of collected deletions as the counter of an absent key', () => {
    for (const floors of [{ collected: 7 }, { raised: 7 }]) {
      const low = world(floors, { items: [] });
      expect(ask(low, idOf(1), planFor({ base: 6 }))).to.deep.equal(NO);
      expect(ask(low, idOf(2), planFor({ base: 7 }))).to.deep.equal([voteOf([0], 7)]);
    }
  });

  it('repeats its no vote even after the conflicting lock is released', () => {
    const own = world();
    const [first, second] = [planFor({}, 1), planFor()];
    expect(ask(own, idOf(1), first)).to.deep.equal(YES);
    expect(ask(own, idOf(2), second)).to.deep.equal(NO);
    own.ask('X', decide(idOf(1), first, null), 'transaction.decideOk');
    expect(ask(own, idOf(2), second), 'nobody is in its way now').to.deep.equal(NO);
  });

  it('keeps its vote, its lock and the value over a restart', () => {
    const own = world();
    ask(own, idOf(1), planFor({}, 1));
    own.restart('X');
    expect(ask(own, idOf(2), planFor())).to.deep.equal(NO);
    expect(ask(own, idOf(1), planFor({}, 1))).to.deep.equal(YES);
    own.ask('X', decide(idOf(1), planFor({}, 1), 5), 'transaction.decideOk');
    expect(own.keeper('X').items.get(KEY)?.value).to.deep.equal(valueOf(idOf(1)));
  });

  it('stops voting in the epoch when a vote record is damaged', () => {
    const own = world();
    ask(own, idOf(1), planFor());
    own.restart('X', [{ table: 'transactions', key: 'part 1 1 M' }]);
    expect(ask(own, idOf(1), planFor())).to.equal(null);
    expect(ask(own, idOf(2), planFor()), 'somebody may have a lock here').to.equal(null);
    expect(own.cells('X', 0)).to.equal('l--');
  });

  it('votes on no new transaction in the epoch after it has lost unidentified records', () => {
    const own = world();
    ask(own, idOf(1), planFor());
    own.restart('X', [{ table: 'transactions', key: null }]);
    expect(own.stored('X', 0)?.cells).to.deep.equal([{ replica: 0, state: 'lost' }]);
    expect(ask(own, idOf(2), planFor())).to.equal(null);
    expect(ask(own, idOf(1), planFor()), 'that one it knows').to.deep.equal(YES);
  });

  it('does not vote in an older epoch, and sends the current view to the manager', () => {
    const own = world({ view: NEXT } as never, {
      slots: [slotRecord(0, NEXT, { cells: { 0: 'holding' } })],
    });
    expect(ask(own, idOf(1), planFor())).to.equal(null);
    expect(own.take('M', 'transaction.moved').payload.newer).to.deep.equal([
      { slots: [[0, 0]], view: NEXT },
    ]);
  });

  it('does not vote for a cell that is frozen, learning or not its own', () => {
    for (const parts of [FROZEN, { cells: { 0: 'learning' } }, { cells: {} }] as const) {
      expect(ask(world(parts), idOf(1), planFor())).to.equal(null);
    }
    const elsewhere = planOf([viewOf(3, 'A B C')], [{ key: KEY }]);
    expect(ask(world(), idOf(1), elsewhere)).to.equal(null);
  });

  it('queues a transaction with priority over the lock holder, and refuses the others', () => {
    const own = world();
    const plans = [planFor({}, 1), planFor({}, 0), planFor({}, 2)];
    ask(own, idOf(1), plans[0]!);
    expect(ask(own, idOf(2), plans[1]!)).to.deep.equal(NO);
    expect(ask(own, idOf(3), plans[2]!)).to.equal(null);
    own.ask('X', decide(idOf(1), plans[0]!, null), 'transaction.decideOk');
    expect(said(own, idOf(3))).to.deep.equal(YES);
  });

  it('refuses further readers while an urgent write, as of a merge, waits for their key', () => {
    const own = world();
    const reading = planFor({ op: 'read' });
    expect(ask(own, idOf(1), reading)).to.deep.equal(YES);
    expect(ask(own, idOf(3), planFor({}, URGENT_ATTEMPT))).to.equal(null);
    expect(ask(own, idOf(4), reading)).to.deep.equal(NO);
  });

  it('withdraws its yes vote permanently on request, and passes the lock on', () => {
    const own = world();
    const plans = [planFor({}, 1), planFor({}, 2)];
    ask(own, idOf(1), plans[0]!);
    expect(ask(own, idOf(3), plans[1]!)).to.equal(null);
    own.throwAt('X', { type: 'transaction.withdraw', id: idOf(1), item: 0 }, 'M');
    const votes = own.takeAll('M', 'transaction.vote').map(({ payload }) => payload);
    expect(votes.map(({ id, votes: cast }) => [id.counter, cast])).to.deep.equal([
      [1, [voteOf([0], null)]],
      [3, [voteOf([0], 4)]],
    ]);
    own.restart('X');
    expect(ask(own, idOf(1), plans[0]!), 'for good').to.deep.equal(NO);
  });

  it('does not withdraw a vote in a later epoch, where new cells may have inherited it', () => {
    const own = world();
    ask(own, idOf(1), planFor());
    own.tellChosen('X', NEXT, VIEW);
    own.throwAt('X', { type: 'transaction.withdraw', id: idOf(1), item: 0 }, 'M');
    expect(own.keeper('X').parts.locks.isWriteLocked(KEY)).to.equal(true);
  });

  it('refuses a waiting transaction if the item was written meanwhile', () => {
    const own = world();
    ask(own, idOf(1), planFor({}, 1));
    expect(ask(own, idOf(3), planFor({}, 2))).to.equal(null);
    own.ask('X', decide(idOf(1), planFor({}, 1), 5), 'transaction.decideOk');
    expect(said(own, idOf(3))).to.deep.equal(NO);
  });

  it('drops a waiting transaction that is decided elsewhere', () => {
    const own = world();
    ask(own, idOf(1), planFor({}, 1));
    ask(own, idOf(3), planFor({}, 2));
    own.ask('X', decide(idOf(3), planFor({}, 2), null), 'transaction.decideOk');
    own.ask('X', decide(idOf(1), planFor({}, 1), null), 'transaction.decideOk');
    expect(said(own, idOf(3))).to.equal(null);
    expect(ask(own, idOf(4), planFor()), 'nothing is locked').to.deep.equal(YES);
  });

  it('holds a read of a locked key, and answers it with the committed value', () => {
    const own = world();
    ask(own, idOf(1), planFor());
    expect(own.answers('X', { ...read, view: VIEW }), 'it may be committed, or not').to.equal(
      false,
    );
    const said = own.ask('X', decide(idOf(1), planFor(), 5), 'transaction.decideOk');
    expect(said.done).to.deep.equal([{ item: 0, epoch: 3, replicas: [0] }]);
    const answers = own.answered.map(({ answer }) => answer);
    expect(answers[0]).to.deep.include({ value: valueOf(idOf(1)), version: versionOf(5, 'M') });
  });

  it('applies a decision in a frozen cell, but acknowledges it only when the cell is active', () => {
    const own = world();
    ask(own, idOf(1), planFor());
    const groups = [{ slots: FIRST_SLOT, view: VIEW, proposal: FROZEN.accepted.proposal }];
    const ballot = ballotOf(1, 'B');
    own.ask('X', { type: 'view.accept', ballot, groups });
    const decision = decide(idOf(1), planFor(), 5);
    expect(own.ask('X', decision, 'transaction.decideOk').done).to.deep.equal([]);
    expect(own.storedItem('X', KEY)?.version).to.deep.equal(versionOf(5, 'M'));
    own.tellChosen('X', NEXT, VIEW);
    expect(own.ask('X', decision, 'transaction.decideOk').done).to.deep.equal([
      { item: 0, epoch: 4, replicas: [0] },
    ]);
  });

  it('stores a committed value that it had voted against, without a fetch', () => {
    const own = world();
    const plan = planFor({ base: 3 });
    expect(ask(own, idOf(1), plan)).to.deep.equal(NO);
    expect(own.ask('X', decide(idOf(1), plan, 5), 'transaction.decideOk').done).to.have.length(1);
    const item = { key: KEY, version: versionOf(5, 'M'), value: valueOf(idOf(1)) };
    expect(own.storedItem('X', KEY)).to.deep.equal(item);
  });

  it('fetches a committed value that it had voted against after a restart, and then acknowledges', () => {
    const own = world();
    const plan = planFor({ base: 3 });
    expect(ask(own, idOf(1), plan)).to.deep.equal(NO);
    own.restart('X');
    const decision = decide(idOf(1), plan, 5);
    expect(own.ask('X', decision, 'transaction.decideOk').done).to.deep.equal([]);
    const item = { key: KEY, version: versionOf(5, 'M'), value: valueOf(idOf(1)) };
    own.take('B', 'replica.fetch').answer({ type: 'replica.fetchOk', items: [item], asked: 1 });
    expect(own.ask('X', decision, 'transaction.decideOk').done).to.have.length(1);
    expect(own.storedItem('X', KEY)).to.deep.equal(item);
  });

  it('acknowledges a commit that it did not vote on only with its plan, and remembers it over a restart', () => {
    const own = world({}, { items: [itemOf(KEY, 5, 'M')] });
    const [id, plan] = [idOf(1), planFor()];
    const told = decide(id, plan, 5);
    expect(own.ask('X', told, 'transaction.decideOk').done).to.deep.equal([]);
    const { done } = own.ask('X', { ...told, plan }, 'transaction.decideOk');
    expect(done).to.deep.equal([{ item: 0, epoch: 3, replicas: [0] }]);
    own.restart('X');
    const known = { type: 'transaction.known', id, item: 0, key: KEY } as const;
    expect(own.ask('X', known, 'transaction.knownOk').committed).to.deep.equal(told.outcome);
  });

  it('takes no lock for a transaction that is decided or settled', () => {
    const own = world();
    own.ask('X', decide(idOf(1), planFor(), null), 'transaction.decideOk');
    expect(ask(own, idOf(1), planFor())).to.equal(null);
    const later = prepareOf(idOf(9), planFor(), { floor: 5 });
    own.throwAt('X', later, 'M');
    own.ask('X', decide(idOf(9), planFor(), null), 'transaction.decideOk');
    own.takeAll('M', 'transaction.vote');
    expect(ask(own, idOf(4), planFor()), 'below the floor').to.equal(null);
    expect(ask(own, idOf(6), planFor())).to.deep.equal(YES);
    const { isKnown } = own.ask('X', { type: 'transaction.known', id: idOf(6), item: 0, key: KEY });
    expect(isKnown).to.equal(true);
  });

  it('drops the lock of a settled transaction that comes with the data of a slot', () => {
    const own = world();
    const [plan, id] = [planFor(), idOf(1)];
    const of = { manager: id.manager, incarnation: id.incarnation, floor: 2, settled: [] };
    own.ask('X', { type: 'transaction.forget', of });
    const { locks } = own.keeper('X').parts;
    const values = [{ item: 0, value: valueOf(id) }];
    locks.adopt(0, { id, plan, locked: [0], values }, own.nowMs);
    expect(locks.isWriteLocked(KEY)).to.equal(true);
    own.run(1_000);
    expect(locks.size).to.equal(0);
    expect(own.takeAll('M', 'transaction.resolve'), 'nobody needs to be asked').to.have.length(0);
  });

  it('reports an aborted transaction as not known, whether it had voted or not', () => {
    const own = world();
    const isKnown = (id: TransactionId): boolean => {
      const known = { type: 'transaction.known', id, item: 0, key: KEY } as const;
      return own.ask('X', known, 'transaction.knownOk').isKnown;
    };
    ask(own, idOf(1), planFor());
    expect(isKnown(idOf(1))).to.equal(true);
    own.ask('X', decide(idOf(1), planFor(), null), 'transaction.decideOk');
    expect(isKnown(idOf(1))).to.equal(false);
    own.ask('X', decide(idOf(2), planFor(), null), 'transaction.decideOk');
    expect(isKnown(idOf(2)), 'never asked for a vote').to.equal(false);
    own.ask('X', decide(idOf(3), planFor(), 4), 'transaction.decideOk');
    expect(isKnown(idOf(3)), 'committed').to.equal(true);
  });

  it('takes no lock for an earlier run of a manager', () => {
    const own = world();
    expect(ask(own, idOf(1, 'M', 2), planFor())).to.not.equal(null);
    own.ask('X', decide(idOf(1, 'M', 2), planFor(), null), 'transaction.decideOk');
    expect(ask(own, idOf(7, 'M', 1), planFor())).to.equal(null);
  });

  it('asks the manager for the outcome when a lock is old', () => {
    const own = world();
    const plan = planFor();
    own.throwAt('X', prepareOf(idOf(1), plan), 'M');
    own.run(250);
    expect(own.takeAll('M', 'transaction.resolve')).to.have.length(0);
    own
      .waitFor('M', 'transaction.resolve')
      .answer({ type: 'transaction.resolveOk', outcome: null });
    const outcome = outcomeOf(plan, idOf(1), [5]);
    own.waitFor('M', 'transaction.resolve').answer({ type: 'transaction.resolveOk', outcome });
    expect(own.storedItem('X', KEY)?.version).to.deep.equal(versionOf(5, 'M'));
    const said = own.ask('X', { ...read, view: VIEW }, 'replica.readOk');
    expect(said.version).to.deep.equal(versionOf(5, 'M'));
  });

  it('takes over from a manager that is gone, after a delay by its position in the view', () => {
    const timeOf = (owners: string): number => {
      const view = viewOf(3, owners);
      const cells = { [view.owners.indexOf('X' as PeerId)]: 'holding' } as const;
      const own = world({}, { slots: [slotRecord(0, view, { cells })] });
      own.add('M').crash('M');
      own.throwAt('X', prepareOf(idOf(1), planOf([view], [{ key: KEY, base: 4 }])), 'M');
      const sinceMs = own.nowMs;
      own.waitFor('B', 'transaction.claim');
      return own.nowMs - sinceMs;
    };
    expect(timeOf('X B C')).to.be.within(300, 500);
    expect(timeOf('B C X')).to.be.within(1_100, 1_300);
  });

  it('ignores a plan with views of another degree', () => {
    const own = world();
    expect(ask(own, idOf(1), planOf([viewOf(3, 'X B C D')], [{ key: KEY }]))).to.equal(null);
    expect(own.count('view.strangeSlot')).to.equal(1);
  });
});
