import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { ballotOf, HandmadeReplicas, slotRecord, viewOf } from '../handmade-replicas.ts';

type Parts = Parameters<typeof slotRecord>[2];

/** One slot of which A, the senior, and B own two cells each. */
function worldOf(ofJunior: Parts = {}, isOldRelease = false): HandmadeReplicas {
  const world = new HandmadeReplicas({ degree: 4, slotCount: 1 });
  world.isLost = (_, __, { type }) => isOldRelease && type === 'view.confirm';
  const view = viewOf(3, 'A A B B');
  const senior = slotRecord(0, view, { cells: { 0: 'holding', 1: 'holding' } });
  const junior = slotRecord(0, view, { cells: { 2: 'holding', 3: 'holding' }, ...ofJunior });
  world.add('A', { range: [0, 1], slots: [senior] }).add('B', { slots: [junior] });
  world.run(5_000);
  return world;
}

function afterJuniorVanished(world: HandmadeReplicas): string {
  world.crash('B');
  world.doubt('A', 'B' as PeerId);
  world.run(30_000);
  return world.cells('A', 0);
}

describe('SeniorsHalf', () => {
  it('takes the cells of a junior that vanished before it had their data', () => {
    const world = worldOf({ cells: { 2: 'learning', 3: 'learning' } });
    expect(afterJuniorVanished(world)).to.equal('aaaa');
  });

  it('has a new view with the same owners chosen if a promise prevents the confirmation', () => {
    const world = worldOf({ promised: ballotOf(7, 'B') });
    expect(world.keeper('B').slot(0)?.view).to.deep.equal(viewOf(4, 'A A B B'));
    expect(afterJuniorVanished(world)).to.equal('aaaa');
  });

  it('completes an attempt that its half has accepted, without a new ballot', () => {
    const config = { halfMs: 1_500, takeoverMs: 500 };
    const world = new HandmadeReplicas({ degree: 4, slotCount: 1, config });
    world.addOwners(viewOf(3, 'A B C D')).run(5_000);
    const ballots: number[] = [];
    world.isLost = (from, to, payload) => {
      const isPrepare = payload.type === 'view.prepare';
      if (isPrepare && from === 'A' && to === 'D') ballots.push(payload.ballot.counter);
      return to === 'B' || (to === 'C' && !isPrepare); // C vanishes after its promise.
    };
    for (const name of ['B', 'C']) {
      world.gone.add(name);
      world.doubt('A', name as PeerId);
    }
    world.place('A', [0, 1]);
    world.run(1_400);
    expect([world.epoch('A', 0), world.cells('D', 0)]).to.eql([3, '---f']);
    world.run(500);
    expect([world.keeper('A').slot(0)?.view.owners.join(' '), ballots.length]).to.eql([
      'A A C D',
      1,
    ]);
  });

  it('waits for an owner that never confirms, and lists it as awaited', () => {
    const world = worldOf({}, true);
    expect(afterJuniorVanished(world)).to.equal('aa--');
    expect(world.keeper('A').awaited().peers).to.deep.equal(['B']);
  });

  it('waits for an owner that has lost its promises', () => {
    expect(afterJuniorVanished(worldOf({ cells: { 2: 'lost', 3: 'lost' } }))).to.equal('aa--');
  });

  it('does not take the cells of an owner that answers without a direct link', () => {
    const world = worldOf();
    world.gone.add('B');
    world.doubt('A', 'B' as PeerId);
    world.run(30_000);
    expect(world.epoch('A', 0)).to.equal(3);
  });
});
