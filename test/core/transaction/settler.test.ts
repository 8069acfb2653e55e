import { expect } from 'chai';
import {
  FIRST_SLOT,
  HandmadeReplicas,
  slotRecord,
  viewOf,
} from '../replication/handmade-replicas.ts';
import { voteOf } from './handmade-plans.ts';
import {
  acknowledge,
  manager,
  over4,
  OWNERS,
  prepared,
  traces,
  VIEW,
  vote,
} from './handmade-manager.ts';

describe('Settler', () => {
  /** Committed, and everybody is being told. */
  function committed(): { world: HandmadeReplicas; floor: () => number } {
    const world = manager();
    world.commit('X', [over4]);
    vote(world, prepared(world), [4, 4, 4]);
    world.run(1);
    return { world, floor: () => world.transactions('X').manager.floor };
  }

  const isSettled = (world: HandmadeReplicas): boolean => traces(world).at(-1)?.isSettled ?? false;

  it('settles when all cells of one epoch have acknowledged, and then sends transaction.forget', () => {
    const { world, floor } = committed();
    expect(floor()).to.equal(1);
    acknowledge(world);
    expect(isSettled(world)).to.equal(true);
    expect(floor()).to.equal(2);
    world.run(600);
    for (const peer of OWNERS) {
      const { payload, answer } = world.take(peer, 'transaction.forget');
      expect(payload.of).to.deep.equal({ manager: 'X', incarnation: 1, floor: 2, settled: [] });
      answer({ type: 'transaction.forgetOk' });
    }
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
    expect(world.transactions('X').isIdle).to.equal(true);
  });

  it('repeats the decision only to owners that have not applied it', () => {
    const { world } = committed();
    world.take('A', 'transaction.decide').answer({
      type: 'transaction.decideOk',
      done: [{ item: 0, epoch: 3, replicas: [0] }],
    });
    for (const peer of ['B', 'C']) {
      world.take(peer, 'transaction.decide').answer({ type: 'transaction.decideOk', done: [] });
    }
    expect(isSettled(world)).to.equal(false);
    expect(world.waitFor('B', 'transaction.decide').payload.outcome.isCommitted).to.equal(true);
    expect(world.takeAll('A', 'transaction.decide')).to.deep.equal([]);
  });

  it('sends no further decisions to an owner that is gone, until it returns', () => {
    const { world } = committed();
    world.gone.add('C');
    world.take('C', 'transaction.decide').answer(null);
    world.commit('X', [{ ...over4, base: 5 }]);
    vote(world, prepared(world), [5, 5, 5]);
    world.run(1);
    expect(world.takeAll('A', 'transaction.decide')).to.have.length(2);
    expect(world.takeAll('C', 'transaction.decide')).to.deep.equal([]);
    world.gone.delete('C');
    for (const peer of ['A', 'B']) world.takeAll(peer, 'transaction.decide');
    world.waitFor('C', 'transaction.decide');
  });

  it('retries the other owners without waiting for one that is gone', () => {
    const { world } = committed();
    world.gone.add('C');
    for (const peer of ['A', 'B']) {
      world.take(peer, 'transaction.decide').answer({ type: 'transaction.decideOk', done: [] });
    }
    world.run(200);
    for (const peer of ['A', 'B']) world.take(peer, 'transaction.decide');
    expect(world.takeAll('C', 'transaction.decide'), 'the first one is open').to.have.length(1);
  });

  it('reports a transaction as settled although an older one is still open', () => {
    const { world, floor } = committed();
    for (const peer of OWNERS) world.take(peer, 'transaction.decide');
    world.commit('X', [{ ...over4, base: 5 }]);
    const later = prepared(world);
    vote(world, later, [5, 5, 5]);
    world.run(1);
    const resolve = { type: 'transaction.resolve', id: later.id, plan: later.plan } as const;
    expect(world.ask('X', resolve, 'transaction.resolveOk').outcome?.isCommitted).to.equal(true);
    acknowledge(world);
    expect(floor(), 'the older one is open').to.equal(1);
    world.ask('X', resolve, 'transaction.settled');
  });

  it('looks for newer views only of slots with missing acknowledgements', () => {
    const world = new HandmadeReplicas();
    world.add('X', { range: [0, 0], slots: [0, 1].map(slot => slotRecord(slot, VIEW)) });
    world.commit('X', [over4, { ...over4, key: world.keyIn(1) }]);
    const { id } = prepared(world);
    OWNERS.forEach((peer, replica) => {
      const votes = [0, 1].map(item => voteOf([replica], 4, item));
      world.throwAt('X', { type: 'transaction.vote', id, votes }, peer);
    });
    const asked: (number | null)[] = [];
    // The second slot has another owner than C by now, which nobody here knows.
    for (let i = 0; i < 40; i++) {
      OWNERS.forEach((peer, replica) => {
        const items = peer === 'C' ? [0] : [0, 1];
        const done = items.map(item => ({ item, epoch: 3, replicas: [replica] }));
        for (const { answer } of world.takeAll(peer, 'transaction.decide')) {
          answer({ type: 'transaction.decideOk', done });
        }
      });
      world.run(50);
      asked.push(...world.takeAll(null, 'view.ask').map(({ key }) => key));
    }
    const { placement } = world;
    const ofSecond = [0, 1, 2].map(replica => placement.anchor(placement.cell(1, replica)));
    expect(asked).to.not.deep.equal([]);
    for (const key of asked) expect(ofSecond).to.include(key);
  });

  it('does not settle with acknowledgements from different epochs', () => {
    const { world } = committed();
    acknowledge(world, [3, 3, 4]);
    expect(isSettled(world)).to.equal(false);
  });

  it('ignores an acknowledgement for cells that its sender does not own', () => {
    const { world } = committed();
    const done = [{ item: 0, epoch: 3, replicas: [0, 1, 2] }];
    world.take('A', 'transaction.decide').answer({ type: 'transaction.decideOk', done });
    expect(isSettled(world)).to.equal(false);
  });

  it('sends the decision to the owners of a newer view, and waits for all of them', () => {
    const { world } = committed();
    for (const peer of OWNERS) world.take(peer, 'transaction.decide').answer(null);
    const view = viewOf(4, 'A B D', [1, 1, 4]);
    const groups = [{ slots: FIRST_SLOT, view, before: VIEW }];
    world.throwAt('X', { type: 'view.chosen', groups }, 'A');
    for (const [replica, peer] of ['A', 'B', 'D'].entries()) {
      expect(isSettled(world)).to.equal(false);
      const done = [{ item: 0, epoch: 4, replicas: [replica] }];
      world.waitFor(peer, 'transaction.decide').answer({ type: 'transaction.decideOk', done });
    }
    expect(isSettled(world)).to.equal(true);
  });

  it('settles when one owner reports the transaction as settled', () => {
    const { world, floor } = committed();
    world.take('B', 'transaction.decide').answer({ type: 'transaction.settled' });
    expect(isSettled(world)).to.equal(true);
    expect(floor()).to.equal(2);
  });
});
