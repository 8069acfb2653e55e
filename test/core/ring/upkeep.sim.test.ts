import { expect } from 'chai';
import type { PeerRef } from '../../../src/core/kernel/machine.ts';
import type { PeerConfig } from '../../../src/core/peer/contract.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import {
  at,
  fixOf,
  HandmadeWorld,
  idOf,
  perfectRing,
  PLACES,
  refOf,
  type Name,
} from './handmade-world.ts';

/*
 * What keeps a ring right besides joins: who comes next behind a lost predecessor, what a leaver, a
 * stranger or a late message may do, and how two rings become one. Clockwise stand o, p, r, s.
 */

/** Two that had a link have none any more, and get none. */
function part(world: HandmadeWorld, a: Name, b: Name): void {
  world.forbidLink(a, b);
  world.cutLink(a, b);
}

function expectPred(world: HandmadeWorld, name: Name, pred: Name): void {
  expect(world.state(name).pred.peer, `before ${name}`).to.equal(pred);
}

/** Merging as it is by itself, but nobody looks about without a reason. */
const NO_PATROL: PeerConfig = {
  merge: { isAutomatic: true, patrolMs: 1e9, probeMs: 1e9, probeMsMax: 1e9 },
};

/** Eight peers on one ring, and four of them that cannot hear the other four. */
function split(): { world: HandmadeWorld; groups: readonly (readonly Name[])[]; heal: () => void } {
  const groups = [
    ['a', 'c', 'e', 'g'],
    ['b', 'd', 'f', 'h'],
  ];
  const names = groups.flat().sort();
  const world = new HandmadeWorld({ config: NO_PATROL, allowsOverlap: true });
  world.grow(Object.fromEntries(names.map((name, i) => [name, (i + 0.5) / names.length])));
  world.run(3_000);
  const [here = [], there = []] = groups;
  const across = here.flatMap(one => there.map(other => [one, other] as const));
  for (const [one, other] of across) {
    world.hold(one, other);
    world.hold(other, one);
    world.forbidLink(one, other);
  }
  const heal = () => {
    for (const [one, other] of across) {
      world.release(one, other);
      world.release(other, one);
      world.allowLink(one, other);
    }
  };
  return { world, groups, heal };
}

function circle(world: HandmadeWorld, from: Name): Name[] {
  const met: Name[] = [];
  for (let name = from; !met.includes(name); name = world.state(name).succ.peer) met.push(name);
  return met;
}

/** Three that all leave, and of which each was refused twice by the next one. */
function allLeaving(): { world: HandmadeWorld; standings: () => string[] } {
  const world = perfectRing({ a: 0.1, b: 0.4, c: 0.7 });
  const names = ['a', 'b', 'c'];
  for (const name of names) world.leave(name);
  world.flow();
  const answers = [
    ['b', 'a'],
    ['c', 'b'],
    ['a', 'c'],
  ] as const;
  for (const [from, to] of answers) world.hold(from, to);
  for (const name of names) world.fire(name, 'ring.leave');
  world.flow();
  for (const [from, to] of answers) world.release(from, to);
  world.flow();
  const standings = (): string[] => names.map(name => world.state(name).standing);
  expect(standings(), 'each refuses the one before').to.deep.equal(names.map(() => 'leaving'));
  return { world, standings };
}

/**
 * Goal: what peers say too late, too early or by hearsay changes nothing that is theirs alone to
 * say. Method: whole peers, with every message that matters delivered by hand.
 */
describe('ring maintenance:', () => {
  it('an unreachable predecessor keeps its range if the peer before it vouches for it', () => {
    const world = perfectRing();
    part(world, 'p', 'r');
    world.flow();
    for (const name of ['o', 's'] as const) world.hold(name, 'p'); // p cannot be asked itself.
    world.run(1_000);
    expect(world.peer('r').detector.isSuspected(idOf('p'))).to.equal(true);
    expect(world.state('r').isPredSuspected, 'r believes o').to.equal(false);
    expect(world.count('r', 'ring.predAlive')).to.be.above(0);
    expectPred(world, 'r', 'p');
  });

  it('after a predecessor crashes, the nearest live peer replaces it, although a farther one asks first', () => {
    const world = perfectRing({ o: 0.1, c: 0.15, p: 0.2, r: 0.6, s: 0.8 });
    world.hold('c', 'r');
    part(world, 'o', 'c'); // o thinks that c is gone, and turns to the next.
    world.crash('p');
    const hasSpoken = () => world.state('r').predList.has(idOf('o'));
    for (let ms = 0; ms < 10_000 && !hasSpoken(); ms += 50) {
      world.run(50);
      expect(world.state('r').pred.peer, 'no range is taken').to.equal('p');
    }
    expect(hasSpoken(), 'o offers itself to r').to.equal(true);
    expect(world.claimants(0.13), 'c lives').to.deep.equal(['c']);
    world.release('c', 'r');
    world.run(5_000);
    expectPred(world, 'r', 'c');
    expect(world.claimants(0.13)).to.deep.equal(['c']);
  });

  it('after a predecessor crashes, a peer that had just joined before it replaces it at once', () => {
    const world = perfectRing();
    world.hold('p', 'r');
    world.join('c', 0.15, ['o']);
    world.run(300);
    expectPred(world, 'p', 'c');
    expect(world.state('r').chain[1]?.peer, 'r knows nothing of c').to.equal('o');
    world.crash('p');
    // Both have to notice, each for itself.
    const isLost = () => world.state('r').isPredSuspected && world.state('c').succ.peer === 'r';
    for (let ms = 0; ms < 10_000 && !isLost() && world.state('r').pred.peer !== 'c'; ms += 10) {
      world.run(10);
    }
    world.run(50);
    expectPred(world, 'r', 'c');
    expect(world.claimants(0.13)).to.deep.equal(['c']);
    world.settle();
  });

  it('a joiner whose predecessor closed before sending its chain still finds the next predecessor', () => {
    const world = perfectRing();
    world.hold('p', 'q');
    world.join('q', 0.4, ['s']);
    world.flow();
    world.close('p');
    world.run(100);
    expectPred(world, 'q', 'p');
    expect(world.state('o').succ.peer, 'o knows better').to.equal('q');
    world.lose('p', 'q');
    world.release('p', 'q');
    // Its next run tells q that the former one is over.
    world.rejoin('p', PLACES.p, ['s']);
    world.flow();
    expectPred(world, 'q', 'o');
    world.run(500);
    expect(world.state('p').standing).to.equal('member');
    world.settle();
  });

  it('a range gets no second owner when several peers cannot reach their predecessors', () => {
    const world = new HandmadeWorld();
    world.forbidLink('o', 'p');
    world.forbidLink('p', 't');
    world.found('m', 0.8);
    for (const [name, place] of Object.entries({ n: 0.6, o: 0.1, p: 0.2, t: 0.4 })) {
      world.join(name, place, name === 'p' || name === 't' ? ['n', 'm'] : ['m']);
      world.run(3_000);
    }
    part(world, 'p', 'n');
    for (let ms = 0; ms < 10_000; ms += 50) {
      world.run(50);
      expect(world.claimants(0.15)).to.have.length.at.most(1);
    }
  });

  it('a returning peer soon repeats a join request that was lost', () => {
    const world = perfectRing();
    world.close('p');
    world.run(500);
    world.hold('p', 'o');
    world.rejoin('p', PLACES.p, ['o']);
    world.run(10);
    expect(world.underWay('p', 'o')).to.include('route.forward');
    world.lose('p', 'o');
    world.release('p', 'o');
    world.run(500);
    expect(world.state('p').standing).to.equal('member');
    world.settle();
  });

  it('a false suspicion leaves the range unchanged, and ends when messages arrive', () => {
    const world = perfectRing();
    world.hold('p', 'r');
    world.run(700); // Or it would suspect all of them at the same moment, and be isolated.
    for (const name of ['o', 's'] as const) world.hold(name, 'r');
    for (let ms = 0; ms < 4_000 && !world.state('r').isPredSuspected; ms += 50) world.run(50);
    expect(world.state('r').isPredSuspected).to.equal(true);
    expect(world.peer('r').detector.isSuspected(idOf('p'))).to.equal(true);
    expect(world.claimants(0.15)).to.deep.equal(['p']);
    for (const name of ['o', 's', 'p'] as const) world.release(name, 'r');
    world.flow();
    expect(world.peer('r').detector.isSuspected(idOf('p'))).to.equal(false);
    expect(world.state('r').isPredSuspected).to.equal(false);
    world.settle();
  });

  it('a peer that has lost all others stays isolated until all of them ask to rejoin', () => {
    const world = perfectRing();
    for (const name of ['o', 'r', 's'] as const) world.crash(name);
    world.run(10_000);
    expect(world.state('p').standing, 'there may be a ring elsewhere').to.equal('isolated');
    world.rejoin('o', PLACES.o, ['p']);
    world.rejoin('r', PLACES.r, ['p']);
    world.flow();
    expect(world.state('p').standing, 's may be there still').to.equal('isolated');
    world.rejoin('s', PLACES.s, ['p']);
    world.flow();
    expect(world.state('p').standing).to.equal('member');
    world.settle();
  });

  it('a peer is not isolated if all others restart and rejoin through it at once', () => {
    const world = perfectRing();
    for (const name of ['o', 'r', 's'] as const) world.crash(name);
    for (const name of ['o', 'r', 's'] as const) world.rejoin(name, PLACES[name], ['p']);
    world.flow();
    expect(world.state('p').standing).to.equal('member');
    world.settle(1_500);
  });

  it('a joiner ignores a held succLeaving from an earlier run of its successor', () => {
    const world = perfectRing();
    world.hold('q', 's');
    world.join('q', 0.4, ['s']);
    world.openLink('q', 'r');
    world.say('r', 'q', { type: 'ring.succLeaving', succ: refOf(world, 's') });
    world.flow();
    expect(world.state('q').standing).to.equal('joining');
    world.close('r');
    world.rejoin('r', PLACES.r, ['s']);
    world.openLink('r', 'q');
    world.flow();
    world.release('q', 's');
    world.run(5_000);
    expect(world.state('q').succ.peer).to.equal('r');
    world.settle();
  });

  it('a lookup avoids a suspected peer', () => {
    const world = perfectRing();
    world.hold('r', 'p');
    while (!world.peer('p').detector.isSuspected(idOf('r'))) world.run(50);
    expect(world.hasLink('p', 'r')).to.equal(true);
    const lookup = world.lookup('p', 0.7); // Between r and s: usually r is the way.
    world.flow();
    expect(lookup.result).to.deep.include({ type: 'found', owner: refOf(world, 's') });
    world.release('r', 'p');
    world.settle();
  });

  it('an unanswered lookup is retried over another route', () => {
    const world = perfectRing();
    world.hold('o', 'r');
    const lookup = world.lookup('o', 0.7); // By r at first; p would do as well.
    world.flow();
    expect(lookup.result).to.equal(null);
    world.run(1_000);
    expect(world.peer('o').detector.isSuspected(idOf('r'))).to.equal(false);
    expect(lookup.result).to.deep.include({ type: 'found', owner: refOf(world, 's') });
    world.release('o', 'r');
    world.settle();
  });

  it('a follower whose predNoMore was lost expires', () => {
    const world = perfectRing();
    world.hold('p', 'r');
    world.join('q', 0.4, ['r']);
    world.openLink('p', 'q');
    world.flow();
    expect(world.state('p').succ.peer).to.equal('q');
    expect(world.underWay('p', 'r')).to.include('ring.predNoMore');
    world.lose('p', 'r');
    world.release('p', 'r');
    world.run(500);
    expect([...world.state('r').predList.keys()]).to.have.members(['p', 'q']);
    world.run(10_000);
    expect(world.faults()).to.deep.equal([]);
  });

  it('a joiner that asks for an occupied position gets another one', () => {
    const world = perfectRing();
    world.join('q', PLACES.r, ['s']);
    world.flow();
    expect(world.state('q').self.position).to.not.equal(at(PLACES.r));
    world.settle();
    const places = ['o', 'p', 'q', 'r', 's'].map(name => refOf(world, name).position);
    expect(new Set(places).size).to.equal(5);
  });

  it('an owner that is left alone does not use a joiner as successor before it has joined', () => {
    const world = perfectRing({ p: PLACES.p, r: PLACES.r });
    world.hold('r', 'q');
    world.join('q', 0.4, ['r']);
    world.flow();
    expectPred(world, 'r', 'q');
    world.close('p');
    world.flow();
    expect(world.state('r').succ.peer, 'q may have got another place').to.equal('r');
    const { nonce } = world.peek('r', 'q', 'ring.joinOk');
    world.lose('r', 'q');
    world.say('q', 'r', { type: 'ring.placeRefused', nonce });
    world.deliverAll('q', 'r');
    expectPred(world, 'r', 'r'); // All is its own again.
    world.release('r', 'q');
    world.rejoin('p', PLACES.p, ['r']);
    world.rejoin('q', 0.4, ['r']);
    world.settle();
  });

  it('a departed peer disappears from successor lists that go around the whole ring', () => {
    const world = perfectRing();
    const gone = { peer: idOf('q'), incarnation: 1, position: at(0.7) }; // Between r and s.
    const of = (name: Name): PeerRef => refOf(world, name);
    const [o, p, r, s] = [of('o'), of('p'), of('r'), of('s')];
    const words: readonly [Name, Name, PeerRef, PeerRef[]][] = [
      ['p', 'o', p, [r, gone, s]],
      ['r', 'p', r, [gone, s, o]],
      ['s', 'r', s, [o, p, gone]],
      ['o', 's', o, [p, r, gone]],
    ];
    for (const [by, to, src, successors] of words) {
      world.say(by, to, { type: 'ring.successors', src, successors, hopsLeft: 0 });
    }
    world.run(10_000);
    for (const name of ['o', 'p', 'r', 's'] as const) {
      expect(
        world.state(name).successors.map(ref => ref.peer),
        name,
      ).not.to.include('q');
    }
  });

  it('a joiner that is suspected when its request arrives gets no position', () => {
    const world = perfectRing();
    world.hold('o', 'p'); // The way of the request from s to r.
    for (const name of ['o', 'p'] as const) world.hold(name, 'r');
    world.join('q', 0.4, ['s']);
    world.openLink('q', 'r');
    const request = world.peek('q', 's', 'route.forward');
    world.lose('q', 's');
    for (const name of ['o', 'p'] as const) world.release(name, 'r');
    world.release('o', 'p');
    world.crash('q');
    while (!world.peer('r').detector.isSuspected(idOf('q'))) world.run(50);
    world.say('s', 'r', { ...request, trail: [...request.trail, idOf('s')] });
    world.hold('r', 's');
    world.deliverAll('s', 'r');
    expectPred(world, 'r', 'p');
    const answers = world.messages('r', 's').filter(({ type }) => type === 'route.answer');
    expect(answers).to.have.length(1);
    expect(answers[0]).to.deep.include({ request: null });
    world.release('r', 's');
    world.settle();
  });

  it('a joiner ignores a joinOk with another nonce', () => {
    const world = perfectRing();
    world.hold('r', 'q');
    world.hold('s', 'q');
    world.join('q', 0.4, ['r']);
    world.openLink('q', 's');
    world.flow();
    const answer = world.peek('r', 'q', 'ring.joinOk');
    const forged = { ...answer, nonce: answer.nonce + 1, succ: refOf(world, 's') };
    const joined = { ...answer.joined, position: at(0.7) };
    // As if s had answered a former run of q, which asked for another place.
    expect(() => world.say('s', 'q', { ...forged, joined })).to.not.throw();
    world.deliverAll('s', 'q');
    expect(world.state('q').standing).to.equal('joining');
    world.release('r', 'q');
    world.release('s', 'q');
    world.settle();
    expect(refOf(world, 'q').position).to.equal(at(0.4));
  });

  it('a goodbye closes the gap without a timeout', () => {
    const world = perfectRing();
    world.close('p');
    world.flow();
    expectPred(world, 'r', 'o');
    expect(world.state('o').succ.peer).to.equal('r');
    expect(world.claimants(0.15)).to.deep.equal(['r']);
  });

  it('a leaving peer gives up its range as soon as it asks to leave', () => {
    const world = perfectRing();
    for (const name of ['o', 'p', 's'] as const) world.hold(name, 'r'); // No answer reaches it.
    expect(world.claimants(0.5)).to.deep.equal(['r']);
    world.leave('r');
    expect(world.claimants(0.5)).to.deep.equal([]);
    world.flow();
    expectPred(world, 's', 'p');
    expect(world.claimants(0.5)).to.deep.equal(['s']);
    for (const name of ['o', 'p', 's'] as const) world.release(name, 'r');
    world.settle();
  });

  it('a peer that restarts in another network does not connect the two rings', () => {
    const world = new HandmadeWorld({ allowsOverlap: true }).grow({ a: 0.1, b: 0.5 });
    world.found('x', 0.8);
    // The newcomer learns that a is its predecessor, but reaches only the next run of a.
    world.holdOpenings();
    world.join('n', 0.3, ['b']);
    world.flow();
    world.close('a');
    world.rejoin('a', 0.2, ['x']);
    world.flow();
    world.openLink('n', 'a');
    world.run(20_000);
    const successors = ['a', 'x', 'b', 'n'].map(name => world.state(name).succ);
    expect(successors).to.deep.equal(['x', 'a', 'n', 'b'].map(name => refOf(world, name)));
  });

  it('messages in the name of an earlier run of a peer are ignored', () => {
    const world = perfectRing();
    const former = refOf(world, 'p');
    world.crash('p');
    world.run(5_000);
    world.settle();
    world.rejoin('p', 0.4, ['s']);
    world.settle();
    expect(refOf(world, 'p').incarnation).to.equal(former.incarnation + 1);
    // Somebody that has not heard of it yet says that the former run follows it.
    world.say('o', 'p', { type: 'ring.newSucc', src: former, successors: [] });
    const fix = fixOf(former);
    world.say('o', 's', fix);
    world.say('p', 'r', fix);
    world.flow();
    for (const name of ['p', 's', 'r'] as const) {
      expect(world.count(name, 'ring.strangeSource'), name).to.equal(1);
    }
    expect(world.faults()).to.deep.equal([]);
    expect(world.state('r').pred.incarnation).to.equal(former.incarnation + 1);
  });

  it('a fix from a peer that skips the predecessor is answered with the closer successor', () => {
    const world = perfectRing();
    const src = refOf(world, 'o');
    world.hold('r', 'o');
    world.say('o', 'r', fixOf(src));
    world.deliverAll('o', 'r');
    expect(world.peek('r', 'o', 'ring.fixOk').closer).to.deep.equal(refOf(world, 'p'));
    world.release('r', 'o');
    world.settle();
  });

  it('a peer that restarts before it is suspected can join at a new position', () => {
    const world = perfectRing();
    world.crash('p');
    world.rejoin('p', 0.4, ['r']);
    world.settle(8_000);
    expect(refOf(world, 'p')).to.deep.include({ incarnation: 2, position: at(0.4) });
    expect(world.claimants(0.15)).to.deep.equal(['p']);
  });

  it('a late link to an earlier run does not replace the link to the current run', () => {
    const world = perfectRing();
    world.crash('p');
    world.run(5_000);
    world.rejoin('p', 0.4, ['s']);
    world.settle();
    const { links } = world.peer('r');
    expect(links.incarnation(idOf('p'))).to.equal(2);
    world.lateLink('r', 'p', 1);
    expect(links.incarnation(idOf('p'))).to.equal(2);
    expect(world.count('r', 'link.staleIncarnation')).to.equal(1);
  });

  it('a peer that tryMerge names does not become successor before it has answered', () => {
    const world = perfectRing();
    const ghost = { peer: idOf('ghost'), incarnation: 1, position: at(0.3) };
    world.say('s', 'p', {
      type: 'ring.tryMerge',
      cpred: refOf(world, 's'),
      csucc: ghost,
      depth: 2,
    });
    world.flow();
    expect(world.state('p').succ.peer).to.equal('r');
    world.run(10_000);
    expect(world.faults()).to.deep.equal([]);
  });

  it('two rings merge after one link opens between them', () => {
    const world = new HandmadeWorld({ config: NO_PATROL, allowsOverlap: true });
    const rings = [
      ['a', 'b', 'e', 'f'],
      ['c', 'd', 'g', 'h'],
    ];
    for (const names of rings) {
      const [first = ''] = names;
      names.forEach((name, i) => {
        const place = ('abcdefgh'.indexOf(name) + 0.5) / 8;
        // Two parts of one network.
        if (i === 0) world.found(name, place, 'a');
        else world.join(name, place, [first]);
        world.run(2_000);
      });
      expect(circle(world, first)).to.have.length(4);
    }
    world.openLink('a', 'c');
    world.settle(4_000);
    expect(circle(world, 'a')).to.have.length(8);
  });

  it('the two sides of a network partition merge when lost peers answer again', () => {
    const { world, groups, heal } = split();
    world.run(8_000); // Links last longer than that.
    for (const group of groups) {
      expect(circle(world, group[0] ?? '').sort(), 'a ring of its own').to.deep.equal(group);
    }
    heal();
    world.flow();
    const walks = groups.flat().filter(name => world.peer(name).ring.merger.passive.length > 0);
    expect(walks, 'nobody is given up that has answered').to.deep.equal([]);
    world.settle(8_000);
  });

  it('a lost peer that answers again gets a mergeLookup at once', () => {
    const world = new HandmadeWorld({ config: NO_PATROL });
    world.grow({ a: 0.1, b: 0.25, c: 0.4, d: 0.55, e: 0.7, f: 0.85 });
    world.run(3_000);
    world.hold('d', 'a');
    const isLost = () =>
      world.peer('a').ring.merger.passive.some(({ ref }) => ref.peer === idOf('d'));
    for (let ms = 0; ms < 10_000 && !isLost(); ms += 50) world.run(50);
    expect(isLost()).to.equal(true);
    world.hold('a', 'd');
    world.release('d', 'a');
    world.flow();
    expect(world.underWay('a', 'd')).to.include('ring.mergeLookup');
  });

  it('a mergeLookup is sent to the peer before its target, and not to the target', () => {
    const world = perfectRing({ a: 0.1, b: 0.25, c: 0.4, d: 0.55, e: 0.7, f: 0.85 });
    for (const name of ['b', 'c', 'd', 'e'] as const) world.hold('a', name);
    world.say('f', 'a', {
      type: 'ring.mergeLookup',
      target: refOf(world, 'e'),
      via: [],
      trail: [idOf('e'), idOf('f')],
      depth: 1,
    });
    world.flow();
    const isTold = (name: Name) => world.underWay('a', name).includes('ring.mergeLookup');
    expect(['b', 'c', 'd', 'e'].filter(isTold)).to.deep.equal(['d']);
  });

  it('all peers stay members after the whole machine has slept', () => {
    for (const places of [
      { a: 0.1, b: 0.5 },
      { a: 0.1, b: 0.5, c: 0.8 },
    ]) {
      const world = perfectRing(places);
      world.run(7_000);
      world.nowMs += 60_000; // The machine stands still: nothing happens anywhere.
      for (let i = 0; i < 100; i++) {
        world.run(50);
        for (const name of Object.keys(places)) {
          expect(world.state(name).standing, name).to.equal('member');
        }
      }
    }
  });

  it('a leave completes although the only other peer closes or crashes before it answers', () => {
    for (const go of ['close', 'crash'] as const) {
      const world = perfectRing({ a: 0.1, b: 0.5 });
      world.hold('a', 'b');
      world.leave('a');
      world[go]('b');
      world.run(10_000);
      expect(world.state('a').standing, go).to.equal('gone');
    }
  });

  it('a late leave request of an earlier run does not take the range of the current run', () => {
    const world = new HandmadeWorld({ allowsOverlap: true });
    world.grow({ o: 0.1, l: 0.3, s: 0.5, t: 0.7, u: 0.9 });
    world.run(5_000);
    world.hold('s', 'l');
    world.run(1_700); // Who leaves suspects its successor, and asks by way of t, which stands still.
    world.hold('l', 't');
    world.leave('l');
    const leave = world.messages('l', 't').find(({ type, ...rest }) => {
      return type === 'route.forward' && JSON.stringify(rest).includes('ring.leave');
    });
    expect(leave, 'the request').to.not.equal(undefined);
    world.lose('l', 't');
    world.release('l', 't');
    world.release('s', 'l');
    world.run(6_000);
    world.leave('o');
    world.run(6_000);
    world.rejoin('l', 0.3, ['s']);
    world.run(6_000);
    world.say('t', 's', { ...leave, ideal: null, trail: [idOf('l'), idOf('t')] } as PeerMessage);
    world.deliverAll('t', 's');
    expect(world.claimants(0.25)).to.deep.equal(['l']);
  });

  it('the last two peers leave together, and one hands over to the other', () => {
    const world = perfectRing({ a: 0.1, b: 0.5 });
    world.leave('a');
    world.leave('b');
    world.run(200);
    const standings = ['a', 'b'].map(name => world.state(name).standing);
    expect(standings, 'one has it all').to.include('member');
    expect(standings, 'and the other has gone').to.include('gone');
    world.run(1_000);
    for (const name of ['a', 'b']) {
      expect(world.state(name).standing, name).to.be.oneOf(['handedOver', 'gone']);
    }
  });

  it('five peers that leave together finish within three seconds, without overlapping ranges', () => {
    const places = { a: 0.1, b: 0.3, c: 0.5, d: 0.7, e: 0.9 };
    const world = perfectRing(places);
    for (const name of Object.keys(places)) world.leave(name);
    world.run(3_000);
    for (const name of Object.keys(places)) {
      expect(world.state(name).standing, name).to.be.oneOf(['handedOver', 'gone']);
    }
  });

  it('a leaving peer with an unanswered leave request takes over no other range', () => {
    const { world, standings } = allLeaving();
    world.hold('b', 'c');
    world.fire('b', 'ring.leave');
    world.fire('a', 'ring.leave');
    world.flow();
    expect(standings(), 'b has asked again').to.deep.equal(['leaving', 'leaving', 'leaving']);
    world.release('b', 'c');
    world.flow();
    expect(standings(), 'c stays, and has its range').to.deep.equal(['leaving', 'gone', 'member']);
  });

  it('a late refusal of an earlier leave request does not let a peer take over another range', () => {
    const { world, standings } = allLeaving();
    // c asks, and so refuses b; that answer is slow.
    world.hold('a', 'b');
    world.hold('c', 'a');
    world.hold('c', 'b');
    for (const name of ['a', 'c', 'b']) world.fire(name, 'ring.leave');
    world.flow();
    world.release('c', 'a');
    world.flow();
    world.fire('b', 'ring.leave');
    world.flow();
    expect(standings(), 'c takes b over').to.deep.equal(['leaving', 'leaving', 'member']);
    world.deliver('c', 'b', 'route.answer');
    world.release('a', 'b');
    world.flow();
    expect(standings(), 'b takes nobody over').to.deep.equal(['leaving', 'leaving', 'member']);
    world.release('c', 'b');
    world.run(5_000);
    expect(standings()).to.deep.equal(['gone', 'gone', 'gone']);
  });

  it('the answer to a new run follows the trail instead of a link to the earlier run', () => {
    const world = perfectRing({ a: 0.1, b: 0.3, c: 0.5, d: 0.7 });
    world.openLink('a', 'c');
    world.crash('a');
    world.hold('c', 'b');
    const trail = [idOf('a'), idOf('b')];
    const rest = { request: 7, root: null, ideal: null, only: null, trail, incarnation: 2 };
    const payload = { type: 'routing.lookup' } as const;
    world.say('b', 'c', { type: 'route.forward', key: at(0.45), payload, ...rest });
    world.deliverAll('b', 'c');
    expect(world.underWay('c', 'b'), 'the way it came').to.include('route.answer');
  });
});
