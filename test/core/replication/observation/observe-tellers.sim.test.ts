import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { OBSERVE_CONFIG } from '../../../../src/core/replication/observation/observe-contract.ts';
import type { SimulatedPeer, SimulationOptions } from '../../../../src/simulation/index.ts';
import { growSpread, put, settle } from '../../scenario/helpers.ts';
import { ObserveTrial } from './observe-trial.ts';
import { isLong } from '../../../support/scale.ts';

const KEYS = ['a', 'b', 'c'];
const SLOT_COUNT = 8;

/**
 * Goal: an observer hears of changes soon, whatever becomes of the one owner that tells it of a key.
 * Method: owners, writers and observers crash, leave, and are cut off, one at a time.
 */
describe('an observer whose notifying owner fails or changes (simulated)', function () {
  this.timeout(60_000);

  it('gets every change without a gap while owners crash, join and leave one by one', () => {
    const sim = growSpread(6, { seed: 1, degree: 3, slotCount: SLOT_COUNT });
    const trial = new ObserveTrial(sim, 3, KEYS);
    const observer = sim.members[0]!;
    for (const key of KEYS) trial.observe(observer, key);
    sim.run(500);
    const write = (): void => {
      for (const key of KEYS) trial.write(observer, key);
      const isDone = () => trial.writes.every(({ confirmedMs }) => confirmedMs <= sim.nowMs);
      expect(sim.runUntil(isDone, 10_000), 'the writes are confirmed').to.equal(true);
    };
    for (let i = 0; i < 3; i++) {
      const [, first, second] = sim.members;
      sim.leave(first!);
      write();
      settle(sim);
      sim.crash(second!);
      sim.run(200);
      write();
      sim.addPeer();
      settle(sim);
      write();
      trial.comeBack(second!);
      settle(sim);
      write();
    }
    sim.run(2_000);
    expect(trial.check()).to.deep.equal([]);
    for (const { told } of trial.logs) {
      expect(told.map(({ isGap }) => isGap)).to.deep.equal(Array(12).fill(false));
    }
  });

  for (const seed of [2, 11]) {
    it(`catches up soon after a network partition in which it was replaced as owner (seed ${seed})`, () => {
      const sim = growSpread(6, { seed, degree: 3, slotCount: SLOT_COUNT });
      const trial = new ObserveTrial(sim, 3, ['key']);
      const [observer, writer] = sim.members;
      const isOwnerBy = ({ peer }: SimulatedPeer): boolean => {
        const keeper = peer!.keeper!;
        const view = keeper.slot(keeper.placement.slotOf('key'))?.view;
        return view?.owners.includes(observer!.id) !== false;
      };
      put(sim, writer!, 'key', 'before');
      const log = trial.observe(observer!, 'key');
      sim.run(1_000);
      expect(sim.members.every(isOwnerBy), 'the observer is an owner').to.equal(true);
      sim.partition([[observer!.id]]);
      sim.run(15_000);
      put(sim, writer!, 'key', 'after');
      sim.run(1_000);
      expect(sim.members.every(isOwnerBy), 'and still is, as it thinks alone').to.equal(false);
      expect(isOwnerBy(observer!)).to.equal(true);
      sim.heal();
      sim.run(4_000);
      expect(log.told.map(({ value, isGap }) => [value, isGap])).to.deep.equal([
        ['before', false],
        ['after', false],
      ]);
    });
  }

  it('gets changes from the deputy, about a second late, when the notifying owner has crashed', () => {
    // With this seed the observer would not notice the crash by itself.
    const sim = growSpread(12, { seed: 4, slotCount: SLOT_COUNT });
    const keys = Array.from({ length: 20 }, (_, i) => `key ${i}`);
    const trial = new ObserveTrial(sim, 4, keys);
    const [observer, writer] = sim.members;
    const tellers = new Map<string, number>();
    sim.onSend.push((host, message) => {
      const isTold = message.type === 'route.forward' && message.payload.type === 'observe.changes';
      if (isTold) tellers.set(host.id, (tellers.get(host.id) ?? 0) + 1);
    });
    for (const key of keys) trial.write(writer!, key);
    sim.run(2_000);
    for (const key of keys) trial.observe(observer!, key);
    sim.run(3_000);
    tellers.delete(writer!.id);
    const [gone] = [...tellers].sort(([, a], [, b]) => b - a)[0]!;
    sim.crash(sim.hosts.get(gone as PeerId)!);
    const goneMs = sim.nowMs;
    for (const key of keys) trial.write(writer!, key);
    sim.run(5_000);
    expect(trial.check()).to.deep.equal([]);
    const { lateMs } = OBSERVE_CONFIG;
    const written = trial.writes.slice(-keys.length);
    // If the votes of others went by way of the one that is gone, the writes would take until the observer, too, knows
    // that it is gone: then no deputy is needed.
    const lastMs = Math.max(...written.map(({ confirmedMs }) => confirmedMs));
    expect(lastMs - goneMs, 'the writes do not wait for it').to.be.below(lateMs / 2);
    const delays = written.map(({ key, value, confirmedMs }) => {
      const last = trial.logs.find(log => log.key === key)!.told.at(-1)!;
      expect(last.value).to.equal(value);
      return last.atMs - confirmedMs;
    });
    expect(Math.max(...delays), 'somebody was missed').to.be.within(lateMs / 2, 1.5 * lateMs);
  });

  it('gets a version whose decision reached only the writer, and keeps it after the writer crashes', () => {
    let isBroken = false;
    const tamper: SimulationOptions['tamper'] = (_, __, message) => {
      const isWord = message.type === 'route.forward' && message.payload.type.endsWith('.decide');
      return isBroken && isWord ? null : message;
    };
    const config = { replicas: { repairMs: 600_000 } };
    const sim = growSpread(6, { seed: 3, degree: 3, slotCount: SLOT_COUNT, config, tamper });
    const trial = new ObserveTrial(sim, 3, ['key']);
    const views = sim.members.flatMap(({ peer }) => {
      const keeper = peer!.keeper!;
      return keeper.slot(keeper.placement.slotOf('key'))?.view ?? [];
    });
    const { owners } = views.sort((a, b) => b.epoch - a.epoch)[0]!;
    // An owner that writes tells itself how it ended, whoever else hears of it.
    const [writer, owner] = owners.map(id => sim.hosts.get(id)!) as [SimulatedPeer, SimulatedPeer];
    const stranger = sim.members.find(({ id }) => !owners.includes(id))!;
    const [early, late] = [stranger, owner].map(host => trial.observe(host, 'key'));
    sim.run(500);
    isBroken = true;
    trial.write(writer, 'key');
    sim.run(400);
    const told = (log: typeof early) => log!.told.map(({ value, isGap }) => [value, isGap]);
    expect(told(early), 'by the writer').to.deep.equal([['1', false]]);
    expect(told(late), 'by itself').to.deep.equal([]);
    sim.crash(writer);
    isBroken = false;
    sim.run(8_000);
    expect(trial.check()).to.deep.equal([]);
    expect(trial.checkEnd()).to.deep.equal([]);
    for (const log of [early, late]) expect(told(log)).to.deep.equal([['1', false]]);
  });

  it('uses new watch ids after a restart, so that old notifications cannot match them', () => {
    const sim = growSpread(12, { seed: 1, slotCount: SLOT_COUNT, hasCodec: isLong });
    const ids: number[][] = [];
    sim.onSend.push((host, message) => {
      const isWish = message.type === 'route.forward' && message.trail.length === 1;
      if (!isWish || message.payload.type !== 'observe.subscribe' || host !== observer) return;
      ids.at(-1)!.push(...message.payload.groups.flatMap(of => of.watches.map(({ id }) => id)));
    });
    const [observer] = sim.members;
    const keys = Array.from({ length: 20 }, (_, i) => `key ${i}`);
    for (let run = 0; run < 2; run++) {
      const trial = new ObserveTrial(sim, 4, keys);
      ids.push([]);
      for (const key of keys) trial.observe(observer!, key);
      sim.run(1_000);
      sim.crash(observer!);
      sim.restart(observer!);
      settle(sim);
    }
    const [former, latter] = ids;
    expect(former).not.to.have.length(0);
    expect(latter).not.to.have.length(0);
    expect(latter!.filter(id => former!.includes(id))).to.deep.equal([]);
  });
});
