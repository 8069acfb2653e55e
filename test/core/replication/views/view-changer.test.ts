import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type {
  ViewAcceptOk,
  ViewPrepareOk,
} from '../../../../src/core/replication/replica-message.ts';
import type { Accepted, Ballot, View } from '../../../../src/core/replication/views/view.ts';
import {
  ballotOf,
  FIRST_SLOT,
  HandmadeReplicas,
  slotRecord,
  viewOf,
} from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'A B C');
/** What X wants: replica 2, which the ring gives it. */
const WANTED = { owners: ['A', 'B', 'X'], since: [1, 1, 4] };
const TO_D = { owners: ['A', 'B', 'D'] as PeerId[], since: [1, 1, 4] };
const TO_E = { owners: ['A', 'E', 'C'] as PeerId[], since: [1, 4, 1] };

function promises(replicas: number[], accepted: Accepted | null = null): ViewPrepareOk {
  return {
    type: 'view.prepareOk',
    groups: [{ slots: FIRST_SLOT, replicas, accepted }],
    refused: [],
    newer: [],
  };
}

function accepts(replicas: number[]): ViewAcceptOk {
  return {
    type: 'view.acceptOk',
    groups: [{ slots: FIRST_SLOT, replicas }],
    refused: [],
    newer: [],
  };
}

function refuses(promised: Ballot): ViewPrepareOk {
  return {
    type: 'view.prepareOk',
    groups: [],
    refused: [{ slots: FIRST_SLOT, promised }],
    newer: [],
  };
}

/** X is responsible for replica 2 of slot 0, which is C's; C gives no copies ahead. */
function proposing(view: View = VIEW, degree = 3): HandmadeReplicas {
  const world = new HandmadeReplicas({ degree });
  const cell = world.placement.cell(0, degree - 1);
  world.add('X', { range: [cell, cell], slots: [slotRecord(0, view)] });
  world.run(10);
  world.take(view.owners[degree - 1] ?? '', 'replica.pull').answer(null);
  world.run(10);
  return world;
}

/** The ballot that X asks A to promise, and everybody else the same. */
function prepared(world: HandmadeReplicas) {
  const asked = Object.fromEntries(
    ['A', 'B', 'C'].map(peer => [peer, world.waitFor(peer, 'view.prepare')] as const),
  );
  const { A, B, C } = asked;
  if (!A || !B || !C) throw new Error('never');
  expect(B.payload).to.deep.equal(A.payload);
  expect(A.payload.groups).to.deep.equal([{ slots: FIRST_SLOT, view: VIEW }]);
  return { A, B, C, ballot: A.payload.ballot };
}

function accepting(world: HandmadeReplicas) {
  const [A, B, C] = ['A', 'B', 'C'].map(peer => world.take(peer, 'view.accept'));
  if (!A || !B || !C) throw new Error('never');
  return { A, B, C, proposal: A.payload.groups[0]?.proposal };
}

describe('ViewChanger', () => {
  for (const [what, accepted, became] of [
    ['no owner had accepted a proposal before', null, 'learning'],
    [
      'that view may have been chosen before the damage',
      { ballot: ballotOf(1, 'B'), proposal: WANTED },
      'lost',
    ],
  ] as const) {
    it(`leaves a lost cell in the state ${became} in the view of another proposer if ${what}`, () => {
      const view = viewOf(3, 'A X C');
      const cell = new HandmadeReplicas({ degree: 3 }).placement.cell(0, 2);
      const world = new HandmadeReplicas({ degree: 3 });
      const record = slotRecord(0, view, { cells: { 1: 'lost' } });
      world.add('X', { range: [cell, cell], slots: [record] });
      world.run(10);
      const asked = ['A', 'C'].map(peer => world.waitFor(peer, 'view.prepare'));
      asked.forEach(({ answer }, i) => answer(promises([2 * i], accepted as Accepted | null)));
      const next = { ...view, epoch: 4, owners: ['A', 'X', 'X'] as PeerId[], since: [1, 1, 4] };
      world.throwAt('X', {
        type: 'view.chosen',
        groups: [{ slots: FIRST_SLOT, view: next, before: view }],
      });
      expect(world.stored('X', 0)?.cells).to.deep.equal([
        { replica: 1, state: became },
        { replica: 2, state: 'learning' },
      ]);
    });
  }

  it('chooses a view with a majority in each phase, and announces it to all former owners', () => {
    const world = proposing();
    const first = prepared(world);
    first.A.answer(promises([0]));
    expect(world.takeAll('A', 'view.accept'), 'with one promise').to.deep.equal([]);
    first.C.answer(promises([2]));
    const second = accepting(world);
    expect(second.proposal).to.deep.equal(WANTED);
    second.A.answer(accepts([0]));
    expect(world.epoch('X', 0)).to.equal(3);
    second.B.answer(accepts([1]));
    expect(world.epoch('X', 0)).to.equal(4);
    expect(world.cells('X', 0)).to.equal('--l');
    expect(world.stored('X', 0)?.view.epoch, 'durable').to.equal(4);
    for (const peer of ['A', 'B', 'C']) {
      const [group] = world.take(peer, 'view.chosen').payload.groups;
      expect(group?.view.owners).to.deep.equal(WANTED.owners);
      expect(group?.before).to.deep.equal(VIEW);
    }
  });

  it('proposes the accepted value with the highest ballot instead of its own', () => {
    const world = proposing();
    const { A, B } = prepared(world);
    A.answer(promises([0], { ballot: ballotOf(2, 'E'), proposal: TO_E }));
    B.answer(promises([1], { ballot: ballotOf(1, 'D'), proposal: TO_D }));
    expect(accepting(world).proposal).to.deep.equal(TO_E);
  });

  it('proposes an accepted value even if only one owner of the majority has accepted it', () => {
    const world = proposing();
    const { A, C } = prepared(world);
    A.answer(promises([0]));
    C.answer(promises([2], { ballot: ballotOf(1, 'D'), proposal: TO_D }));
    const { proposal, A: a, B: b } = accepting(world);
    expect(proposal).to.deep.equal(TO_D);
    a.answer(accepts([0]));
    b.answer(accepts([1]));
    expect(world.keeper('X').slot(0)?.view.owners).to.deep.equal(TO_D.owners);
    expect(world.cells('X', 0)).to.equal('---');
  });

  it('counts a vote only for the cells that its sender owns', () => {
    const world = proposing();
    const { A, B } = prepared(world);
    A.answer(promises([0, 1, 2]));
    expect(world.isAsked('view.accept')).to.equal(false);
    B.answer(promises([1]));
    const second = accepting(world);
    second.A.answer(accepts([0, 1, 2]));
    expect(world.epoch('X', 0)).to.equal(3);
    second.B.answer(accepts([1]));
    expect(world.epoch('X', 0)).to.equal(4);
  });

  it('succeeds with one peer that has a majority of the cells', () => {
    const world = proposing(viewOf(3, 'A A C'));
    world.take('A', 'view.prepare').answer(promises([0, 1]));
    world.take('A', 'view.accept').answer(accepts([0, 1]));
    expect(world.epoch('X', 0)).to.equal(4);
  });

  it('does not proceed with a majority of peers that have a minority of the cells', () => {
    const world = proposing(viewOf(3, 'A A A B C'), 5);
    world.take('B', 'view.prepare').answer(promises([3]));
    world.take('C', 'view.prepare').answer(promises([4]));
    expect(world.isAsked('view.accept')).to.equal(false);
  });

  it('ends a refused attempt, and retries with a higher ballot', () => {
    const world = proposing();
    const first = prepared(world);
    first.A.answer(refuses(ballotOf(7, 'E')));
    first.B.answer(promises([1]));
    first.C.answer(promises([2]));
    expect(world.isAsked('view.accept')).to.equal(false);
    const second = prepared(world);
    expect(second.ballot).to.deep.equal(ballotOf(8, 'X'));
  });

  it('pauses longer after a refusal that has taken longer', () => {
    const pauseAfter = (phaseMs: number): number => {
      const world = proposing();
      const { A } = prepared(world);
      world.run(phaseMs);
      A.answer(refuses(ballotOf(7, 'E')));
      let pauseMs = 0;
      for (; world.takeAll('A', 'view.prepare').length === 0 && pauseMs < 10_000; pauseMs += 50) {
        world.run(50);
      }
      return pauseMs;
    };
    expect(pauseAfter(0)).to.be.below(600);
    expect(pauseAfter(800), 'enough for two phases of the rival').to.be.within(1_200, 4_000);
  });

  it('ends an attempt exactly when the remaining owners cannot form a majority', () => {
    const hasBegunAnew = (answer: (asked: ReturnType<typeof prepared>) => void): boolean => {
      const world = proposing();
      const asked = prepared(world);
      answer(asked);
      world.run(1_000); // The pause after a failed attempt, and less than patience with one that goes on.
      return world.isAsked('view.prepare');
    };
    expect(
      hasBegunAnew(({ A, B }) => {
        A.answer(promises([])); // It is learning.
        B.answer(null);
      }),
    ).to.equal(true);
    expect(hasBegunAnew(({ A }) => A.answer(promises([])))).to.equal(false);
    expect(
      hasBegunAnew(({ A, C }) => {
        A.answer(promises([0]));
        C.answer(null);
      }),
    ).to.equal(false);
  });

  it('never reuses a ballot, even after a restart', () => {
    const world = proposing();
    const first = prepared(world);
    const second = prepared(world).ballot; // Nobody answered.
    expect(second.counter).to.be.above(first.ballot.counter);
    world.restart('X');
    world.run(10);
    world.take('C', 'replica.pull').answer(null);
    world.run(10);
    const third = prepared(world).ballot;
    expect(third.incarnation).to.equal(2);
    for (const earlier of [first.ballot, second]) expect(third).to.not.deep.equal(earlier);
  });

  it('does not count a promise for an earlier attempt', () => {
    const world = proposing();
    const first = prepared(world);
    first.B.answer(refuses(ballotOf(7, 'E')));
    const second = prepared(world);
    expect(second.ballot.counter).to.equal(8);
    second.A.answer(promises([0]));
    first.C.answer(promises([2])); // To the first ballot.
    expect(world.isAsked('view.accept')).to.equal(false);
  });

  it('ends its attempt on a newer view, and proposes again from that view', () => {
    const world = proposing();
    const { A, B, C } = prepared(world);
    const view = viewOf(4, 'A E C', [1, 4, 1]);
    A.answer({ ...promises([]), groups: [], newer: [{ slots: FIRST_SLOT, view }] });
    expect(world.epoch('X', 0)).to.equal(4);
    B.answer(promises([1]));
    C.answer(promises([2]));
    expect(world.isAsked('view.accept')).to.equal(false);
    world.run(10);
    world.take('C', 'replica.pull').answer(null);
    world.run(10);
    expect(world.take('E', 'view.prepare').payload.groups[0]?.view).to.deep.equal(view);
  });

  it('ignores a newer view of another degree', () => {
    const world = proposing();
    const newer = [{ slots: FIRST_SLOT, view: viewOf(9, 'A B C D') }];
    prepared(world).A.answer({ ...promises([]), groups: [], newer });
    expect(world.epoch('X', 0)).to.equal(3);
  });

  it('does not proceed on answers that do not match its request', () => {
    const world = proposing();
    const { A, B } = prepared(world);
    A.answer({ type: 'view.chosenOk' });
    B.answer({ ...promises([1]), groups: [{ slots: [[0, 3]], replicas: [1], accepted: null }] });
    expect(world.isAsked('view.accept')).to.equal(false);
  });

  it('makes a frozen owner complete the change when the proposer is silent', () => {
    const record = slotRecord(0, viewOf(3, 'X B C'), {
      cells: { 0: 'holding' },
      promised: ballotOf(5, 'D'),
      accepted: { ballot: ballotOf(5, 'D'), proposal: TO_D },
    });
    const world = new HandmadeReplicas().add('X', { slots: [record] });
    const { payload, answer } = world.waitFor('B', 'view.prepare');
    expect(payload.ballot.counter).to.be.above(5);
    answer(promises([1]));
    world.run(10);
    const accept = world.take('B', 'view.accept');
    expect(accept.payload.groups[0]?.proposal).to.deep.equal(TO_D);
    accept.answer(accepts([1]));
    expect(world.epoch('X', 0)).to.equal(4);
  });

  it('recovers a lost cell by a view change of its own', () => {
    const world = new HandmadeReplicas();
    world.add('X', { range: [0, 0], damaged: [{ table: 'cells', key: '0' }] });
    const view = viewOf(3, 'X B C');
    world.throwAt('X', {
      type: 'view.chosen',
      groups: [{ slots: FIRST_SLOT, view, before: view }],
    });
    world.run(10);
    expect(world.stored('X', 0)?.cells).to.deep.equal([{ replica: 0, state: 'lost' }]);
    // That no view came after this one is written down first, or the next crash would undo it all.
    for (const isNoted of [false, true]) {
      world.waitFor('B', 'view.prepare').answer(promises([1]));
      world.waitFor('C', 'view.prepare').answer(promises([2]));
      expect(world.isAsked('view.accept')).to.equal(isNoted);
    }
    world.take('B', 'view.accept').answer(accepts([1]));
    world.take('C', 'view.accept').answer(accepts([2]));
    expect(world.stored('X', 0)?.cells).to.deep.equal([{ replica: 0, state: 'learning' }]);
    expect(world.stored('X', 0)?.view).to.deep.equal(viewOf(4, 'X B C', [4, 1, 1]));
  });

  it('delays leaving until its partly accepted proposal can no longer be chosen', () => {
    const world = proposing();
    const first = prepared(world);
    first.A.answer(promises([0]));
    first.B.answer(promises([1]));
    const second = accepting(world);
    second.A.answer(accepts([0]));
    for (const { answer } of [first.C, second.B, second.C]) answer(null);
    world.handOver('X');
    world.run(100);
    const drained = () => world.events.filter(({ event }) => event.type === 'replica.drained');
    expect(drained(), 'A has accepted, and may be met').to.have.length(0);
    const again = prepared(world);
    again.B.answer(promises([1]));
    again.C.answer(promises([2]));
    const last = accepting(world);
    expect(last.proposal?.owners, 'as it is').to.deep.equal(VIEW.owners);
    last.B.answer(accepts([1]));
    last.C.answer(accepts([2]));
    world.run(100);
    expect(world.epoch('X', 0)).to.equal(4);
    expect(drained().map(({ event }) => event)).to.deep.equal([
      { type: 'replica.drained', isComplete: true },
    ]);
  });
});
