import { expect } from 'chai';
import type { SimulatedPeer, Simulation } from '../../../../src/simulation/world/simulation.ts';
import { long, seedsTo } from '../../../support/scale.ts';
import { bytes, get, grow, put, settle } from '../../scenario/helpers.ts';
import { HandmadeReplicas, itemOf, slotRecord, viewOf } from '../handmade-replicas.ts';

/** Adds a key, updates an old one, and deletes the key added ten turns ago, without a pause. */
function work(sim: Simulation, host: SimulatedPeer, model: Map<string, string | null>) {
  const state = { isOn: true, isDone: false, turn: 0 };
  const write = (key: string, value: string | null, then: () => void): void => {
    const op = { type: 'put', key, value: value === null ? null : bytes(value) } as const;
    sim.call(host, op, ({ type }) => {
      if (type === 'written') model.set(key, value);
      else model.delete(key); // Its value is unknown.
      then();
    });
  };
  const next = (): void => {
    state.isDone = !state.isOn;
    if (state.isDone) return;
    const turn = state.turn++;
    write(`${host.id} job ${turn}`, 'work', () =>
      write(`${host.id} row ${turn % 20}`, `${turn}`, () =>
        write(`${host.id} job ${turn - 10}`, null, next),
      ),
    );
  };
  next();
  return state;
}

describe('a slot that is written all the time', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(3)) {
    // The tests of `BusyCollector` below script a collection whose owners differ.
    long(it)(
      `collects old deletions and keeps all values, although an owner is cut off (seed ${seed})`,
      () => {
        const replicas = { deletedMs: 1_000, repairMs: 700 };
        const sim = grow(4, { seed, slotCount: 2, config: { replicas } });
        const hosts = sim.members;
        const model = new Map<string, string | null>();
        const workers = hosts.slice(0, 3).map(host => work(sim, host, model));
        sim.run(3_000);
        const away = sim.random.pick(hosts);
        sim.partition([[away.id], hosts.filter(host => host !== away).map(({ id }) => id)]);
        sim.run(600);
        sim.heal();
        sim.run(16_000);
        const deletedCount = [...model.values()].filter(value => value === null).length;
        for (const { peer } of hosts) {
          const held = [...peer!.keeper!.items.all()].filter(({ item }) => item.value === null);
          expect(held.length, 'deletions that are still held').to.be.below(deletedCount / 3);
        }
        for (const worker of workers) worker.isOn = false;
        expect(sim.runUntil(() => workers.every(({ isDone }) => isDone), 30_000)).to.equal(true);
        settle(sim);
        for (const [key, value] of model) expect(get(sim, away, key), key).to.equal(value);
      },
    );
  }
});

describe('BusyCollector', () => {
  const VIEW = viewOf(3, 'X B C');
  const [GONE, KEPT] = [0, 1].map(i => new HandmadeReplicas().keyIn(0, i)) as [string, string];

  /** C has missed a deletion, and only B has a live key below the floor. Nothing but X's own round repairs that. */
  function collect(isLost: HandmadeReplicas['isLost'], raised = 5): HandmadeReplicas {
    const world = new HandmadeReplicas();
    const deleted = itemOf(GONE, 5, 'w', true);
    const content = { X: [deleted], B: [deleted, itemOf(KEPT, 2)], C: [itemOf(GONE, 4)] };
    Object.entries(content).forEach(([name, items], replica) => {
      const cells = { [replica]: 'holding' } as const;
      world.add(name, { slots: [slotRecord(0, VIEW, { cells, raised })], items });
    });
    world.isLost = () => true;
    world.run(61_000);
    world.repair('X'); // The round that leaves the deletion overdue.
    world.run(5_000);
    world.isLost = (from, to, payload) =>
      payload.type === 'collect.raise' || isLost(from, to, payload);
    world.repair('X');
    world.run(500);
    return world;
  }

  it('copies a deletion to every cell, and every key to the first cell, before it collects', () => {
    const world = collect(() => false);
    for (const name of ['X', 'B', 'C']) {
      expect(world.keeper(name).items.get(GONE), name).to.equal(null);
      expect(world.keeper(name).items.version(KEPT)?.counter, name).to.equal(2);
    }
  });

  it('collects nothing if a copy in either direction fails, or the floor is not raised', () => {
    for (const world of [
      collect((from, _, { type }) => from === 'C' && type === 'replica.pull'),
      collect((from, to, { type }) => from === 'X' && to === 'B' && type === 'replica.pull'),
      collect(() => false, 4),
    ]) {
      expect(world.keeper('X').items.get(GONE)).to.not.equal(null);
    }
  });
});

describe('deleting while stores are full', function () {
  this.timeout(60_000);

  for (const count of [1, 2, 3]) {
    it(`is confirmed behind a refused write, and survives a crash of all ${count} peers`, () => {
      const sim = grow(count, { seed: count });
      const hosts = sim.members;
      for (const key of ['gone', 'kept']) put(sim, hosts[0]!, key, 'value');
      sim.run(3_000);
      for (const { store } of hosts) Object.assign(store, { isFull: true, hasReserve: true });
      const large = { type: 'put', key: 'large', value: new Uint8Array(50_000) } as const;
      expect(sim.await(hosts[0]!, large, 2_000).type).to.not.equal('written');
      put(sim, hosts[0]!, 'gone', null);
      for (const host of hosts) sim.crash(host);
      for (const host of hosts) {
        host.store.isFull = false;
        sim.restart(host);
        sim.run(500);
      }
      settle(sim);
      expect(get(sim, hosts[0]!, 'gone')).to.equal(null);
      expect(get(sim, hosts[0]!, 'kept')).to.equal('value');
    });
  }
});
