import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { PeerConfig } from '../../../src/core/peer/contract.ts';
import {
  Simulation,
  type Random,
  type PeerMessage,
  type SimulatedPeer,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import { conflictsOf, founders, goOn, untilOne, type Conflict } from './networks.ts';
import { AUTO, bytes, expectAll, get, put, text } from './helpers.ts';
import { isLong, long, sample } from '../../support/scale.ts';

/**
 * Goal: networks of one name that were founded apart become one, and no value that was acknowledged
 * in either is lost unless that was reported. Method: a network that is split from its very
 * beginning, so that each side founds a ring of its own; values are written on both; then the cut
 * ends, in calm or while peers crash, come back and sleep; in the end all peers must be of one
 * network, the older one unless the other is much larger, on one ring, and every value there, or told as
 * a conflict.
 */
type World = {
  readonly sim: Simulation;
  /** The identities on each side of the cut; the first side was founded first. */
  readonly sides: readonly (readonly PeerId[])[];
  readonly conflicts: Conflict[];
};
type Options = {
  readonly seed: number;
  readonly sizes: readonly number[];
  readonly degree?: number;
  /** Of all but the first side. */
  readonly otherTerms?: { readonly degree: number; readonly slotCount: number };
  readonly config?: PeerConfig;
  readonly hasCodec?: boolean;
  readonly tamper?: NonNullable<SimulationOptions['tamper']>;
  readonly network?: NonNullable<SimulationOptions['network']>;
};

/** Lets the younger networks of these scenarios displace older ones. */
const SETTLED: PeerConfig = { settledMs: 5_000 };

function foundApart({ seed, sizes, degree = 4, otherTerms, ...rest }: Options): World {
  const sim = new Simulation({ seed, degree, slotCount: 16, hasManyFounders: true, ...rest });
  let count = 0;
  const sides = sizes.map(size =>
    Array.from({ length: size }, () => `peer-${String(++count).padStart(4, '0')}` as PeerId),
  );
  const conflicts = conflictsOf(sim);
  sim.partition(sides);
  for (const [i, side] of sides.entries()) {
    if (i > 0 && otherTerms) sim.terms = otherTerms;
    for (const peer of side) {
      expect(sim.addPeer(AUTO).id).to.equal(peer);
      sim.run(peer === side[0] ? 1_000 : 150);
    }
  }
  // While they are apart the whole cannot be perfect; the sides have time to be.
  sim.run(8_000);
  expect(founders(sim), 'each side is a network of its own').to.have.length(sizes.length);
  return { sim, sides, conflicts };
}

function oneOf({ sim, sides }: World, side: number): SimulatedPeer {
  const members = sim.members.filter(host => sides[side]?.includes(host.id));
  return sim.random.pick(members);
}

function fillSide(world: World, side: number, count: number): Map<string, string> {
  const written = new Map<string, string>();
  for (let i = 0; i < count; i++) {
    const [key, value] = [`key-${side}-${i}`, `value-${side}-${i}`];
    put(world.sim, oneOf(world, side), key, value);
    written.set(key, value);
  }
  return written;
}

/** `either`: so few of the older one may be there when they meet that the younger one stays. */
function expectOne(
  { sim, sides }: World,
  peerCount = sides.flat().length,
  stays: 0 | 1 | 'either' = 0,
): void {
  const may = stays === 'either' ? sides : [sides[stays]];
  expect(untilOne(sim, peerCount)).to.be.oneOf(may.map(side => side?.[0]));
  expect(sim.memberCount).to.equal(peerCount);
}

/** Both values, in order: the same however often, and in whatever order, it is asked. */
const KEEP_BOTH: PeerConfig = {
  onLineageConflict: (_key, mine, theirs) => {
    const all = new Set(
      [mine ? text(mine) : '', theirs ? text(theirs) : ''].flatMap(one => one.split('+')),
    );
    all.delete('');
    return bytes([...all].sort().join('+'));
  },
};

/** Crashes, returns, restarts and sleep, for as many rounds. */
function storm(sim: Simulation, random: Random, roundCount: number): number {
  const down: SimulatedPeer[] = [];
  let crashCount = 0;
  for (let i = 0; i < roundCount; i++) {
    sim.run(random.between(100, 1_500));
    const dice = random.next();
    const host = sim.livePeers.length > 0 ? random.pick(sim.livePeers) : null;
    if (host && dice < 0.35 && down.length < 3) {
      sim.crash(host, random.pick(['lost', 'prefix'] as const));
      down.push(host);
      crashCount += 1;
    } else if (dice < 0.7 && down.length > 0) {
      const [back] = down.splice(random.below(down.length), 1);
      if (back) sim.restart(back);
    } else if (host && dice < 0.8) sim.restart(host);
    else if (host && dice < 0.9) sim.pause(host, random.between(300, 3_000));
  }
  for (const host of down) sim.restart(host);
  return crashCount;
}

/** The key of a transaction of one item, by whatever would bring its value; null for all else. */
function writtenKey(payload: Extract<PeerMessage, { type: 'route.forward' }>['payload']) {
  if (payload.type === 'transaction.prepare') return payload.plan.items[0]?.key ?? null;
  return payload.type === 'transaction.decide' ? (payload.outcome.items[0]?.key ?? null) : null;
}
describe('networks of one name that were founded apart (simulated)', () => {
  for (const [degree, seed] of sample([
    [4, 2],
    [3, 1],
    [5, 3],
  ] as const)) {
    it(`merge into the older one, with all values of both (degree ${degree}, seed ${seed})`, () => {
      const world = foundApart({ seed, degree, sizes: [4, 4] });
      const expected = new Map([...fillSide(world, 0, 12), ...fillSide(world, 1, 12)]);
      world.sim.heal();
      expectOne(world);
      expectAll(world.sim, expected);
      expect(world.conflicts).to.deep.equal([]);
    });
  }

  for (const [degree, seed] of [
    [3, 11],
    [4, 12],
    [5, 13],
    [5, 24],
    [4, 15],
    [4, 38],
  ] as const) {
    const declare = seed === 12 ? it : long(it);
    declare(`merge while peers crash and restart (degree ${degree}, seed ${seed})`, () => {
      const world = foundApart({ seed, degree, sizes: [5, 5], hasCodec: isLong });
      const { sim } = world;
      const random = sim.random.fork();
      const written = new Map([...fillSide(world, 0, 10), ...fillSide(world, 1, 10)]);
      const shared = new Map<string, string[]>();
      for (let i = 0; i < 4; i++) {
        shared.set(`shared-${i}`, [`${i}-a`, `${i}-b`]);
        put(sim, oneOf(world, 0), `shared-${i}`, `${i}-a`);
        put(sim, oneOf(world, 1), `shared-${i}`, `${i}-b`);
      }
      let isWriting = true;
      let count = 0;
      const write = (): void => {
        if (!isWriting) return;
        const host = sim.anyMember(random);
        const [key, value] = [`late-${++count}`, `${count}`];
        const onResult = ({ type }: { type: string }): void => {
          if (type === 'written') written.set(key, value);
        };
        if (host) sim.call(host, { type: 'put', key, value: bytes(value) }, onResult, 3_000);
        sim.after(random.between(20, 150), write);
      };
      const earlyCount = written.size;
      sim.heal();
      write();
      expect(storm(sim, random, 20), 'crashes').to.be.above(2);
      isWriting = false;
      expectOne(world, 10, 'either');
      const isOlder = founders(sim)[0] === world.sides[0]?.[0];
      sim.run(4_000);
      expect(written.size, 'written while it went on').to.be.above(earlyCount);
      expectAll(world.sim, written);
      for (const [key, values] of shared) {
        const [theirs = '', mine = ''] = isOlder ? values : values.toReversed();
        expect(get(sim, sim.random.pick(sim.members), key), key).to.equal(theirs);
        expect(world.conflicts).to.deep.include({ key, mine, theirs });
      }
    });
  }

  it('merge although their degrees and slot counts differ (seed 4)', () => {
    const otherTerms = { degree: 5, slotCount: 32 };
    const world = foundApart({ seed: 4, degree: 3, sizes: [4, 5], otherTerms });
    const expected = new Map([...fillSide(world, 0, 10), ...fillSide(world, 1, 20)]);
    world.sim.heal();
    expectOne(world);
    expectAll(world.sim, expected);
    for (const host of world.sim.members) {
      expect(host.peer?.keeper?.placement.degree).to.equal(3);
    }
  });

  it('merge when there are three of them (seed 5)', () => {
    const world = foundApart({ seed: 5, sizes: [3, 3, 3] });
    const expected = new Map([0, 1, 2].flatMap(side => [...fillSide(world, side, 8)]));
    world.sim.heal();
    expectOne(world);
    expectAll(world.sim, expected);
  });

  it('redirect a merge whose target has itself merged into a third network (seed 1)', () => {
    const world = foundApart({ seed: 1, degree: 3, sizes: [2, 4, 5], config: SETTLED });
    const { sim, sides } = world;
    const [oldest = [], second = [], youngest = []] = sides;
    const expected = fillSide(world, 0, 20);
    // The oldest is much the smallest, and begins to give way to the youngest.
    sim.partition([[...oldest, ...youngest], second]);
    const isClosing = (): boolean =>
      sim.members.some(({ id, peer }) => oldest.includes(id) && peer?.keeper?.isClosing);
    expect(sim.runUntil(isClosing, 25_000), 'gives way').to.equal(true);
    sim.partition([oldest, [...youngest, ...second]]);
    const isGone = (): boolean =>
      sim.members
        .filter(({ id }) => youngest.includes(id))
        .every(({ peer }) => peer?.ring.state.terms?.founder === second[0]);
    expect(sim.runUntil(isGone, 60_000), 'the youngest has given way itself').to.equal(true);
    sim.heal();
    expectOne(world, 11, 1);
    expectAll(world.sim, expected);
  });

  it('resolve conflicting keys with onLineageConflict (seed 6)', () => {
    const world = foundApart({ seed: 6, sizes: [4, 4], config: KEEP_BOTH });
    for (let i = 0; i < 6; i++) {
      put(world.sim, oneOf(world, 0), `shared-${i}`, `${i}-a`);
      put(world.sim, oneOf(world, 1), `shared-${i}`, `${i}-b`);
    }
    put(world.sim, oneOf(world, 0), 'same', 'same');
    put(world.sim, oneOf(world, 1), 'same', 'same');
    world.sim.heal();
    expectOne(world);
    for (let i = 0; i < 6; i++) expectAll(world.sim, new Map([[`shared-${i}`, `${i}-a+${i}-b`]]));
    expectAll(world.sim, new Map([['same', 'same']]));
    expect(world.conflicts.map(({ key }) => key)).to.not.include('same');
  });

  it('restore no deleted key, and report a value that meets a deletion as a conflict (seed 7)', () => {
    const world = foundApart({ seed: 7, sizes: [4, 4] });
    const { sim } = world;
    for (const side of [0, 1]) {
      put(sim, oneOf(world, side), 'both', `${side}`);
      put(sim, oneOf(world, side), `deleted-${side}`, 'x');
      put(sim, oneOf(world, side), `deleted-${side}`, null);
    }
    put(sim, oneOf(world, 1), 'both', null);
    put(sim, oneOf(world, 0), 'there', 'x');
    put(sim, oneOf(world, 0), 'there', null);
    put(sim, oneOf(world, 1), 'there', 'mine');
    sim.heal();
    expectOne(world);
    const absent = ['deleted-0', 'deleted-1', 'there'].map(key => [key, null] as const);
    expectAll(world.sim, new Map<string, string | null>([...absent, ['both', '0']]));
    expect(world.conflicts).to.deep.equal([{ key: 'there', mine: 'mine', theirs: null }]);
  });

  it('merge into the older one if the larger one was founded only recently (seed 15)', () => {
    const world = foundApart({ seed: 15, sizes: [1, 4] });
    const expected = fillSide(world, 0, 8);
    world.sim.heal();
    expectOne(world);
    expectAll(world.sim, expected);
  });

  it('report the lost partner of a merge, and recover closed slots by a continuation (seed 16)', () => {
    const world = foundApart({ seed: 16, sizes: [1, 2] });
    const { sim } = world;
    const older = fillSide(world, 0, 4);
    const expected = new Map<string, string | null>(fillSide(world, 1, 30));
    const [partner, survivor] = [oneOf(world, 0), oneOf(world, 1)];
    sim.heal();
    expect(sim.runUntil(() => survivor.peer?.keeper?.isClosing === true, 30_000)).to.equal(true);
    sim.crash(partner);
    sim.run(15_000);
    const absence = survivor.peer?.keeper?.awaited();
    expect(absence).to.deep.include({ reason: 'merge', peers: [partner.id] });
    const next = goOn(sim, survivor);
    for (const [key, value] of expected) expect(get(sim, next, key), key).to.equal(value);
    put(sim, next, 'key-1-0', 'changed');
    expected.set('key-1-0', 'changed');
    sim.run(10_000);
    sim.restart(partner);
    expectOne(world, 4);
    expectAll(world.sim, new Map([...older, ...expected]));
    expect(world.conflicts).to.deep.equal([]);
  });

  it('absorb an empty network without conflicts (seed 8)', () => {
    const world = foundApart({ seed: 8, sizes: [4, 3] });
    const expected = fillSide(world, 0, 8);
    world.sim.heal();
    expectOne(world);
    expectAll(world.sim, expected);
    expect(world.conflicts).to.deep.equal([]);
  });

  it('merge all values although single owners have missed writes (seed 12)', () => {
    let count = 0;
    let isApart = true;
    const world = foundApart({
      seed: 12,
      sizes: [4, 4],
      config: { replicas: { repairMs: 1_000_000 } },
      tamper: (_host, to, message) => {
        const key =
          isApart && message.type === 'route.forward' ? writtenKey(message.payload) : null;
        if (key === null || (to !== 'peer-0005' && to !== 'peer-0006')) return message;
        // Of each key a majority has it: only one of the two may miss it.
        if ((to === 'peer-0005') !== key.length % 2 > 0) return message;
        count += 1;
        return null;
      },
    });
    const { sim, sides } = world;
    const expected = new Map<string, string>();
    for (let i = 0; i < 40; i++) {
      const key = `key-${'x'.repeat(i % 2)}${i}`;
      put(sim, sim.members.find(({ id }) => id === sides[1]?.[3]) as SimulatedPeer, key, `${i}`);
      expected.set(key, `${i}`);
    }
    expect(count, 'writes lost').to.be.above(10);
    isApart = false;
    sim.heal();
    expectOne(world);
    expectAll(world.sim, expected);
  });

  it('take no old values from a peer that returns after the merge (seed 9)', () => {
    const world = foundApart({ seed: 9, sizes: [4, 5], hasCodec: isLong });
    const { sim, sides } = world;
    const expected = new Map<string, string | null>(fillSide(world, 1, 16));
    sim.run(3_000);
    const away = sim.members.find(host => host.id === sides[1]?.[3]) as SimulatedPeer;
    expect(away.peer?.keeper?.items.size, 'what it takes with it').to.be.above(0);
    sim.crash(away);
    sim.run(15_000);
    sim.heal();
    expectOne(world, 8);
    for (const [i, key] of [...expected.keys()].entries()) {
      const value = i % 2 === 0 ? null : 'new';
      expected.set(key, value);
      put(sim, sim.random.pick(sim.members), key, value);
    }
    sim.run(150_000); // Deletions are forgotten by then.
    sim.restart(away);
    expectOne(world, 9);
    expectAll(world.sim, expected);
    expect(world.conflicts).to.deep.equal([]);
  });

  it('merge only when a majority of the crashed younger network has returned (seed 10)', () => {
    const world = foundApart({ seed: 10, sizes: [4, 4], hasCodec: isLong });
    const { sim, sides } = world;
    const expected = new Map([...fillSide(world, 0, 6), ...fillSide(world, 1, 12)]);
    sim.run(3_000);
    const others = sim.members.filter(host => sides[1]?.includes(host.id));
    for (const host of others) sim.crash(host);
    sim.run(5_000);
    sim.heal();
    sim.run(20_000);
    const [first, ...rest] = others as [SimulatedPeer, ...SimulatedPeer[]];
    sim.restart(first);
    sim.run(30_000);
    expect(first.peer?.ring.state.terms?.founder, 'without a majority').to.equal(sides[1]?.[0]);
    expect(first.peer?.keeper?.items.size).to.be.above(0);
    for (const host of rest) {
      sim.restart(host);
      sim.run(5_000);
    }
    expectOne(world);
    expectAll(world.sim, expected);
  });

  it('keep the larger one when the lone founder of the older one returns briefly (seed 13)', () => {
    // He goes again in the middle of it, and comes back later.
    for (const visitMs of [4_500, 5_500, 8_000]) {
      const world = foundApart({ seed: 13, sizes: [1, 4], config: SETTLED, hasCodec: isLong });
      const { sim, sides } = world;
      const alone = fillSide(world, 0, 4);
      const expected = fillSide(world, 1, 16);
      const first = sim.members.find(({ id }) => id === sides[0]?.[0]) as SimulatedPeer;
      sim.crash(first);
      sim.heal();
      sim.run(10_000);
      sim.restart(first);
      sim.run(visitMs);
      sim.crash(first);
      sim.run(20_000);
      expect(founders(sim), `after ${visitMs} ms`).to.deep.equal([sides[1]?.[0]]);
      expectAll(world.sim, expected);
      put(sim, oneOf(world, 1), 'meanwhile', 'served');
      sim.restart(first);
      expectOne(world, 5, 1);
      expectAll(world.sim, new Map([...alone, ...expected, ['meanwhile', 'served']]));
      expect(world.conflicts).to.deep.equal([]);
    }
  });

  it('lose no value to collected deletions when tabs reload during the merge (seed 14)', () => {
    const replicas = { deletedMs: 2_000, repairMs: 1_000 };
    const network = { latency: { type: 'uniform', minMs: 20, maxMs: 60 } } as const;
    const world = foundApart({
      seed: 14,
      degree: 3,
      sizes: [3, 3],
      config: { replicas },
      network,
      hasCodec: isLong,
    });
    const { sim, sides } = world;
    for (let i = 0; i < 40; i++) {
      put(sim, oneOf(world, 0), `gone-${i}`, 'soon');
      put(sim, oneOf(world, 0), `gone-${i}`, null);
    }
    const expected = new Map<string, string>();
    const large = 'x'.repeat(60_000);
    for (let i = 0; i < 60; i++) {
      put(sim, oneOf(world, 1), `key-${i}`, large);
      expected.set(`key-${i}`, large);
    }
    sim.run(15_000);
    sim.heal();
    const others = sim.members.filter(({ id }) => sides[1]?.includes(id));
    const isClosed = (): boolean =>
      others.some(({ peer }) => [...(peer?.keeper?.slots() ?? [])].some(one => one.view.isClosed));
    sim.runUntil(isClosed, 30_000);
    for (const host of others) {
      sim.run(2_000);
      sim.restart(host);
    }
    expectOne(world);
    expectAll(world.sim, expected);
    expect(world.conflicts).to.deep.equal([]);
  });

  it('merge into the older one if it has its majority two seconds before its last tab returns', () => {
    const world = foundApart({ seed: 1, sizes: [4, 6], config: SETTLED });
    const { sim, sides } = world;
    const older = sim.members.filter(host => sides[0]?.includes(host.id));
    for (const host of older) sim.crash(host);
    sim.run(5_000);
    const last = older.pop()!;
    for (const host of older) sim.restart(host);
    sim.run(10_000);
    // Six are twice as many as three, but not as four.
    let isAsked = false;
    sim.onSend.push(
      (_, message) => (isAsked ||= message.type === 'lineage.ask' && message.size === 6),
    );
    sim.heal();
    expect(
      sim.runUntil(() => isAsked, 60_000),
      'the younger one asks',
    ).to.equal(true);
    sim.run(2_000);
    // The server names members of both networks. In this story the tab finds its own.
    for (const stranger of sides[1] ?? []) sim.block(last.id, stranger);
    sim.restart(last);
    sim.run(3_000);
    sim.heal();
    expectOne(world);
  });

  for (const seed of [4, 7, 11]) {
    const test = seed === 7 ? it : long(it);

    test(`keep serving in the younger one while the older one has no majority (seed ${seed})`, () => {
      const world = foundApart({ seed, sizes: [4, 4], config: SETTLED });
      const { sim, sides } = world;
      const older = fillSide(world, 0, 6);
      const expected = fillSide(world, 1, 6);
      sim.run(3_000);
      const others = sim.members.filter(host => sides[0]?.includes(host.id));
      for (const host of others) sim.crash(host);
      sim.run(5_000);
      sim.heal();
      const [first, ...rest] = others as [SimulatedPeer, ...SimulatedPeer[]];
      sim.restart(first);
      sim.run(30_000);
      put(sim, oneOf(world, 1), 'meanwhile', 'served');
      expect(get(sim, oneOf(world, 1), 'meanwhile')).to.equal('served');
      for (const host of rest) sim.restart(host);
      // The older one stays, even if it is asked while one of its peers knows just one other.
      expectOne(world, 8, 0);
      expectAll(world.sim, new Map([...older, ...expected, ['meanwhile', 'served']]));
    });
  }
});
