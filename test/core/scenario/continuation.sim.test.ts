import { expect } from 'chai';
import type { Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { PeerConfig } from '../../../src/core/peer/contract.ts';
import { Simulation, type PeerOptions, type SimulatedPeer } from '../../../src/simulation/index.ts';
import { conflictsOf, founderOf, founders, goOn, ONE_MS, untilOne } from './networks.ts';
import { AUTO, bytes, expectAll, fill, get, put, settle, text } from './helpers.ts';
import { nextId } from '../../snapshots/world.ts';
import { isLong, long, sample, seedsTo } from '../../support/scale.ts';

/**
 * Goal: who is left without a majority goes on in a network of its own, and when the others are back
 * all become one again: nothing that was confirmed on either side is lost, what only one side has
 * changed is as that side wants it, and what both have changed is told. Method: peers crash without a word, so that
 * no slot has a majority; a peer that is left goes on with a copy of its store, beside the former one, as a
 * page does; both sides write; the others come back; in the end there must be one network with every value.
 */

function world(
  seed: number,
  size: number,
  config: PeerConfig = {},
  degree = 4,
  { peer = AUTO, hasCodec = true }: { peer?: PeerOptions; hasCodec?: boolean } = {},
) {
  const sim = new Simulation({ seed, degree, slotCount: 16, config, hasCodec });
  const conflicts = conflictsOf(sim);
  for (let i = 0; i < size; i++) {
    sim.addPeer(peer);
    sim.run(300);
  }
  settle(sim);
  return { sim, conflicts, founder: founders(sim)[0] };
}

/** Each peer has only a part of the keys, and no standby copy of the others. */
function spreadWorld(seed: number, size: number, config: PeerConfig = {}, degree = 4) {
  return world(seed, size, config, degree, { peer: { placement: 'spread' } });
}

describe('a continuation without the majority (simulated)', () => {
  for (const seed of sample([1, 2, 3])) {
    it(`has all values, and merges its changes back when the other peer returns (seed ${seed})`, () => {
      const { sim, conflicts, founder } = world(seed, 2);
      const expected = new Map<string, string | null>(fill(sim, 30));
      const [second, first] = sim.members as [SimulatedPeer, SimulatedPeer];
      sim.crash(second);
      sim.run(5_000);
      const alone = goOn(sim, first);
      for (const [key, value] of expected) expect(get(sim, alone, key), key).to.equal(value);
      const keys = [...expected.keys()];
      for (const key of keys.slice(0, 5)) {
        put(sim, alone, key, 'changed');
        expected.set(key, 'changed');
      }
      for (const key of keys.slice(5, 10)) {
        put(sim, alone, key, null);
        expected.set(key, null);
      }
      put(sim, alone, 'new', 'here');
      expected.set('new', 'here');
      sim.run(90_000); // Deletions are forgotten by then.
      sim.restart(second);
      expect(untilOne(sim)).to.equal(founder);
      expectAll(sim, expected);
      expect(conflicts).to.deep.equal([]);
    });
  }

  it('reports keys that both sides have changed as conflicts, and keeps one-sided changes (seed 4)', () => {
    const keepBoth: PeerConfig = {
      onLineageConflict: (_key, mine, theirs) =>
        bytes([mine ? text(mine) : '', theirs ? text(theirs) : ''].sort().join('+')),
    };
    const { sim, conflicts, founder } = world(4, 4, keepBoth);
    const expected = new Map<string, string | null>(fill(sim, 30));
    const keys = [...expected.keys()];
    const [cutOff, ...others] = sim.members as [SimulatedPeer, ...SimulatedPeer[]];
    sim.partition([[cutOff.id], others.map(({ id }) => id)]);
    sim.run(5_000);
    // The new peer must find itself on the side of the one that it goes on from.
    const alone = goOn(sim, cutOff);
    sim.partition([[cutOff.id, alone.id], others.map(({ id }) => id)]);
    const [other] = others as [SimulatedPeer];
    for (const key of keys.slice(0, 4)) put(sim, alone, key, 'alone');
    for (const key of keys.slice(2, 6)) put(sim, other, key, 'together');
    put(sim, alone, keys[6] as string, null);
    put(sim, other, keys[7] as string, null);
    const changed = ['alone', 'alone', 'alone+together', 'alone+together', 'together', 'together'];
    changed.forEach((value, i) => expected.set(keys[i] as string, value));
    for (const i of [6, 7]) expected.set(keys[i] as string, null);
    sim.heal();
    expect(untilOne(sim)).to.equal(founder);
    expectAll(sim, expected);
    expect(new Set(conflicts.map(({ key }) => key))).to.deep.equal(new Set(keys.slice(2, 4)));
  });

  it('keeps a new peer out of the blocked network, even if that peer cannot link to the continuation', () => {
    const { sim, founder } = world(1, 4, { hasRelays: false });
    const [asked, neighbour, ...gone] = sim.members.toReversed() as [SimulatedPeer, SimulatedPeer];
    const unlink = (a: PeerId, b: PeerId): void => {
      sim.block(a, b);
      sim.block(b, a);
    };
    for (const host of gone) sim.crash(host);
    sim.run(5_000);
    unlink(nextId(sim), neighbour.id);
    const first = goOn(sim, asked);
    const isAsked = (): boolean => asked.peer!.ring.state.sendsAwayUntilMs > 0;
    expect(sim.runUntil(isAsked, ONE_MS), 'the two networks meet').to.equal(true);
    sim.run(500);
    // The new peer's place is in the neighbour's range.
    const position = (neighbour.peer!.ring.state.self.position - 1) as Id;
    const arrived = sim.addPeer({ ...AUTO, position });
    unlink(arrived.id, first.id);
    sim.run(3_000);
    expect(founderOf(arrived)).to.not.equal(founder);
  });

  for (const seed of isLong ? [5, 6, 7, 19] : [5]) {
    it(`merges with the continuation of another survivor, and later with the former network (seed ${seed})`, () => {
      const { sim, conflicts, founder } = world(seed, 4);
      const expected = new Map<string, string | null>(fill(sim, 30));
      const keys = [...expected.keys()];
      const [a, b, ...gone] = sim.members.toReversed() as [
        SimulatedPeer,
        SimulatedPeer,
        ...SimulatedPeer[],
      ];
      for (const host of gone) sim.crash(host);
      sim.run(5_000);
      const [first, second] = [goOn(sim, a), goOn(sim, b)];
      put(sim, first, keys[0] as string, 'changed');
      expected.set(keys[0] as string, 'changed');
      // The younger one gives way, and needs a new place. In the former network, where the two others still wait, it
      // could neither read nor write, nor would its page know that it has to go on from there.
      const hasMoved = (): boolean => ![undefined, second.id].includes(founderOf(second));
      expect(sim.runUntil(hasMoved, ONE_MS), 'the younger one gives way').to.equal(true);
      expect([first, second].map(founderOf), 'the two become one').to.deep.equal([
        first.id,
        first.id,
      ]);
      sim.run(5_000);
      put(sim, second, keys[1] as string, 'changed later');
      expected.set(keys[1] as string, 'changed later');
      for (const [key, value] of expected) expect(get(sim, first, key), key).to.equal(value);
      for (const host of gone) sim.restart(host);
      expect(untilOne(sim)).to.equal(founder);
      expectAll(sim, expected);
      expect(conflicts).to.deep.equal([]);
    });
  }

  it('merges into the former network, even after more peers have joined the continuation (seed 8)', () => {
    const { sim, conflicts, founder } = world(8, 2, { settledMs: 0 });
    const expected = new Map<string, string | null>(fill(sim, 30));
    const [second, first] = sim.members as [SimulatedPeer, SimulatedPeer];
    sim.crash(second);
    sim.run(5_000);
    const alone = goOn(sim, first);
    sim.run(10_000); // Who cannot decide anything sends newcomers away by then.
    const joined = Array.from({ length: 4 }, () => {
      const host = sim.addPeer(AUTO);
      sim.run(2_000);
      return host;
    });
    const isWithIt = (host: SimulatedPeer): boolean => founderOf(host) === alone.id;
    expect(joined.filter(isWithIt).length, 'newcomers').to.be.above(2);
    const [key] = [...expected.keys()] as [string];
    put(sim, joined.find(isWithIt) as SimulatedPeer, key, 'changed');
    expected.set(key, 'changed');
    sim.restart(second);
    expect(untilOne(sim)).to.equal(founder);
    expectAll(sim, expected);
    expect(conflicts).to.deep.equal([]);
  });

  for (const seed of seedsTo(2)) {
    it(`refuses reads of keys without a copy, and its writes to them win the merge (seed ${seed})`, () => {
      const { sim, conflicts, founder } = spreadWorld(seed, 8, {
        replicas: { deletedMs: 4_000, repairMs: 2_000 },
      });
      const expected = new Map<string, string | null>(fill(sim, 40));
      const [last, ...gone] = sim.members.toReversed() as [SimulatedPeer, ...SimulatedPeer[]];
      for (const host of gone) sim.crash(host);
      sim.run(15_000);
      const alone = goOn(sim, last);
      const read = (key: string) => sim.await(alone, { type: 'get', key, isLocal: false }).type;
      const unknown = [...expected.keys()].filter(key => read(key) === 'noMajority');
      expect(unknown.length).to.be.within(6, 34);
      for (const [key, value] of expected) {
        if (!unknown.includes(key)) expect(get(sim, alone, key), key).to.equal(value);
      }
      expect(alone.peer?.keeper?.awaited()).to.include({ reason: 'no-copy', share: 0 });
      const changed = unknown.slice(0, 6);
      const replaced = changed.map(key => ({ key, theirs: expected.get(key) }));
      changed.forEach((key, i) => expected.set(key, i % 2 ? null : 'new'));
      for (const key of changed) put(sim, alone, key, expected.get(key) ?? null);
      sim.run(20_000); // Other deletions are forgotten by then.
      for (const key of changed) expect(get(sim, alone, key), key).to.equal(expected.get(key));
      for (const host of gone) sim.restart(host);
      expect(untilOne(sim)).to.equal(founder);
      expectAll(sim, expected);
      expect(conflicts.map(({ key, theirs }) => ({ key, theirs }))).to.have.deep.members(replaced);
    });
  }

  it('keeps the changes of a visitor that was left without any replica (seed 9)', () => {
    const sim = new Simulation({ seed: 9, slotCount: 16, hasCodec: isLong });
    const all = Array.from({ length: 6 }, () => {
      const host = sim.addPeer({ ...AUTO, role: 'auto' });
      sim.run(700);
      return host;
    });
    const expected = new Map<string, string | null>(fill(sim, 20));
    sim.run(5_000);
    const [last, ...gone] = all.toReversed() as [SimulatedPeer, ...SimulatedPeer[]];
    const founder = founderOf(last);
    for (const host of gone) sim.crash(host);
    sim.run(10_000);
    expect(last.peer?.keeper?.awaited().share).to.equal(1);
    const alone = goOn(sim, last);
    [...expected.keys()].forEach((key, i) => expected.set(key, i % 2 ? null : 'new'));
    for (const [key, value] of expected) put(sim, alone, key, value);
    for (const host of gone) sim.restart(host);
    expect(untilOne(sim)).to.equal(founder);
    expectAll(sim, expected);
  });

  it('takes the copies of all remaining peers, which all list the missing owners (seed 3)', () => {
    const { sim } = spreadWorld(3, 8);
    const expected = fill(sim, 40);
    const owners = sim.members[0]?.peer?.keeper?.slot(0)?.view.owners ?? [];
    const gone = sim.members.filter(({ id }) => owners.slice(0, 3).includes(id));
    for (const host of gone) sim.crash(host);
    sim.run(15_000);
    for (const { id, peer } of sim.members) {
      expect(peer?.keeper?.awaited().peers, id).to.have.members(gone.map(host => host.id));
    }
    const outsider = sim.members.find(({ id }) => !owners.includes(id)) as SimulatedPeer;
    const alone = goOn(sim, outsider);
    for (const [key, value] of expected) expect(get(sim, alone, key), key).to.equal(value);
  });

  it('merges with the former network when all peers restart together (seed 4)', () => {
    const { sim, founder } = spreadWorld(4, 5);
    const expected = new Map<string, string | null>(fill(sim, 20));
    const all = [...sim.members];
    const last = all.at(-1) as SimulatedPeer;
    for (const host of all.slice(0, -1)) sim.crash(host);
    sim.run(10_000);
    put(sim, goOn(sim, last), 'key-0', 'alone');
    expected.set('key-0', 'alone');
    sim.crash(last);
    sim.run(5_000);
    for (const host of all) sim.restart(host);
    expect(untilOne(sim)).to.equal(founder);
    expectAll(sim, expected);
  });

  it('does not merge into a former network of which some slots are blocked', () => {
    let partlyBlockedCount = 0;
    // The former network can decide about a merge only where the slot of that decision keeps its majority.
    for (const other of [1, 2, 3]) {
      const { sim, founder } = spreadWorld(1, 5, {}, 3);
      const all = sim.members;
      const left = [all[other], all[4]] as SimulatedPeer[];
      for (const host of all) if (!left.includes(host)) sim.crash(host);
      sim.run(8_000);
      const shares = left.map(host => host.peer?.keeper?.awaited().share ?? 0);
      if (shares.some(share => share === 0 || share === 1)) continue;
      partlyBlockedCount += 1;
      const [first, second] = left.map(host => goOn(sim, host)) as [SimulatedPeer, SimulatedPeer];
      const isOne = (): boolean =>
        founderOf(first) !== undefined && founderOf(first) === founderOf(second);
      expect(sim.runUntil(isOne, ONE_MS), 'the two become one').to.equal(true);
      expect(founderOf(first)).to.not.equal(founder);
    }
    expect(partlyBlockedCount).to.be.above(0);
  });

  for (const degree of sample([4, 3, 5])) {
    // `days.sim.test.ts` loses no confirmed change in random continuations of pages.
    long(it)(
      `loses no confirmed write without a reported conflict, in random scenarios (degree ${degree})`,
      () => {
        const stormCountMax = isLong ? 8 : 4;
        let stormCount = 0;
        for (let seed = 1; seed <= 8 && stormCount < stormCountMax; seed++) {
          if (storm(seed, degree)) stormCount += 1;
        }
        expect(stormCount, 'storms').to.be.above(3);
      },
    );
  }
});

/**
 * Half of a few peers vanish, some of the others go on, all write, and come back one after the other. False when
 * enough were left.
 */
function storm(seed: number, degree: number): boolean {
  const replicas = { deletedMs: 4_000, repairMs: 2_000 };
  const size = 2 + (seed % 4);
  const { sim, conflicts, founder } = world(seed, size, { replicas }, degree, { hasCodec: isLong });
  const { random } = sim;
  const keys = Array.from({ length: 10 }, (_, i) => `key-${i}`);
  /** What each key may have in the end: the last that was confirmed, and what may have been written since. */
  const expected = new Map(keys.map(key => [key, new Set<string | null>([null])]));
  let count = 0;
  const write = (host: SimulatedPeer): void => {
    const key = random.pick(keys);
    const value = `${++count}`;
    const result = sim.await(host, { type: 'put', key, value: bytes(value) }, 2_500);
    if (result.type === 'written') expected.set(key, new Set([value]));
    else expected.get(key)?.add(value);
  };
  for (let i = 0; i < 20; i++) write(random.pick(sim.members));
  const all = [...sim.members];
  const gone = random.sample(all, Math.ceil(all.length / 2));
  for (const host of gone) sim.crash(host, random.pick(['lost', 'prefix'] as const));
  sim.run(random.between(2_000, 6_000));
  const isStuck = (host: SimulatedPeer): boolean => (host.peer?.keeper?.awaited().share ?? 0) > 0;
  if (!all.some(isStuck)) return false; // Nobody would go on.
  const next: SimulatedPeer[] = [];
  for (const host of all) {
    if (gone.includes(host) || !isStuck(host) || (next.length > 0 && random.next() < 0.4)) continue;
    next.push(goOn(sim, host));
  }
  // Where several go on, each for itself, they have to find each other before they see the same.
  const isOne = (): boolean => {
    const [one, ...others] = new Set(next.map(founderOf));
    return others.length === 0 && one !== undefined && one !== founder;
  };
  expect(sim.runUntil(isOne, ONE_MS), 'those that go on become one').to.equal(true);
  sim.run(3_000);
  for (let i = 0; i < 12; i++) write(random.pick(next));
  sim.run(random.between(0, 20_000));
  for (const host of gone) {
    sim.restart(host);
    sim.run(random.between(0, 4_000));
  }
  expect(untilOne(sim)).to.equal(founder);
  sim.run(3_000);
  for (const [key, may] of expected) {
    const value = get(sim, random.pick(sim.members), key);
    const isTold = conflicts.some(one => one.key === key);
    if (!isTold) expect([...may], `${key} (seed ${seed})`).to.include(value);
  }
  return true;
}
