import { expect } from 'chai';
import type { SlotView } from '../../src/core/replication/replica-contract.ts';
import {
  LossGuard,
  ReplicaWatch,
  Simulation,
  type SimulatedPeer,
  type Violation,
} from '../../src/simulation/index.ts';
import { addPeers, anyone, put, settle } from '../core/scenario/helpers.ts';

/** A ring that is watched, and in which one can make a peer's records look otherwise. */
function watched(count: number) {
  const sim = new Simulation({ seed: 3, degree: 3, slotCount: 8, hasCodec: false });
  const found: Omit<Violation, 'atMs'>[] = [];
  const watch = new ReplicaWatch(sim, violation => found.push(violation));
  addPeers(sim, count);
  settle(sim);
  sim.run(5_000);
  expect(found).to.deep.equal([]);

  /** An owner of slot 2. */
  const host = owners(sim, 2)[0]!;
  const { view } = host.peer!.keeper!.slot(2)!;
  const pretend = (change: Partial<SlotView>): void => {
    const keeper = host.peer!.keeper!;
    const real = keeper.slot(2)!;
    keeper.slot = asked => (asked === 2 ? { ...real, ...change } : null);
    for (const tell of sim.onEvent) tell(host, { type: 'replica.slotsChanged', slots: [2] });
    for (const check of sim.onStep) check(host);
  };
  return { sim, watch, found, pretend, host, view };
}

describe('ReplicaWatch', function () {
  this.timeout(60_000);

  it('sees the views of every slot, and finds nothing wrong as peers come and go', () => {
    const { sim, watch, found, host } = watched(6);
    expect([...watch.slots]).to.have.length(8);
    const before = watch.viewCount;
    sim.crash(host); // Only three of the peers own cells, and the crash of another changes no view.
    settle(sim, 60_000);
    expect(watch.viewCount).to.be.above(before);
    expect(watch.changeCount).to.be.above(watch.viewCount);
    expect(found).to.deep.equal([]);
  });

  it('finds two views of one epoch', () => {
    const { found, pretend, view } = watched(6);
    const since = view.since.map(epoch => epoch + 1);
    pretend({ view: { ...view, since } });
    expect(found.map(({ check }) => check)).to.deep.equal(['view']);
    expect(found[0]?.text).to.match(/slot 2 has two views of epoch \d+/);
  });

  it('finds a cell at a peer that its view does not name', () => {
    const { found, pretend, host, view } = watched(6);
    const replica = view.owners.findIndex(other => other !== host.id);
    pretend({ cells: new Map([[replica, 'active']]) });
    expect(found.map(({ check }) => check)).to.deep.equal(['cell']);
  });

  it('finds an epoch that goes back, and a promise', () => {
    const { found, pretend, host, view } = watched(6);
    const ballot = (counter: number) => ({ counter, peer: host.id, incarnation: 1 });
    pretend({ promised: ballot(5) });
    pretend({ promised: ballot(4) });
    expect(found.map(({ check }) => check)).to.deep.equal(['promise']);
    expect(found[0]?.text).to.match(/promised 5 of .*, now 4 of/);
    pretend({ view: { ...view, epoch: view.epoch - 1 } });
    expect(found.at(-1)?.text).to.match(/from epoch \d+ to \d+/);
  });

  it('finds a peer that comes back without what it had written', () => {
    const { sim, found, host } = watched(1);
    sim.crash(host);
    // Without a word of damage: what no honest store does.
    host.store.commit([{ table: 'cells', key: '0', value: undefined }], host.store.incarnation);
    sim.restart(host);
    sim.run(10_000);
    expect(found.map(({ check }) => check)).to.include('promise');
    expect(found.some(({ text }) => /came back and has forgotten slot 2/.test(text))).to.equal(
      true,
    );
  });

  it('finds a write that was acknowledged and is on too few disks', () => {
    const { sim, watch, found } = watched(6);
    put(sim, anyone(sim), 'key', 'value');
    sim.run(1_000); // Whoever wrote knows that it is committed before the owners do.
    const slot = anyone(sim).peer!.keeper!.placement.slotOf('key');
    const [version] = owners(sim, slot).flatMap(
      host => host.peer?.keeper?.items.get('key')?.version ?? [],
    );
    watch.onAcknowledged('key', version!);
    expect(found).to.deep.equal([]);
    watch.onAcknowledged('key', { ...version!, counter: version!.counter + 1 });
    expect(found.map(({ check }) => check)).to.deep.equal(['durable']);
    expect(found[0]?.text).to.match(/0 of 3 stores have it/);
  });

  it('lets a peer be lost only while a majority of every slot can do without it', () => {
    const { sim, watch } = watched(6);
    const guard = new LossGuard(sim, watch);
    const [first, second] = owners(sim, 2);
    expect(guard.canLose(first!)).to.equal(true);
    guard.lose(first!);
    expect(guard.canLose(second!), 'of three the second, too').to.equal(false);
    guard.regain(first!);
    expect(guard.canLose(second!)).to.equal(true);
    sim.destroy(first!);
    guard.lose(first!);
    settle(sim, 60_000);
    sim.run(1_000);
    expect(guard.canLose(second!), 'once others have stood in').to.equal(true);
  });
});

/** Owners of a slot, different peers. */
function owners(sim: Simulation, slot: number): SimulatedPeer[] {
  return sim.members.filter(host => (host.peer?.keeper?.slot(slot)?.cells.size ?? 0) > 0);
}
