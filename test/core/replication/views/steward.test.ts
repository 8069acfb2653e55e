import { expect } from 'chai';
import type { ViewAskOk } from '../../../../src/core/replication/replica-message.ts';
import type { View } from '../../../../src/core/replication/views/view.ts';
import { FIRST_SLOT, HandmadeReplicas, itemOf, slotRecord, viewOf } from '../handmade-replicas.ts';

function knows(view: View, slots: [number, number][] = FIRST_SLOT): ViewAskOk {
  return { type: 'view.askOk', groups: [{ slots, view, holding: [] }] };
}

describe('Steward', () => {
  it('asks the former holder of its range and the other replica positions for unknown views', () => {
    const world = new HandmadeReplicas().add('X', { range: [0, 1] });
    world.run(300);
    world.takeAll(null, 'view.ask');
    world.place('X', [0, 1]);
    const hinted = world.waitFor('pred', 'view.ask');
    expect(hinted.payload.slots).to.deep.equal([[0, 1]]);
    const anchors = world.takeAll(null, 'view.ask');
    expect(anchors).to.have.length(2);
    for (const { payload } of anchors) expect(payload.slots).to.deep.equal([[0, 1]]);
    anchors[0]?.answer(knows(viewOf(2, 'A B C'), [[0, 1]]));
    expect(world.epoch('X', 1)).to.equal(2);
  });

  it('ignores views of another degree, and of slots that do not exist', () => {
    const world = new HandmadeReplicas().add('X', { range: [0, 0] });
    world.run(10);
    const [first, second] = world.takeAll(null, 'view.ask');
    first?.answer(knows(viewOf(9, 'A B C D')));
    second?.answer(knows(viewOf(9, 'A B C'), [[4, 5]]));
    expect([...world.keeper('X').slots()]).to.deep.equal([]);
  });

  it('copies the data from the current owner before it proposes the new view', () => {
    const view = viewOf(3, 'A B C');
    const world = new HandmadeReplicas().add('X', { range: [8, 8], slots: [slotRecord(0, view)] });
    world.run(10);
    const pull = world.take('C', 'replica.pull');
    expect(world.isAsked('view.prepare')).to.equal(false);
    pull.answer({
      type: 'replica.pullOk',
      newer: [],
      holders: [{ slots: FIRST_SLOT, epoch: 3, replicas: [2] }],
      same: [],
      different: [
        {
          slot: 0,
          collected: 0,
          raised: 0,
          items: [itemOf(world.keyIn(0), 1)],
          versions: [],
          next: null,
        },
      ],
      pending: [],
    });
    world.run(10);
    expect(world.take('C', 'view.prepare').payload.groups[0]?.view).to.deep.equal(view);
    expect(world.cells('X', 0), 'what was copied ahead makes nobody an owner').to.equal('---');
  });

  it('proposes one view for all cells of a slot that lie in its range', () => {
    const view = viewOf(3, 'A A A');
    const slots = [slotRecord(0, view), slotRecord(1, view)];
    const world = new HandmadeReplicas().add('X', { range: [4, 8], slots });
    world.run(10);
    world.take('A', 'replica.pull').answer(null);
    world.run(10);
    const { payload, answer } = world.take('A', 'view.prepare');
    expect(payload.groups).to.deep.equal([{ slots: [[0, 1]], view }]);
    answer({
      type: 'view.prepareOk',
      groups: [{ slots: [[0, 1]], replicas: [0, 1, 2], accepted: null }],
      refused: [],
      newer: [],
    });
    const proposals = world.take('A', 'view.accept').payload.groups;
    expect(proposals.map(({ slots, proposal }) => [slots, proposal.owners])).to.deep.equal([
      [[[0, 0]], ['A', 'X', 'X']],
      [[[1, 1]], ['A', 'X', 'A']],
    ]);
  });

  it('waits for takeoverMs before it takes the cell of an absent owner', () => {
    const view = viewOf(3, 'A B C');
    const world = new HandmadeReplicas({ config: { takeoverMs: 1_500 } });
    world.add('C', { slots: [slotRecord(0, view, { cells: { 2: 'holding' } })] });
    world.crash('C');
    world.add('X', { range: [8, 8], slots: [slotRecord(0, view)] });
    world.run(1_000);
    // Perhaps its view is an old one: that is asked for meanwhile.
    expect(new Set(world.questions.map(({ payload }) => payload.type))).to.deep.equal(
      new Set(['view.ask']),
    );
    world.run(1_000);
    expect(world.takeAll('A', 'view.prepare')).to.have.length(1);
  });

  it('looks for a newer view of its own slot only if another owner is absent', () => {
    const view = viewOf(3, 'X B C');
    const world = new HandmadeReplicas().add('B').add('C');
    world.add('X', { range: [0, 0], slots: [slotRecord(0, view, { cells: { 0: 'holding' } })] });
    world.repair('X');
    world.run(100);
    expect(world.takeAll(null, 'view.ask')).to.deep.equal([]);
    world.crash('B');
    world.run(100);
    world.repair('X');
    world.run(100);
    const [asked] = world.takeAll(null, 'view.ask');
    asked?.answer(knows(viewOf(7, 'D E G')));
    world.run(100);
    expect(world.epoch('X', 0)).to.equal(7);
    expect(world.cells('X', 0)).to.equal('---');
  });

  it('does nothing about cells that are its own already, or out of its range', () => {
    const slots = [
      slotRecord(0, viewOf(3, 'A B X'), { cells: { 2: 'holding' } }),
      slotRecord(1, viewOf(3, 'A B C')),
    ];
    const world = new HandmadeReplicas().add('X', { range: [8, 8], slots });
    world.run(5_000);
    expect(world.questions).to.deep.equal([]);
    expect(world.events.some(({ event }) => event.type === 'replica.waiting')).to.equal(false);
  });

  it('reports waiting cells while no majority is reachable, and zero afterwards', () => {
    const world = new HandmadeReplicas().add('X', {
      range: [8, 8],
      slots: [slotRecord(0, viewOf(3, 'A B C'))],
    });
    world.run(8_000);
    const waiting = () =>
      world.events.flatMap(({ event }) =>
        event.type === 'replica.waiting' ? [event.cellCount] : [],
      );
    expect(waiting()).to.deep.equal([1]);
    const view = viewOf(4, 'X B X', [4, 1, 4]);
    const groups = [{ slots: FIRST_SLOT, view, before: viewOf(3, 'A B C') }];
    world.throwAt('X', { type: 'view.chosen', groups });
    for (let i = 0; i < 10; i++) {
      world.run(300);
      for (const { payload, answer, to } of [...world.questions]) {
        if (payload.type !== 'replica.pull') continue;
        const replicas = to === 'B' ? [1] : to === 'A' ? [0] : [2];
        const epoch = to === 'B' ? 4 : 3;
        answer({
          type: 'replica.pullOk',
          newer: [],
          holders: [{ slots: FIRST_SLOT, epoch, replicas }],
          same: FIRST_SLOT,
          different: [],
          pending: [],
        });
      }
    }
    expect(world.cells('X', 0)).to.equal('a-a');
    expect(waiting()).to.deep.equal([1, 0]);
  });

  it('announces its view on the ring when it leaves and no peer takes its cells', () => {
    const world = new HandmadeReplicas({ degree: 3 });
    const view = viewOf(9, 'X X C', [8, 9, 9]);
    world.add('X', {
      range: [0, 0],
      slots: [slotRecord(0, view, { cells: { 0: 'holding', 1: 'holding' } })],
    });
    world.handOver('X');
    expect(world.waitFor(null, 'view.chosen').payload.groups).to.deep.equal([
      { slots: FIRST_SLOT, view, before: null },
    ]);
  });

  it('announces its view to the peer whose range has a cell that it still owns', () => {
    const world = new HandmadeReplicas({ degree: 3 });
    const view = viewOf(9, 'X X C', [8, 9, 9]);
    const cells = { 0: 'holding', 1: 'holding' } as const;
    world.add('X', { range: [0, 0], slots: [slotRecord(0, view, { cells })] });
    world.run(10);
    world.repair('X');
    expect(world.take(null, 'view.chosen').payload.groups).to.deep.equal([
      { slots: FIRST_SLOT, view, before: null },
    ]);
  });
});
