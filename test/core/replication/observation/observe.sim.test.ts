import { expect } from 'chai';
import { cellFaults } from '../../../../scripts/lab/simulation/replica-checks.ts';
import { ringFaults } from '../../../../scripts/lab/simulation/checks.ts';
import type {
  Simulation,
  Random,
  SimulatedPeer,
  SimulationOptions,
} from '../../../../src/simulation/index.ts';
import { OBSERVE_CONFIG } from '../../../../src/core/replication/observation/observe-contract.ts';
import { AUTO, get, grow, put, settle } from '../../scenario/helpers.ts';
import { isLong, long, seedsTo } from '../../../support/scale.ts';
import { ObserveTrial } from './observe-trial.ts';

const KEYS = ['a', 'b', 'c'];
const PEER_COUNT = 8;
const SLOT_COUNT = 8;

/** Observers may take so long after the last fault: leases, repair and patience with the silent. */
const END_MS = 30_000;

/** Streams that nobody renews are gone by then. */
const LEASE_MS = OBSERVE_CONFIG.leaseMs + 5_000;

type Tamper = NonNullable<SimulationOptions['tamper']>;

/** Each client writes and reads at random peers, about 16 times a second, until told to stop. */
function traffic(
  sim: Simulation,
  trial: ObserveTrial,
  random: Random,
  clientCount = 2,
): () => void {
  let isOver = false;
  const act = (): void => {
    if (isOver) return;
    const host = sim.anyMember(random);
    const key = random.pick(KEYS);
    const [isRead, isDeletion, isLarge] = [0.4, 0.07, 0.3].map(share => random.next() < share);
    if (host && isRead) trial.read(host, key);
    else if (host) trial.write(host, key, isDeletion, isLarge ? 3_000 : 0);
    sim.after(random.between(5, 120), act);
  };
  for (let i = 0; i < clientCount; i++) act();
  return () => (isOver = true);
}

/** One fault, drawn by chance; whoever is down is in `down`. */
function strike(sim: Simulation, trial: ObserveTrial, random: Random, down: SimulatedPeer[]): void {
  const { members } = sim;
  const host = random.pick(members);
  const isEnough = members.length > PEER_COUNT / 2;
  const kind = random.next();
  if (kind < 0.25) {
    if (!isEnough) return;
    sim.crash(host);
    down.push(host);
  } else if (kind < 0.5) {
    const [back] = down.splice(random.below(Math.max(1, down.length)), 1);
    if (back) trial.comeBack(back);
  } else if (kind < 0.6) {
    sim.addPeer(AUTO);
  } else if (kind < 0.7) {
    if (isEnough) sim.leave(host);
  } else if (kind < 0.8) {
    const other = random.pick(members);
    if (other !== host) sim.suspect(host, other.id, random.between(100, 3_000));
  } else if (kind < 0.9) {
    sim.pause(host, random.between(500, random.next() < 0.3 ? LEASE_MS : 5_000));
  } else {
    const half = random.sample(members, Math.floor(members.length / 2)).map(({ id }) => id);
    sim.partition([half]);
    sim.after(random.between(1_000, random.next() < 0.3 ? 1.5 * LEASE_MS : 6_000), () =>
      sim.heal(),
    );
  }
}

/** Three observers of three keys each through a storm; then all is well, and they catch up. */
function storm(seed: number, degree: number, tamper?: Tamper) {
  const options = { seed, degree, slotCount: SLOT_COUNT, hasCodec: false };
  const sim = grow(PEER_COUNT, { ...options, ...(tamper && { tamper }) });
  const trial = new ObserveTrial(sim, degree, KEYS);
  const random = sim.random.fork();
  const observers = random.sample(sim.members, 3);
  for (const host of observers) {
    for (const key of KEYS) trial.observe(host, key);
  }
  const calm = traffic(sim, trial, random, isLong || tamper ? 2 : 1);
  const down: SimulatedPeer[] = [];
  sim.onEvent.push((host, event) => {
    // It went with cells that nobody took: whoever has its store is to go on.
    if (event.type === 'replica.drained' && !event.isComplete) down.push(host);
  });
  // Random faults seldom cause a gap. An observer that is cut off for longer than its lease always meets one.
  if (!tamper) {
    sim.run(1_000);
    sim.partition([[observers[0]!.id]]);
    sim.run(LEASE_MS);
    sim.heal();
    sim.run(END_MS);
  }
  // A planted defect shows without many faults.
  for (let i = 0; i < (tamper ? 2 : 16); i++) {
    sim.run(random.between(200, 1_500));
    strike(sim, trial, random, down);
  }
  sim.run(2_000);
  sim.heal();
  for (const host of down) trial.comeBack(host);
  const isWhole = () =>
    sim.eventCount % 50 === 0 && ringFaults(sim).length === 0 && cellFaults(sim).length === 0;
  const isHealed = sim.runUntil(isWhole, 2 * END_MS);
  calm();
  sim.run(END_MS);
  return { sim, trial, isHealed };
}

/** What owners and observers hold for the sake of observation, all peers together. */
function held(sim: Simulation): number {
  let sum = 0;
  for (const { peer } of sim.livePeers) {
    if (!peer?.keeper) continue;
    const { observing, observed } = peer.keeper;
    sum += observing.keyCount + observing.sourceCount;
    sum += observed.streamCount + observed.watchCount + observed.recentBytes;
  }
  return sum;
}

/**
 * Goal: what an observer is told are committed versions in order, none left out without a word of a
 * gap, and the last one at the end. Method: writers, readers and observers while peers crash, return,
 * join, leave, pause, are suspected and cut off; truth from the cells and the writers.
 */
describe('observation (simulated)', function () {
  this.timeout(60_000);

  for (const degree of [3, 4, 5]) {
    const declare = degree === 4 ? it : long(it);
    for (const seed of seedsTo(3)) {
      declare(
        `reports committed versions in order and marks gaps, under faults at degree ${degree} (seed ${seed})`,
        () => {
          const { sim, trial, isHealed } = storm(seed, degree);
          expect(isHealed, 'ring and cells are whole again').to.equal(true);
          expect(trial.check()).to.deep.equal([]);
          expect(trial.checkEnd()).to.deep.equal([]);
          expect(trial.toldCount).to.be.above(100);
          expect(trial.gapCount, 'gaps that were met').to.be.above(0);
          // Most gaps that are told of are gaps.
          expect(trial.emptyGapCount / trial.toldCount).to.be.below(0.05);
          expect(held(sim)).to.be.above(0);
          for (const log of trial.logs) if (!log.isOver) trial.stop(log);
          sim.run(LEASE_MS);
          expect(held(sim), 'what is left of it').to.equal(0);
        },
      );
    }
  }

  for (const degree of [3, 4, 5]) {
    const test = degree === 4 ? it : long(it);

    test(`misses no change of concurrent writers while nothing fails (degree ${degree})`, () => {
      const sim = grow(6, { seed: degree, degree, slotCount: SLOT_COUNT });
      const trial = new ObserveTrial(sim, degree, KEYS);
      const random = sim.random.fork();
      for (const host of sim.members) for (const key of KEYS) trial.observe(host, key);
      sim.run(500);
      const calm = traffic(sim, trial, random);
      sim.run(5_000);
      calm();
      sim.run(2_000);
      expect(trial.check()).to.deep.equal([]);
      expect(trial.checkEnd()).to.deep.equal([]);
      expect(trial.gapCount).to.equal(0);
      expect(trial.toldCount).to.be.above(trial.writes.length * 4);
    });
  }

  it('reports a gap after a long disconnection only for keys that have missed changes', () => {
    const sim = grow(6, { seed: 1, degree: 3, slotCount: SLOT_COUNT });
    const trial = new ObserveTrial(sim, 3, ['quiet', 'busy']);
    const [observer, writer] = sim.members;
    for (const key of ['quiet', 'busy']) put(sim, writer!, key, 'before');
    const [quiet, busy] = ['quiet', 'busy'].map(key => trial.observe(observer!, key));
    sim.run(500);
    sim.partition([[observer!.id]]);
    sim.run(10_000);
    for (let i = 0; i < 3; i++) put(sim, writer!, 'busy', `away ${i}`);
    sim.run(2 * LEASE_MS);
    sim.heal();
    settle(sim);
    sim.run(END_MS);
    for (const key of ['quiet', 'busy']) put(sim, writer!, key, 'after');
    sim.run(1_000);
    const told = (log: typeof quiet) => log!.told.map(({ value, isGap }) => [value, isGap]);
    expect(told(quiet)).to.deep.equal([
      ['before', false],
      ['after', false],
    ]);
    expect(told(busy)).to.deep.equal([
      ['before', false],
      ['away 2', true],
      ['after', false],
    ]);
  });

  it('resumes after a restart, and reports a gap only for keys that have missed changes', () => {
    const sim = grow(6, { seed: 4, degree: 3, slotCount: SLOT_COUNT });
    const trial = new ObserveTrial(sim, 3, ['quiet', 'busy']);
    const [observer, writer] = sim.members;
    for (const key of ['quiet', 'busy']) {
      put(sim, writer!, key, 'before');
      trial.observe(observer!, key);
    }
    sim.run(500);
    sim.crash(observer!);
    for (const value of ['away', 'far away']) put(sim, writer!, 'busy', value);
    trial.comeBack(observer!);
    settle(sim);
    sim.run(1_000);
    for (const key of ['quiet', 'busy']) put(sim, writer!, key, 'after');
    sim.run(1_000);
    const resumed = (key: string) => trial.logs.find(log => log.key === key && !log.isOver)!;
    const told = (key: string) => resumed(key).told.map(({ value, isGap }) => [value, isGap]);
    expect(told('quiet')).to.deep.equal([['after', false]]);
    expect(told('busy')).to.deep.equal([
      ['far away', true],
      ['after', false],
    ]);
  });

  it('reports a deletion that was collected while the observer was down', () => {
    const config = { replicas: { deletedMs: 2_000, repairMs: 1_000 } };
    const sim = grow(5, { seed: 2, degree: 3, slotCount: SLOT_COUNT, config });
    const trial = new ObserveTrial(sim, 3, ['key']);
    const [observer, writer] = sim.members;
    put(sim, writer!, 'key', 'there');
    const log = trial.observe(observer!, 'key');
    sim.run(500);
    sim.crash(observer!);
    settle(sim);
    put(sim, writer!, 'key', null);
    const isForgotten = () => sim.livePeers.every(host => !host.peer?.keeper?.items.get('key'));
    expect(sim.runUntil(isForgotten, 60_000)).to.equal(true);
    trial.comeBack(observer!);
    settle(sim);
    sim.run(2_000);
    put(sim, writer!, 'key', 'again');
    sim.run(2_000);
    const resumed = trial.logs.at(-1)!;
    expect(log.told.map(({ value }) => value)).to.deep.equal(['there']);
    expect(resumed.told.map(({ value, isGap }) => [value, isGap])).to.deep.equal([
      [null, true],
      ['again', false],
    ]);
    expect(get(sim, writer!, 'key')).to.equal('again');
  });

  it('reports a gap when a key was created, deleted and collected while the observer was away', () => {
    const config = { replicas: { deletedMs: 2_000, repairMs: 1_000 } };
    const sim = grow(6, { seed: 1, degree: 3, slotCount: SLOT_COUNT, config, hasCodec: isLong });
    const trial = new ObserveTrial(sim, 3, ['key']);
    const [observer, writer, other] = sim.members;
    const isForgotten = () => sim.livePeers.every(host => !host.peer?.keeper?.items.get('key'));
    // Deletions that are forgotten before somebody observes the key are no gap.
    for (const value of ['old', null]) put(sim, writer!, 'key', value);
    expect(sim.runUntil(isForgotten, 60_000)).to.equal(true);
    const cut = trial.observe(observer!, 'key');
    const back = trial.observe(other!, 'key');
    sim.run(500);
    sim.crash(other!);
    settle(sim);
    sim.partition([[observer!.id]]);
    sim.run(LEASE_MS);
    for (const value of ['missed', null]) put(sim, writer!, 'key', value);
    expect(sim.runUntil(isForgotten, 60_000)).to.equal(true);
    sim.heal();
    trial.comeBack(other!);
    settle(sim);
    sim.run(END_MS);
    put(sim, writer!, 'key', 'again');
    sim.run(1_000);
    expect(back.told).to.deep.equal([]);
    for (const { told } of [cut, trial.logs.at(-1)!]) {
      expect(told.map(({ value, isGap }) => [value, isGap])).to.deep.equal([['again', true]]);
    }
  });

  it('reports every key without a gap, although the values total 10 MB', () => {
    const sim = grow(2, { seed: 1, slotCount: SLOT_COUNT, hasCodec: false });
    const [observer, writer] = sim.members;
    const keys = Array.from({ length: 10 }, (_, i) => `key ${i}`);
    const trial = new ObserveTrial(sim, 3, keys);
    for (const key of keys) put(sim, writer!, key, 'x'.repeat(1_000_000));
    const logs = keys.map(key => trial.observe(observer!, key));
    sim.run(1_000);
    for (const key of keys) put(sim, writer!, key, 'y'.repeat(1_000_000));
    sim.run(1_000);
    const told = logs.map(log => log.told.map(({ value, isGap }) => `${value?.[0]} ${isGap}`));
    expect(told).to.deep.equal(keys.map(() => ['x false', 'y false']));
    expect(observer!.peer!.counters.get('observe.overflow')).to.equal(undefined);
  });

  /** Changes messages of observation, and nothing else. */
  const tampered = (seeds: readonly number[], tamper: () => Tamper): string[] => {
    for (const seed of seeds) {
      const { trial } = storm(seed, 3, tamper());
      const faults = [...trial.check(), ...trial.checkEnd()];
      if (faults.length > 0) return faults;
    }
    return [];
  };

  it('fails the checker when an owner omits changes', () => {
    const faults = tampered([1, 2], () => {
      let count = 0;
      return (_, __, message) => {
        const isTold = message.type === 'route.forward' && message.trail.length === 1;
        if (!isTold || message.payload.type !== 'observe.changes') return message;
        const changes = message.payload.changes.map(change => {
          if (change.type !== 'version' || !change.version || ++count % 3 > 0) return change;
          // A later one is not known to be missing then.
          const version = { ...change.version, counter: change.version.counter - 1 };
          return { ...change, version };
        });
        return { ...message, payload: { ...message.payload, changes } };
      };
    });
    expect(faults.join('\n')).to.include('not told');
  });

  it('fails the checker when an owner reports an uncommitted version', () => {
    const faults = tampered([1, 2], () => (_, __, message) => {
      if (message.type !== 'route.forward' || message.payload.type !== 'observe.changes') {
        return message;
      }
      const changes = message.payload.changes.map(change => {
        if (change.type !== 'version' || !change.version) return change;
        return { ...change, version: { ...change.version, counter: change.version.counter + 1 } };
      });
      return { ...message, payload: { ...message.payload, changes } };
    });
    expect(faults.join('\n')).to.include('before it was committed');
  });
});
