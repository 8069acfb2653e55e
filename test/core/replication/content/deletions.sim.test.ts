import { expect } from 'chai';
import { get, growSpread, put, settle } from '../../scenario/helpers.ts';
import { HandmadeReplicas, itemOf, slotRecord, viewOf } from '../handmade-replicas.ts';
import { long } from '../../../support/scale.ts';

/**
 * Where deletions are forgotten a key that is not there is one that was deleted: that is true only for
 * who has all the rest. Goal: no live key is ever taken for a deleted one.
 */
describe('live keys in a slot with collected deletions', function () {
  this.timeout(60_000);

  for (const degree of [3, 4, 5]) {
    const test = degree === 3 ? it : long(it);

    test(`survive while tabs join and leave, with ${degree} replicas`, () => {
      const replicas = { deletedMs: 2_000, repairMs: 1_000 };
      const sim = growSpread(degree, { seed: degree, degree, slotCount: 8, config: { replicas } });
      const [first] = sim.members;
      const keys = Array.from({ length: 40 }, (_, i) => `key-${i}`);
      for (const key of keys) put(sim, first!, key, 'here');
      for (let i = 0; i < 24; i++) {
        put(sim, first!, `gone-${i}`, 'soon');
        put(sim, first!, `gone-${i}`, null);
      }
      sim.run(15_000);
      const collected = [...sim.livePeers].map(({ peer }) =>
        [...(peer?.keeper?.slots() ?? [])].some(slot => slot.collected > 0),
      );
      expect(collected, 'deletions were forgotten').not.to.include(false);
      for (let round = 0; round < 5; round++) {
        const tab = sim.addPeer();
        sim.run(4_000);
        settle(sim);
        sim.leave(tab);
        sim.run(6_000);
        settle(sim);
      }
      for (const key of keys) expect(get(sim, sim.members[0]!, key), key).to.equal('here');
      for (let i = 0; i < 24; i++) {
        expect(get(sim, sim.members[0]!, `gone-${i}`), `gone-${i}`).to.equal(null);
      }
    });
  }

  const VIEW = viewOf(7, 'A B C');
  const FLOOR = { collected: 5, raised: 5 };
  const empty = new HandmadeReplicas();
  const [K0, K1] = [0, 1].map(i => empty.keyIn(0, i)) as [string, string];

  it('reach a new owner although one fetch is lost', () => {
    const world = new HandmadeReplicas();
    const view = viewOf(7, 'D B C', [7, 1, 1]);
    let lostCount = 0;
    world.isLost = (from, _, payload) =>
      from === 'D' && payload.type === 'replica.fetch' && lostCount++ === 0;
    for (const [name, replica] of [
      ['B', 1],
      ['C', 2],
    ] as const) {
      const slots = [slotRecord(0, view, { cells: { [replica]: 'holding' }, ...FLOOR })];
      world.add(name, { slots, items: [itemOf(K0, 9), itemOf(K1, 3)] });
    }
    const before = viewOf(6, 'A B C');
    const slots = [slotRecord(0, view, { before, cells: { 0: 'learning' } })];
    world.add('D', { slots, items: [itemOf(K0, 1)] });
    world.run(10_000);
    expect(lostCount).to.be.above(1);
    expect(world.keeper('D').items.version(K1)?.counter).to.equal(3);
  });

  it('reach a new owner although the former owner drops them during the copy', () => {
    const world = new HandmadeReplicas();
    const keys = Array.from({ length: 6 }, (_, i) => world.keyIn(0, i));
    const items = keys.map((key, i) => itemOf(key, i === 0 ? 9 : 3));
    const [v6, v7, v8] = [
      viewOf(6, 'A B C'),
      viewOf(7, 'D B C', [7, 1, 1]),
      viewOf(8, 'D B C', [7, 1, 1]),
    ];
    const retained = { epoch: 6, replicas: [0] };
    world.add('A', { slots: [slotRecord(0, v7, { before: v6, retained, ...FLOOR })], items });
    for (const [name, replica] of [
      ['B', 1],
      ['C', 2],
    ] as const) {
      const cells = { [replica]: 'holding' } as const;
      world.add(name, { slots: [slotRecord(0, v8, { before: v7, cells, ...FLOOR })], items });
    }
    let hasLetGo = false;
    world.isLost = (from, to, payload) => {
      if (from !== 'D' || to !== 'A' || payload.type !== 'replica.fetch' || hasLetGo) return false;
      hasLetGo = true;
      world.tellChosen('A', v8, v7);
      world.repair('A');
      return false;
    };
    const slots = [slotRecord(0, v7, { before: v6, cells: { 0: 'learning' } })];
    world.add('D', { slots, items: [itemOf(keys[0]!, 1)] });
    world.run(10_000);
    expect(hasLetGo).to.equal(true);
    expect(world.cells('D', 0)).to.equal('a--');
    for (const key of keys) expect(world.keeper('D').items.get(key), key).not.to.equal(null);
  });

  it('are copied again by a cell whose record of them is damaged', () => {
    const world = new HandmadeReplicas();
    ['A', 'B', 'C'].forEach((name, replica) => {
      const slots = [slotRecord(0, VIEW, { cells: { [replica]: 'holding' }, ...FLOOR })];
      world.add(name, { slots, items: [itemOf(K0, 9), itemOf(K1, 3)] });
    });
    world.restart('A', [{ table: 'items', key: K1 }]);
    world.run(10_000);
    expect(world.keeper('A').items.version(K1)?.counter).to.equal(3);
    expect(world.keeper('A').slot(0)).to.deep.include({ collected: 5 });
  });
});
