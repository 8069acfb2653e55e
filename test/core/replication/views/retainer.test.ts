import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { ViewAskOk } from '../../../../src/core/replication/replica-message.ts';
import type { View } from '../../../../src/core/replication/views/view.ts';
import { HandmadeReplicas, itemOf, slotRecord, viewOf } from '../handmade-replicas.ts';

/** X had replica 2 until D took it over. */
const VIEW = viewOf(4, 'A B D', [1, 1, 4]);
const KEY = new HandmadeReplicas().keyIn(0);

function keeping(parts: Parameters<typeof slotRecord>[2] = {}): HandmadeReplicas {
  const record = slotRecord(0, VIEW, {
    before: viewOf(3, 'A B X'),
    retained: { epoch: 3, replicas: [2] },
    ...parts,
  });
  const world = new HandmadeReplicas().add('X', { slots: [record], items: [itemOf(KEY, 3)] });
  world.run(10);
  return world;
}

function says(holding: number[], view: View = VIEW): ViewAskOk {
  return { type: 'view.askOk', groups: [{ slots: [[0, 0]], view, holding }] };
}

function hasIt(world: HandmadeReplicas): boolean {
  const isHere = world.keeper('X').items.get(KEY) !== null;
  expect(world.storedItem('X', KEY) !== undefined, 'in the store').to.equal(isHere);
  return isHere;
}

describe('Retainer', () => {
  it('drops retained data only when every replica of the new view is held', () => {
    const world = keeping();
    world.take('A', 'view.ask').answer(says([0]));
    world.take('B', 'view.ask').answer(says([1]));
    world.take('D', 'view.ask').answer(says([]));
    expect(hasIt(world), 'while the new owner learns').to.equal(true);
    world.run(600);
    world.take('D', 'view.ask').answer(says([2]));
    expect(hasIt(world)).to.equal(false);
    expect(world.stored('X', 0)?.retained).to.equal(null);
  });

  it('counts an answer only for the cells that its sender owns', () => {
    const world = keeping();
    world.take('A', 'view.ask').answer(says([0, 1, 2]));
    world.take('B', 'view.ask').answer(says([1, 2]));
    expect(hasIt(world)).to.equal(true);
  });

  it('does not count answers of another epoch or lineage', () => {
    const world = keeping();
    world.take('A', 'view.ask').answer(says([0], viewOf(3, 'A B X')));
    world.take('B', 'view.ask').answer(says([1]));
    const elsewhere = { ...VIEW, lineage: { foundedAtMs: 9, id: 'Z' as PeerId } };
    world.take('D', 'view.ask').answer(says([2], elsewhere));
    world.run(600);
    world.take('A', 'view.ask').answer(says([0]));
    expect(hasIt(world)).to.equal(true);
  });

  it('keeps retained data while no owner answers', () => {
    const world = keeping();
    world.run(60_000);
    expect(hasIt(world)).to.equal(true);
    expect(world.stored('X', 0)?.retained).to.deep.equal({ epoch: 3, replicas: [2] });
  });

  it('asks the owners at once when it receives view.active', () => {
    const world = keeping();
    world.run(30_000);
    for (const peer of ['A', 'B', 'D']) world.takeAll(peer, 'view.ask');
    world.ask('X', { type: 'view.active', slots: [[0, 0]] }, 'view.chosenOk');
    world.run(1);
    for (const [replica, peer] of ['A', 'B', 'D'].entries()) {
      world.take(peer, 'view.ask').answer(says([replica]));
    }
    expect(hasIt(world)).to.equal(false);
  });

  it('keeps the items where it owns another cell of the slot', () => {
    const view = viewOf(4, 'A X D', [1, 1, 4]);
    const record = slotRecord(0, view, {
      cells: { 1: 'holding' },
      retained: { epoch: 3, replicas: [2] },
    });
    const world = new HandmadeReplicas().add('X', { slots: [record], items: [itemOf(KEY, 3)] });
    world.run(10);
    world.take('A', 'view.ask').answer(says([0], view));
    world.take('D', 'view.ask').answer(says([2], view));
    expect(world.stored('X', 0)?.retained).to.equal(null);
    expect(hasIt(world)).to.equal(true);
  });

  it('keeps retained data over a restart, and asks again', () => {
    const world = keeping();
    world.restart('X');
    world.run(10);
    expect(hasIt(world)).to.equal(true);
    expect(world.takeAll('D', 'view.ask')).to.have.length(1);
  });

  it('reports a leaving peer as drained: complete if its data was taken over, incomplete after a timeout', () => {
    const world = keeping();
    world.handOver('X');
    world.run(1_000);
    const drained = () =>
      world.events.flatMap(({ event }) => (event.type === 'replica.drained' ? [event] : []));
    expect(drained()).to.deep.equal([]);
    world.run(11_000);
    expect(drained()).to.deep.equal([{ type: 'replica.drained', isComplete: false }]);
    const other = keeping();
    for (const [replica, peer] of ['A', 'B', 'D'].entries()) {
      other.take(peer, 'view.ask').answer(says([replica]));
    }
    other.handOver('X');
    other.run(1_000);
    expect(other.events.at(-1)?.event).to.deep.equal({ type: 'replica.drained', isComplete: true });
  });
});
