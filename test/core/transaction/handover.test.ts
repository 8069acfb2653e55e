import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { Plan, TransactionId } from '../../../src/core/replication/locks/plan.ts';
import { HandmadeReplicas, itemOf, slotRecord, viewOf } from '../replication/handmade-replicas.ts';
import { bytes } from '../scenario/helpers.ts';

/** A, B and C own the slot of x, P, Q and R that of y; M owns nothing, and knows them. */
function twoGroups() {
  const world = new HandmadeReplicas();
  const [x, y] = [world.keyIn(0), world.keyIn(1)];
  const views = [viewOf(1, 'A B C'), viewOf(1, 'P Q R')] as const;
  [
    ['A', 'B', 'C'],
    ['P', 'Q', 'R'],
  ].forEach((owners, own) => {
    owners.forEach((name, replica) => {
      const cell = replica * 4 + own;
      const slots = views.map((view, slot) =>
        slotRecord(slot, view, { cells: slot === own ? { [replica]: 'holding' } : {} }),
      );
      world.add(name, { range: [cell, cell], slots });
    });
  });
  const [ofX, ofY] = views;
  world.add('M', { slots: [slotRecord(0, ofX), slotRecord(1, ofY)] });
  return { world, x, y, ofX, ofY };
}

/** What owners of a slot know of transactions goes along with its data, and is in nobody's way there. */
describe('transactions whose participants change', () => {
  it('stay committed although most new owners never voted, and the home missed the decision', () => {
    const { world, x, y, ofY } = twoGroups();
    world.isLost = (from, to, payload) =>
      from === 'M' && payload.type === 'transaction.decide' && ['A', 'B', 'C'].includes(to ?? '');
    const call = world.commit('M', [
      { key: x, base: null, value: bytes('new') },
      { key: y, base: null, value: bytes('new') },
    ]);
    for (let i = 0; i < 50 && !call.result; i++) world.run(1);
    expect(call.result?.type).to.equal('committed');
    world.run(2);
    for (const name of ['M', 'A', 'B']) world.crash(name);
    for (const [newcomer, former, cell] of [
      ['S', 'P', 1],
      ['U', 'Q', 5],
    ] as const) {
      world.add(newcomer, { range: [cell, cell], slots: [slotRecord(1, ofY)] });
      world.displace(former);
    }
    world.run(3_000);
    expect(world.keeper('R').slot(1)?.view.owners).to.deep.equal(['S', 'U', 'R']);
    for (const name of ['P', 'Q']) world.crash(name);
    world.run(20_000);
    for (const name of ['A', 'B']) world.restart(name);
    world.run(20_000);
    for (const [key, owners] of [
      [x, ['A', 'B', 'C']],
      [y, ['S', 'U', 'R']],
    ] as const) {
      for (const owner of owners) {
        const value = world.keeper(owner).items.get(key)?.value;
        expect(value, `${key} at ${owner}`).to.deep.equal(bytes('new'));
      }
    }
  });

  for (const isReloaded of [false, true]) {
    const when = isReloaded ? ' that have reloaded' : '';
    it(`stay committed through new owners${when} when all that had the decision are gone`, () => {
      const { world, x, y, ofX } = twoGroups();
      const sleepers = ['P', 'Q', 'R'];
      // Who comes later gets it with the data, or not at all.
      const deaf = new Set([...sleepers, 'D', 'E', 'F']);
      world.isLost = (_, to, payload) =>
        payload.type === 'transaction.decide' && deaf.has(to ?? '');
      const value = bytes('new');
      const call = world.commit(
        'M',
        [x, y].map(key => ({ key, base: null, value })),
      );
      world.run(20);
      expect(call.result?.type).to.equal('committed');
      // They have voted, and sleep before they hear how it ended.
      for (const name of sleepers) world.crash(name);
      for (const [newcomer, former, cell] of [
        ['D', 'A', 0],
        ['E', 'B', 4],
        ['F', 'C', 8],
      ] as const) {
        world.add(newcomer, { range: [cell, cell], slots: [slotRecord(0, ofX)] });
        world.displace(former);
        world.run(6_000);
      }
      for (const name of ['A', 'B', 'C', 'M']) world.crash(name);
      world.isLost = () => false;
      if (isReloaded) for (const name of ['D', 'E', 'F']) world.restart(name);
      for (const name of sleepers) world.restart(name);
      world.run(60_000);
      for (const name of sleepers) {
        expect(world.keeper(name).items.get(y)?.value, name).to.deep.equal(value);
        expect(world.transactions(name).leftovers(), name).to.deep.equal([]);
      }
    });
  }

  it('release their lock at an owner that returns after all others have forgotten them', () => {
    const world = new HandmadeReplicas({ degree: 4, slotCount: 4 });
    const [slots, view, x] = [[0, 1, 2, 3], viewOf(1, 'A B C P'), world.keyIn(0)];
    ['A', 'B', 'C', 'P'].forEach((name, j) => {
      const records = slots.map(slot => slotRecord(slot, view, { cells: { [j]: 'holding' } }));
      world.add(name, { range: [4 * j, 4 * j + 3], items: [itemOf(x, 3)], slots: records });
    });
    world.add('M', { slots: slots.map(slot => slotRecord(slot, view)) });
    world.run(1_000);
    world.isLost = (_, to, { type }) => to === 'P' && type === 'transaction.decide';
    world.put('M', x, 'first');
    world.run(8);
    world.crash('P');
    world.isLost = () => false;
    world.place('C', [8, 15]);
    world.run(20_000);
    const known = slots.map(slot => slotRecord(slot, world.keeper('A').slot(slot)!.view));
    world.add('D', { range: [0, 15], slots: known });
    for (const name of ['A', 'B', 'C']) world.handOver(name);
    world.run(20_000);
    for (const name of ['A', 'B', 'C', 'M']) world.crash(name);
    world.restart('P');
    world.place('P', [4, 15]);
    world.place('D', [0, 3]);
    world.run(20_000);
    expect(world.keeper('P').parts.locks.isWriteLocked(x)).to.equal(false);
    const put = world.put('D', x, 'again');
    world.run(3_000);
    expect(put.result?.type).to.equal('written');
  });

  it('release their lock at the new owner although the former owner and the manager leave', () => {
    const locked = [0, 1, 2, 3, 4, 5].filter(offsetMs => {
      const world = new HandmadeReplicas({ degree: 4, slotCount: 4 });
      const [slots, view, x] = [[0, 1, 2, 3], viewOf(1, 'A A A A'), world.keyIn(0)];
      const cells = { 0: 'holding', 1: 'holding', 2: 'holding', 3: 'holding' } as const;
      const records = slots.map(slot => slotRecord(slot, view, { cells }));
      world.add('A', { range: [0, 15], items: [itemOf(x, 3)], slots: records });
      for (const name of ['M', 'E']) {
        world.add(name, { slots: slots.map(slot => slotRecord(slot, view)) });
        world.run(1_000);
      }
      world.place('E', [0, 15]);
      world.handOver('A');
      world.run(offsetMs);
      const isActive = (): boolean => !world.cells('E', 0).includes('-');
      // A slow link: it is said again.
      world.isLost = (_, __, { type }) => type === 'transaction.vote' && !isActive();
      const put = world.put('M', x, 'acknowledged');
      for (let ms = 0; ms < 2_000 && !put.result; ms++) world.run(1);
      expect(put.result?.type).to.equal('written');
      world.run(1);
      world.isLost = (from, to) => from === 'M' || to === 'M'; // Its page is closed.
      const isLeaving = (): boolean => {
        const known = world.keeper('A').parts.slots.get(0);
        const isHeld = (known?.cells.size ?? 0) > 0 || known?.retained !== null;
        return isHeld || world.cells('E', 0).includes('l') || world.transactions('A').isNeeded;
      };
      for (let ms = 0; ms < 1_000 && isLeaving(); ms++) world.run(1);
      for (const name of ['A', 'M']) world.crash(name);
      world.isLost = () => false;
      world.transactions('E').onReplicasChanged();
      world.run(60_000);
      return world.keeper('E').parts.locks.isWriteLocked(x);
    });
    expect(locked).to.deep.equal([]);
  });

  it('let a slot move to its new owner although their locked values exceed one message', () => {
    const world = new HandmadeReplicas({ slotCount: 8 });
    const VIEW = viewOf(1, 'A B C');
    const slots = [0, 1, 2, 3];
    const items = slots.map(slot => itemOf(world.keyIn(slot, 1), 3));
    ['A', 'B', 'C'].forEach((name, i) => {
      const records = slots.map(slot => slotRecord(slot, VIEW, { cells: { [i]: 'holding' } }));
      world.add(name, { range: [i * 8, i * 8 + 3], items, slots: records });
    });
    // More than one message may have, and each of them more than is told along with anything else.
    const locked = [2, 3, 4, 5, 6].map(i => world.keyIn(0, i));
    locked.forEach((key, i) => {
      const id: TransactionId = { manager: 'M' as PeerId, incarnation: 1, counter: i + 1 };
      const plan: Plan = {
        by: { peer: id.manager, incarnation: 1, position: 0 as never },
        attempt: 0,
        groups: [viewOf(1, 'X Y Z'), VIEW],
        items: [
          { key: world.keyIn(5, i), op: 'blind', base: 0, group: 0 },
          { key, op: 'blind', base: 0, group: 1 },
        ],
      };
      const values = [{ item: 1, value: new Uint8Array(600 * 1_024) }];
      for (const name of ['A', 'B', 'C']) {
        world.throwAt(name, { type: 'transaction.prepare', id, floor: 1, plan, values }, 'M');
      }
    });
    world.add('D', { range: [0, 3] });
    world.displace('A');
    // Learned in this order, though a source is always asked for them in their own.
    for (const run of [[1, 3] as const, [0, 0] as const]) {
      const groups = [{ slots: [[...run] as [number, number]], view: VIEW, before: null }];
      world.ask('D', { type: 'view.chosen', groups });
    }
    for (let i = 0; i < 20; i++) {
      world.run(1_000);
      world.questions.length = 0; // Nobody is there to answer what is asked of X, Y and Z.
    }
    for (const slot of slots) expect(world.cells('D', slot), `slot ${slot}`).to.equal('a--');
    const { locks } = world.keeper('D').parts;
    expect(locked.filter(key => !locks.isWriteLocked(key))).to.deep.equal([]);
  });

  it('do not both commit on one version when the vote record of a cell is damaged', () => {
    const world = new HandmadeReplicas();
    const key = world.keyIn(0);
    const VIEW = viewOf(1, 'A B D');
    world.addOwners(VIEW, [itemOf(key, 1)]);
    for (const name of ['M', 'N']) world.add(name, { slots: [slotRecord(0, VIEW)] });
    const beganMs = world.nowMs;
    // A and B hear of the first one late, and A of the second.
    world.isLost = (from, to, payload) =>
      from === 'M' && payload.type === 'transaction.prepare'
        ? to !== 'D' && world.nowMs < beganMs + 250
        : from === 'N' && to === 'A' && world.nowMs < beganMs + 2_000;
    const one = world.commit('M', [{ key, base: 1, value: bytes('one') }]);
    world.run(20);
    world.restart('D', [{ table: 'transactions', key: 'part 1 1 M' }]);
    world.run(180);
    const two = world.commit('N', [{ key, base: 1, value: bytes('two') }]);
    world.run(3_000);
    const committed = [one, two].filter(({ result }) => result?.type === 'committed');
    expect(committed, 'both had read the same version').to.have.length.below(2);
  });
});
