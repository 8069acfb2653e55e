import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { ViewAccept, ViewPrepare } from '../../../../src/core/replication/replica-message.ts';
import type { Ballot, Proposal, View } from '../../../../src/core/replication/views/view.ts';
import {
  ballotOf,
  firstOwner,
  HandmadeReplicas,
  slotRecord,
  viewOf,
} from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'X B C');
const TO_D: Proposal = { owners: ['X', 'B', 'D'] as PeerId[], since: [1, 1, 4] };
const TO_E: Proposal = { owners: ['X', 'B', 'E'] as PeerId[], since: [1, 1, 4] };

function prepare(
  ballot: Ballot,
  view: View = VIEW,
  slots: [number, number][] = [[0, 0]],
): ViewPrepare {
  return { type: 'view.prepare', ballot, groups: [{ slots, view }] };
}

function accept(ballot: Ballot, proposal: Proposal, view: View = VIEW): ViewAccept {
  return { type: 'view.accept', ballot, groups: [{ slots: [[0, 0]], view, proposal }] };
}

describe('ViewServer', () => {
  it('refuses a lower ballot with its current promise, and repeats a promise', () => {
    const world = firstOwner(VIEW);
    const said = world.ask('X', prepare(ballotOf(5, 'B')));
    expect(said.groups).to.deep.equal([{ slots: [[0, 0]], replicas: [0], accepted: null }]);
    const lower = world.ask('X', prepare(ballotOf(4, 'C')));
    expect(lower.groups).to.deep.equal([]);
    expect(lower.refused).to.deep.equal([{ slots: [[0, 0]], promised: ballotOf(5, 'B') }]);
    const again = world.ask('X', prepare(ballotOf(5, 'B')));
    expect(again.groups).to.have.length(1); // A repeated question has the same answer.
  });

  it('orders ballots of the same counter by peer, and of the same peer by its run', () => {
    const world = firstOwner(VIEW);
    world.ask('X', prepare(ballotOf(5, 'B', 2)));
    const former = world.ask('X', accept(ballotOf(5, 'B', 1), TO_D));
    expect(former.refused, 'a former run of the same peer').to.have.length(1);
    expect(world.ask('X', prepare(ballotOf(5, 'A'))).refused).to.have.length(1);
    expect(world.ask('X', prepare(ballotOf(5, 'C'))).groups).to.have.length(1);
  });

  it('refuses to accept a ballot below its promise', () => {
    const world = firstOwner(VIEW);
    world.ask('X', prepare(ballotOf(5, 'B')));
    const said = world.ask('X', accept(ballotOf(4, 'C'), TO_E));
    expect(said.groups).to.deep.equal([]);
    expect(said.refused).to.deep.equal([{ slots: [[0, 0]], promised: ballotOf(5, 'B') }]);
    expect(world.cells('X', 0)).to.equal('a--');
  });

  it('freezes when it accepts, and reports the accepted proposal to the next proposer', () => {
    const world = firstOwner(VIEW);
    world.ask('X', prepare(ballotOf(5, 'B')));
    const said = world.ask('X', accept(ballotOf(5, 'B'), TO_D));
    expect(said.groups).to.deep.equal([{ slots: [[0, 0]], replicas: [0] }]);
    expect(world.cells('X', 0)).to.equal('f--');
    const next = world.ask('X', prepare(ballotOf(6, 'C')));
    expect(next.groups[0]?.accepted).to.deep.equal({ ballot: ballotOf(5, 'B'), proposal: TO_D });
    const lower = world.ask('X', accept(ballotOf(5, 'B'), TO_D));
    expect(lower.groups, 'the promise to the next one counts').to.deep.equal([]);
  });

  it('treats an acceptance as a promise for its ballot', () => {
    const world = firstOwner(VIEW);
    world.ask('X', accept(ballotOf(7, 'B'), TO_D));
    const said = world.ask('X', prepare(ballotOf(6, 'C')));
    expect(said.refused).to.deep.equal([{ slots: [[0, 0]], promised: ballotOf(7, 'B') }]);
  });

  it('gives the turn to one proposer at a time, until it has expired', () => {
    const world = firstOwner(VIEW);
    const inTurn = (ballot: Ballot): boolean =>
      world.ask('X', { ...prepare(ballot), turnMs: 1_000 }, 'view.prepareOk').groups.length > 0;
    expect(inTurn(ballotOf(5, 'B'))).to.equal(true);
    expect(inTurn(ballotOf(6, 'C')), 'a higher ballot').to.equal(false);
    expect(inTurn(ballotOf(7, 'B')), 'another attempt of the first').to.equal(true);
    world.run(1_000);
    expect(inTurn(ballotOf(8, 'C'))).to.equal(true);
  });

  it('lets only an urgent proposer preempt a change that has frozen the slot', () => {
    const world = firstOwner(VIEW);
    world.ask('X', accept(ballotOf(5, 'B'), TO_D));
    const patient = { ...prepare(ballotOf(6, 'C')), turnMs: 1_000 };
    expect(world.ask('X', patient, 'view.prepareOk').groups).to.deep.equal([]);
    expect(world.stored('X', 0)?.promised).to.deep.equal(ballotOf(5, 'B'));
    expect(world.ask('X', prepare(ballotOf(6, 'C'))).groups).to.have.length(1);
  });

  it('keeps its promise over a restart', () => {
    const world = firstOwner(VIEW);
    world.ask('X', prepare(ballotOf(5, 'B')));
    world.restart('X');
    const said = world.ask('X', accept(ballotOf(4, 'C'), TO_E));
    expect(said.refused).to.deep.equal([{ slots: [[0, 0]], promised: ballotOf(5, 'B') }]);
    expect(said.groups).to.deep.equal([]);
  });

  it('keeps its accepted proposal over a restart, and stays frozen', () => {
    const world = firstOwner(VIEW);
    world.ask('X', accept(ballotOf(5, 'B'), TO_D));
    world.restart('X');
    expect(world.cells('X', 0)).to.equal('f--');
    const said = world.ask('X', prepare(ballotOf(6, 'C')));
    expect(said.groups[0]?.accepted).to.deep.equal({ ballot: ballotOf(5, 'B'), proposal: TO_D });
  });

  it('stores promises and acceptances with strict durability', () => {
    const world = firstOwner(VIEW);
    world.ask('X', prepare(ballotOf(5, 'B')));
    expect(world.stored('X', 0)?.promised).to.deep.equal(ballotOf(5, 'B'));
    world.ask('X', accept(ballotOf(5, 'B'), TO_D));
    expect(world.stored('X', 0)?.accepted?.proposal).to.deep.equal(TO_D);
    expect(world.kept.every(({ durability }) => durability === 'strict')).to.equal(true);
  });

  for (const state of ['learning', 'lost'] as const) {
    it(`has no vote with a cell that is ${state}`, () => {
      const slots = [slotRecord(0, VIEW, { cells: { 0: state } })];
      const world = new HandmadeReplicas().add('X', { slots });
      const promised = world.ask('X', prepare(ballotOf(5, 'B')));
      expect(promised).to.deep.include({ groups: [], refused: [], newer: [] });
      const accepted = world.ask('X', accept(ballotOf(5, 'B'), TO_D));
      expect(accepted).to.deep.include({ groups: [], refused: [], newer: [] });
      expect(world.stored('X', 0)?.promised).to.equal(null);
      expect(world.stored('X', 0)?.accepted).to.equal(null);
    });
  }

  it('votes only for the cells that hold their data', () => {
    const slots = [
      slotRecord(0, viewOf(3, 'X X B', [1, 3, 1]), { cells: { 0: 'holding', 1: 'learning' } }),
    ];
    const world = new HandmadeReplicas().add('X', { slots });
    const view = viewOf(3, 'X X B', [1, 3, 1]);
    const said = world.ask('X', prepare(ballotOf(5, 'B'), view));
    expect(said.groups).to.deep.equal([{ slots: [[0, 0]], replicas: [0], accepted: null }]);
  });

  it('does not vote in an older epoch, and returns the current view', () => {
    const world = firstOwner(VIEW);
    const old = viewOf(2, 'X B C');
    const promised = world.ask('X', prepare(ballotOf(9, 'B'), old));
    expect(promised.groups).to.deep.equal([]);
    expect(promised.newer).to.deep.equal([{ slots: [[0, 0]], view: VIEW }]);
    const accepted = world.ask('X', accept(ballotOf(9, 'B'), TO_D, old));
    expect(accepted.groups).to.deep.equal([]);
    expect(accepted.newer).to.deep.equal([{ slots: [[0, 0]], view: VIEW }]);
    expect(world.cells('X', 0)).to.equal('a--');
    expect(world.keeper('X').slot(0)?.promised).to.equal(null);
  });

  it('adopts the newer view of a request, and votes in it', () => {
    const world = firstOwner(VIEW);
    const next = viewOf(4, 'X B D', [1, 1, 4]);
    const said = world.ask('X', prepare(ballotOf(1, 'D'), next));
    expect(said.groups).to.deep.equal([{ slots: [[0, 0]], replicas: [0], accepted: null }]);
    expect(world.epoch('X', 0)).to.equal(4);
  });

  it('does not vote in another lineage, and ignores an older chosen view', () => {
    const world = firstOwner(VIEW);
    const elsewhere = { ...VIEW, lineage: { foundedAtMs: 7, id: 'Z' as PeerId } };
    const said = world.ask('X', prepare(ballotOf(5, 'B'), elsewhere));
    expect(said.groups).to.deep.equal([]);
    world.tellChosen('X', viewOf(2, 'A B C'), VIEW);
    expect(world.epoch('X', 0)).to.equal(3);
  });

  it('stores a chosen view, and answers view.ask with it and its held cells', () => {
    const world = firstOwner(VIEW);
    const view = viewOf(4, 'X B D', [1, 1, 4]);
    world.tellChosen('X', view, VIEW);
    const said = world.ask('X', { type: 'view.ask', slots: [[0, 3]] });
    expect(said.groups).to.deep.equal([{ slots: [[0, 0]], view, holding: [0] }]);
    world.restart('X');
    expect(world.epoch('X', 0)).to.equal(4);
  });

  it('answers for each slot separately in a request for many slots', () => {
    const slots = [0, 1, 2].map(slot =>
      slotRecord(slot, VIEW, {
        cells: { 0: 'holding' },
        ...(slot === 1 && { promised: ballotOf(8, 'C') }),
      }),
    );
    const world = new HandmadeReplicas().add('X', { slots });
    const said = world.ask('X', prepare(ballotOf(5, 'B'), VIEW, [[0, 2]]));
    expect(said.groups.flatMap(group => group.slots)).to.deep.equal([
      [0, 0],
      [2, 2],
    ]);
    expect(said.refused).to.deep.equal([{ slots: [[1, 1]], promised: ballotOf(8, 'C') }]);
  });

  it('ignores and counts unknown slots, and views or proposals of another degree', () => {
    const world = firstOwner(VIEW);
    const far = world.ask('X', prepare(ballotOf(5, 'B'), VIEW, [[4, 9]]));
    expect(far).to.deep.include({ groups: [], refused: [], newer: [] });
    const wide = viewOf(9, 'X B C D');
    expect(world.ask('X', prepare(ballotOf(5, 'B'), wide)).groups).to.have.length(0);
    expect(world.epoch('X', 0), 'a view of another degree').to.equal(3);
    expect(world.count('view.strangeSlot')).to.equal(7);
    const odd = { owners: ['X', 'B'] as PeerId[], since: [1, 1] };
    world.ask('X', accept(ballotOf(5, 'B'), odd));
    expect(world.count('view.strangeProposal')).to.equal(1);
    expect(world.cells('X', 0)).to.equal('a--');
  });
});
