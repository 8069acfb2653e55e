import { expect } from 'chai';
import {
  FIRST_SLOT,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  viewOf,
  type Name,
} from '../handmade-replicas.ts';

const SLOTS = [0, 1, 2, 3];

/** Owners of one replica of every slot each, with the same items. */
function group(owners: readonly Name[], items: ReturnType<typeof itemOf>[]): HandmadeReplicas {
  const world = new HandmadeReplicas({ degree: owners.length, slotCount: SLOTS.length });
  const view = viewOf(1, owners.join(' '));
  owners.forEach((name, replica) => {
    const slots = SLOTS.map(slot => slotRecord(slot, view, { cells: { [replica]: 'holding' } }));
    world.add(name, { range: [4 * replica, 4 * replica + 3], items, slots });
  });
  return world;
}

function until(world: HandmadeReplicas, isSo: () => boolean): void {
  for (let i = 0; i < 10_000 && !isSo(); i++) world.run(1);
  expect(isSo()).to.equal(true);
}

function valueAt(world: HandmadeReplicas, name: Name, key: string): string | null {
  const call = world.get(name, key);
  world.run(3_000);
  if (call.result?.type !== 'value') throw new Error(`no value: ${call.result?.type}`);
  return call.result.value && new TextDecoder().decode(call.result.value);
}

const keyOf = (slot: number, index = 0): string =>
  new HandmadeReplicas({ degree: 4, slotCount: SLOTS.length }).keyIn(slot, index);

/** What was true when it was said, and is not any more when it arrives. */
describe('replicas whose messages are outdated on arrival', () => {
  it('keep a new key, and no deleted one, when deletions are collected during a copy', () => {
    const config = { portionItemsMax: 8 };
    const world = new HandmadeReplicas({ degree: 4, slotCount: SLOTS.length, config });
    const view = viewOf(1, 'X X X X');
    const keys = Array.from({ length: 200 }, (_, i) => world.keyIn(0, i)).sort();
    // The first two that are copied; and one that was deleted more than a minute ago.
    const [fresh, doomed, old] = [keys[0]!, keys[1]!, keys.at(-1)!];
    const items = keys.filter(key => key !== fresh && key !== old).map(key => itemOf(key, 1));
    items.push(itemOf(old, 50, 'w', true));
    const cells = { 0: 'holding', 1: 'holding', 2: 'holding', 3: 'holding' } as const;
    world.add('X', {
      range: [4, 15],
      items,
      slots: SLOTS.map(s => slotRecord(s, view, { cells })),
    });
    world.add('L', { range: [0, 3] });
    const groups = [{ slots: [[0, 3]] as [number, number][], view, before: null }];
    world.ask('L', { type: 'view.chosen', groups });
    until(world, () => world.keeper('L').items.size >= 16);
    const writes = [world.put('X', fresh, 'new'), world.put('X', doomed, null)];
    until(world, () => writes.every(({ result }) => result?.type === 'written'));
    world.run(3);
    world.repair('X');
    world.run(6);
    expect(world.keeper('X').slot(0)?.collected).to.equal(50);
    world.run(3_000);
    world.handOver('X');
    world.place('L', [0, 15]);
    world.run(10_000);
    world.crash('X');
    expect(valueAt(world, 'L', fresh)).to.equal('new');
    expect(valueAt(world, 'L', doomed)).to.equal(null);
  });

  it('do not restore a deleted key from a returning owner that has the same floor', () => {
    const [x, y, z] = [0, 1, 2].map(i => keyOf(0, i)) as [string, string, string];
    const names = ['P', 'B', 'C', 'D'];
    const world = group(names, [itemOf(x, 3), itemOf(z, 1), itemOf(y, 50, 'w', true)]);
    world.run(3_000);
    // P forgets that y was deleted; the others do not yet, as they have just got something new.
    world.isLost = (_, to, payload) => to === 'P' && payload.type === 'transaction.prepare';
    world.repair('P');
    world.run(1);
    world.put('C', z, 'new');
    world.run(20);
    world.isLost = () => false;
    world.crash('P');
    world.place('B', [0, 7]);
    world.run(10_000);
    world.handOver('D');
    world.place('C', [8, 15]);
    world.run(10_000);
    world.crash('D');
    world.put('C', x, null);
    world.run(93_000);
    for (let i = 0; i < 4; i++) {
      for (const name of ['B', 'C']) world.repair(name);
      world.run(5_000);
    }
    expect(world.keeper('B').items.get(x), 'deleted, and that forgotten').to.equal(null);
    world.restart('P');
    world.place('B', [4, 7]);
    for (let i = 0; i < 2; i++) {
      for (const name of ['P', 'B', 'C']) world.repair(name);
      world.run(20_000);
    }
    for (const name of ['P', 'B', 'C']) expect(valueAt(world, name, x), name).to.equal(null);
  });

  it('do not keep a deleted key whose deletion the source collects during the copy', () => {
    const config = { portionItemsMax: 8 };
    const world = new HandmadeReplicas({ degree: 4, slotCount: SLOTS.length, config });
    const keys = Array.from({ length: 60 }, (_, i) => world.keyIn(0, i)).sort();
    const [x, y] = [keys[50]!, keys[51]!];
    const live = keys.filter(key => key !== x && key !== y).map(key => itemOf(key, 1));
    const view = viewOf(2, 'L S S T', [2, 1, 1, 1]);
    const before = viewOf(1, 'X S S T');
    type Cells = NonNullable<Parameters<typeof slotRecord>[2]>['cells'];
    const slot = (cells: Cells, collected: number) =>
      slotRecord(0, view, { cells: cells!, before, collected, raised: 50 });
    const deletions = [itemOf(x, 4, 'w', true), itemOf(y, 50, 'w', true)];
    // T has heard that both can be forgotten, and S has not yet. L slept since x had a value.
    const slotsOfS = [slot({ 1: 'holding', 2: 'holding' }, 0)];
    world.add('S', { range: [4, 11], items: [...live, ...deletions], slots: slotsOfS });
    world.add('T', { range: [12, 15], items: live, slots: [slot({ 3: 'holding' }, 50)] });
    const slept = slotRecord(0, viewOf(1, 'L S S T'), { cells: { 0: 'holding' } });
    world.add('L', { range: [0, 3], items: [itemOf(x, 3)], slots: [slept] });
    world.run(50);
    world.repair('S');
    world.run(4);
    const groups = [{ slots: FIRST_SLOT, view, before }];
    world.ask('L', { type: 'view.chosen', groups });
    until(world, () => world.cells('L', 0).startsWith('a'));
    expect(valueAt(world, 'T', x)).to.equal(null);
    expect(world.keeper('L').items.get(x)?.value ?? null).to.equal(null);
  });

  for (const isRestarted of [false, true]) {
    const when = isRestarted ? ', and the owner that applied it restarts' : '';
    it(`report a version to observers although the next one overtakes its decision${when}`, () => {
      const x = keyOf(0);
      const world = group(['A', 'K', 'C'], [itemOf(x, 5)]);
      for (const name of ['O', 'M', 'N']) world.add(name);
      world.run(2_000);
      const view = viewOf(1, 'A K C');
      const groups = [{ slots: [[0, 3]] as [number, number][], view, before: null }];
      for (const name of ['O', 'M', 'N']) {
        world.ask(name, { type: 'view.chosen', groups });
      }
      world.observe('O', x);
      world.run(2_000);
      // M is far from A and C: they hear how its write ended after the next one.
      const isFar: typeof world.isLost = (from, to, { type }) =>
        from === 'M' &&
        ((to === 'C' && type.startsWith('transaction.')) ||
          (to === 'A' && type === 'transaction.decide'));
      world.isLost = (from, to, payload) =>
        isFar(from, to, payload) ||
        (isRestarted && from === 'K' && payload.type === 'observe.changes');
      for (const [name, value] of [
        ['M', 'six'],
        ['N', 'seven'],
      ] as const) {
        const put = world.put(name, x, value);
        until(world, () => put.result !== null);
        world.run(3);
      }
      if (isRestarted) world.restart('K');
      world.isLost = isFar;
      world.run(3_000);
      world.isLost = () => false;
      world.run(10_000);
      const told = world.events.flatMap(({ of, event }) =>
        of === 'O' && event.type === 'observe.changed' ? [event.version.counter] : [],
      );
      expect(told).to.deep.equal([5, 6, 7]);
    });
  }
});
