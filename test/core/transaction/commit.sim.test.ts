import { expect } from 'chai';
import { typeOf } from '../messaging/helpers.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import { PART_PREFIX } from '../../../src/core/replication/locks/part-prefix.ts';
import { textOf } from '../../../src/core/replication/locks/plan.ts';
import { compareVersions, type Version } from '../../../src/core/replication/content/version.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { anyone, bytes, get, grow, put, settle } from '../scenario/helpers.ts';
import { commit, finish, readAll } from './helpers.ts';
import { seedsTo } from '../../support/scale.ts';

const KEYS = ['x', 'y'] as const;

/** Six peers, and two keys that say who wrote them: nobody yet. */
function world(seed: number, lost: (message: PeerMessage) => boolean = () => false): Simulation {
  const tamper = (_: SimulatedPeer, __: unknown, message: PeerMessage) =>
    lost(message) ? null : message;
  const sim = grow(6, { seed, degree: 3, slotCount: 16, tamper });
  for (const key of KEYS) put(sim, anyone(sim), key, 'nobody');
  return sim;
}

function both(text: string): Record<string, string> {
  return Object.fromEntries(KEYS.map(key => [key, text]));
}

function values(sim: Simulation): (string | null)[] {
  return KEYS.map(key => get(sim, anyone(sim), key));
}

function ownersOf(sim: Simulation, key: string): SimulatedPeer[] {
  const keeper = anyone(sim).peer?.keeper;
  const slot = keeper?.placement.slotOf(key) ?? 0;
  return sim.members.filter(host => (host.peer?.keeper?.slot(slot)?.cells.size ?? 0) > 0);
}

describe('transactions among whole peers (simulated)', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(5)) {
    it(`commit exactly one of two concurrent writers of the same keys (seed ${seed})`, () => {
      const sim = world(seed);
      const [one, two] = sim.random.sample(sim.members, 2) as [SimulatedPeer, SimulatedPeer];
      const calls = [one, two].map((host, i) => {
        const items = readAll(sim, host, KEYS, both(`client ${i}`));
        return { host, items };
      });
      const results = calls.map(({ host, items }) => commit(sim, host, items));
      sim.run(11_000);
      const winners = results.flatMap(({ result }, i) => (result === 'committed' ? [i] : []));
      for (const { result } of results) expect(result).to.be.oneOf(['committed', 'conflict']);
      expect(winners.length).to.equal(1);
      expect(values(sim)).to.deep.equal(KEYS.map(() => `client ${winners[0]}`));
      finish(sim);
    });

    it(`allow no write skew (seed ${seed})`, () => {
      const sim = world(seed);
      const hosts = sim.random.sample(sim.members, 2);
      const calls = hosts.map((host, i) => ({
        host,
        items: readAll(sim, host, KEYS, { [KEYS[i]!]: 'skewed' }),
      }));
      const results = calls.map(({ host, items }) => commit(sim, host, items));
      sim.run(11_000);
      expect(results.filter(({ result }) => result === 'committed').length).to.be.at.most(1);
      expect(values(sim).filter(value => value === 'skewed').length).to.be.at.most(1);
      finish(sim);
    });
  }

  it('stay atomic when the manager crashes after any one of its messages', () => {
    const seen = new Set<string>();
    for (let nth = 1, isOver = false; !isOver; nth++) {
      const sim = world(nth);
      const manager = anyone(sim);
      const items = readAll(sim, manager, KEYS, both('manager'));
      let count = 0;
      let isCrashed = false;
      sim.onSend.push((host, message) => {
        const type = typeOf(message);
        if (host !== manager || !type.startsWith('transaction.') || ++count !== nth) return;
        seen.add(type);
        isCrashed = true;
        sim.after(0, () => sim.crash(manager));
        // Every other one comes back, and knows nothing of what it managed.
        if (nth % 2 === 0) sim.after(1_000, () => sim.restart(manager));
      });
      const call = commit(sim, manager, items);
      sim.run(2_000);
      isOver = !isCrashed;
      if (isOver) expect(call.result).to.equal('committed');
      settle(sim);
      finish(sim);
      const [x, y] = values(sim);
      expect(y, `x after message ${nth}`).to.equal(x);
      if (call.result === 'committed') expect(x, `after message ${nth}`).to.equal('manager');
    }
    expect([...seen]).to.include.members(['transaction.prepare', 'transaction.decide']);
  });

  it('pass their locks to an owner that joins between vote and decision', () => {
    let isHeld = false;
    const sim = world(1, message => isHeld && typeOf(message) === 'transaction.decide');
    const [owner] = ownersOf(sim, 'x');
    const manager = sim.members.find(host => !ownersOf(sim, 'x').includes(host))!;
    const items = readAll(sim, manager, KEYS, both('manager'));
    isHeld = true;
    const call = commit(sim, manager, items);
    sim.run(500);
    expect(call.result).to.equal('committed');
    sim.destroy(owner!);
    settle(sim);
    isHeld = false;
    expect(values(sim)).to.deep.equal(['manager', 'manager']);
    finish(sim);
  });

  it('have every vote on disk before it is sent', () => {
    const sim = grow(6, { seed: 6, degree: 3, slotCount: 16, writeMsMax: 50 });
    const early: string[] = [];
    let count = 0;
    sim.onSend.push((host, message) => {
      if (message.type !== 'route.forward' || message.trail.length !== 1) return;
      if (message.payload.type !== 'transaction.vote') return;
      count += 1;
      const name = textOf(message.payload.id);
      if (!host.store.get('transactions', PART_PREFIX + name)) early.push(`${host.id} on ${name}`);
    });
    for (let i = 0; i < 4; i++) put(sim, anyone(sim), 'x', `value ${i}`);
    expect(count).to.be.above(4);
    expect(early).to.deep.equal([]);
  });

  it('make an owner with damaged votes copy its cells again, at the first restart only', () => {
    const sim = world(7);
    const [owner] = ownersOf(sim, 'x') as [SimulatedPeer];
    const isPart = ({ key }: { key: string }): boolean => key.startsWith(PART_PREFIX);
    const parts = (): string[] =>
      [...owner.store.rows('transactions')].filter(isPart).map(row => row.key);
    const host = sim.members.find(other => other !== owner)!;
    const call = commit(sim, host, readAll(sim, host, KEYS, both('changed')));
    expect(sim.runUntil(() => parts().length > 0, 1_000)).to.equal(true);
    sim.crash(owner);
    for (const key of parts()) owner.store.damage('transactions', key);
    const learned: number[] = [];
    for (let i = 0; i < 2; i++) {
      sim.restart(owner);
      expect(sim.runUntil(() => (owner.peer?.keeper ?? null) !== null, 5_000)).to.equal(true);
      learned.push(owner.peer!.keeper!.cellsIn('learning').length);
      settle(sim);
      finish(sim);
    }
    expect(call.result).to.equal('committed');
    expect(learned[0], 'at first').to.be.above(0);
    expect(learned[1], 'and then').to.equal(0);
    expect(values(sim)).to.deep.equal(['changed', 'changed']);
  });

  it('release an inherited lock although the new owner gets no decision, because it asks', () => {
    let isHeld = false;
    let deaf: string | null = null;
    const tamper = (_: SimulatedPeer, to: string, message: PeerMessage): PeerMessage | null => {
      const type = typeOf(message);
      const isTold = message.type === 'route.forward' && type.startsWith('transaction.');
      const isOfEnd = type === 'transaction.decide' || type === 'transaction.resolve';
      return (isHeld && isOfEnd) || (to === deaf && isTold) ? null : message;
    };
    const sim = grow(6, { seed: 1, degree: 3, slotCount: 16, tamper });
    put(sim, anyone(sim), 'x', 'before');
    finish(sim);
    const owners = ownersOf(sim, 'x');
    const manager = sim.members.find(host => !owners.includes(host))!;
    const items = readAll(sim, manager, ['x'], { x: 'after' });
    isHeld = true;
    const call = commit(sim, manager, items);
    sim.run(500);
    expect(call.result).to.equal('committed');
    sim.destroy(owners.find(host => host !== manager)!);
    const isLocked = (host: SimulatedPeer): boolean =>
      host.peer!.keeper!.parts.locks.isWriteLocked('x');
    const heir = (): SimulatedPeer | undefined =>
      ownersOf(sim, 'x').find(host => !owners.includes(host) && isLocked(host));
    expect(sim.runUntil(() => heir() !== undefined, 30_000)).to.equal(true);
    const newcomer = heir()!;
    deaf = newcomer.id;
    isHeld = false;
    expect(
      sim.runUntil(() => !isLocked(newcomer), 10_000),
      'it has asked',
    ).to.equal(true);
    deaf = null;
    finish(sim);
    expect(get(sim, newcomer, 'x')).to.equal('after');
  });

  it('leave no lock if only an owner with a damaged store has received the prepare', () => {
    let only: SimulatedPeer | null = null;
    const hosts = new Map<string, SimulatedPeer>();
    const tamper = (host: SimulatedPeer, to: string, message: PeerMessage): PeerMessage | null => {
      hosts.set(host.id, host);
      const isHeard =
        !only || !typeOf(message).startsWith('transaction.') || hosts.get(to) === only;
      return isHeard ? message : null;
    };
    const sim = grow(6, { seed: 5, degree: 3, slotCount: 16, tamper });
    put(sim, anyone(sim), 'x', 'before');
    finish(sim);
    const [owner] = ownersOf(sim, 'x');
    const manager = sim.members.find(host => !ownersOf(sim, 'x').includes(host))!;
    const items = readAll(sim, manager, ['x'], { x: 'after' });
    only = owner!;
    commit(sim, manager, items);
    const keys = (): string[] => [...owner!.store.rows('transactions')].map(({ key }) => key);
    sim.runUntil(() => keys().some(key => key.startsWith('part ')), 2_000);
    expect(keys().map(key => key.split(' ')[0])).to.include('part');
    sim.crash(manager);
    sim.crash(owner!);
    for (const key of keys()) owner!.store.damage('transactions', key);
    sim.restart(owner!);
    only = null;
    sim.restart(manager);
    finish(sim);
    expect(get(sim, manager, 'x')).to.equal('before');
  });

  it('never let a read return the old value while the decision is delayed', () => {
    let isHeld = false;
    const sim = world(2, message => isHeld && typeOf(message) === 'transaction.decide');
    const [manager, reader] = sim.random.sample(sim.members, 2) as [SimulatedPeer, SimulatedPeer];
    const items = readAll(sim, manager, KEYS, both('manager'));
    isHeld = true;
    const call = commit(sim, manager, items);
    const found: string[] = [];
    sim.runUntil(() => call.result !== null, 1_000);
    expect(call.result).to.equal('committed');
    for (const key of KEYS) {
      sim.call(reader, { type: 'get', key, isLocal: false }, result => {
        found.push(result.type === 'value' ? new TextDecoder().decode(result.value!) : result.type);
      });
    }
    sim.run(1_000);
    expect(
      found.filter(text => text !== 'manager'),
      'nothing old is told',
    ).to.deep.equal([]);
    isHeld = false;
    sim.run(3_000);
    expect(found).to.deep.equal(['manager', 'manager']);
    finish(sim);
  });

  it('let sixteen writers of one key all succeed, with consecutive versions', () => {
    const sim = grow(8, { seed: 3, degree: 3, slotCount: 16 });
    const versions: Version[] = [];
    const begin = (host: SimulatedPeer, left: number): void => {
      if (left === 0) return;
      const value = bytes(`${host.id} ${left}`);
      sim.call(host, { type: 'put', key: 'hot', value }, result => {
        expect(result.type).to.equal('written');
        if (result.type === 'written') versions.push(result.version);
        begin(host, left - 1);
      });
    };
    for (const host of [...sim.members, ...sim.members]) begin(host, 5);
    sim.run(30_000);
    expect(versions).to.have.length(80);
    const sorted = [...versions].sort(compareVersions);
    expect(sorted.map(({ counter }) => counter)).to.deep.equal(versions.map((_, i) => i + 1));
    finish(sim);
  });

  it('fail with noMajority, and write nothing, when most owners are down', () => {
    const sim = grow(3, { seed: 4, degree: 3, slotCount: 16 });
    put(sim, anyone(sim), 'x', 'before');
    finish(sim);
    const [one, ...others] = sim.members as [SimulatedPeer, ...SimulatedPeer[]];
    for (const host of others) sim.crash(host);
    sim.run(3_000);
    const result = sim.await(one, { type: 'put', key: 'x', value: bytes('alone') }, 2_000);
    expect(result.type).to.equal('noMajority');
    for (const host of others) sim.restart(host);
    settle(sim);
    expect(get(sim, one, 'x')).to.equal('before');
    finish(sim);
  });
});
