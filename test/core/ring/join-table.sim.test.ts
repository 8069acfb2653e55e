import { expect } from 'chai';
import {
  at,
  HandmadeWorld,
  idOf,
  perfectRing,
  PLACES,
  type Call,
  type Name,
} from './handmade-world.ts';

/*
 * The interleavings of a join, C1 to C17, each with its own order of messages.
 * Clockwise stand o, p, then the joiners (q, or q1 and q2), then r, then s; r gives a part of its
 * range away, p is to follow the joiner.
 *
 * Claims are checked after every delivered message by the world itself.
 */

/** Where the joiners stand, and a place in the range that each takes. */
const Q = 0.4;
const IN_Q = 0.3;
const Q1 = 0.3;
const Q2 = 0.45;
const IN_Q1 = 0.25;
const IN_Q2 = 0.4;
const IN_P = 0.15;

/** q's request has been granted by r; the answer is under way, and stays so. */
function granted(world: HandmadeWorld, joiner: Name = 'q', place = Q): void {
  world.hold('r', joiner);
  world.join(joiner, place, ['r']);
  world.flow();
  expect(world.underWay('r', joiner)).to.include('ring.joinOk');
  expectPlace(world, 'r', { pred: joiner });
}

function expectPlace(
  world: HandmadeWorld,
  name: Name,
  place: { pred?: Name; succ?: Name; followers?: readonly Name[] },
): void {
  const { pred, succ, predList, standing } = world.state(name);
  expect(standing, `${name}'s standing`).to.equal('member');
  if (place.pred !== undefined) expect(pred.peer, `before ${name}`).to.equal(place.pred);
  if (place.succ !== undefined) expect(succ.peer, `after ${name}`).to.equal(place.succ);
  if (!place.followers) return;
  expect([...predList.keys()], `followers of ${name}`).to.have.members([...place.followers]);
}

function expectFound(call: Call, owner: Name): void {
  const { result } = call;
  if (result?.type !== 'found') throw new Error(`a lookup ended with ${result?.type ?? 'nothing'}`);
  expect(result.owner.peer, 'owner').to.equal(owner);
}

/** Lets time pass, and makes sure that all the while only these answer for the place. */
function runClaimed(
  world: HandmadeWorld,
  place: number,
  allowed: readonly (Name | null)[],
  durationMs: number,
): void {
  for (let ms = 0; ms < durationMs; ms += 50) {
    world.run(50);
    expect(world.claimants(place).join() || null, `who answers for ${place}`).to.be.oneOf([
      ...allowed,
    ]);
  }
}

/** Whether a request for a place is on its way from one to the other. */
function isJoinUnderWay(world: HandmadeWorld, from: Name, to: Name): boolean {
  return world
    .messages(from, to)
    .some(message => message.type === 'route.forward' && message.payload.type === 'ring.join');
}

/** JOIN reaches a peer that is not responsible: it is handed on, and nobody is told to go there. */
function reachesAnother(contact: Name): void {
  const world = perfectRing();
  world.join('q', Q, [contact]);
  world.hold('r', 'q');
  world.flow();
  // The owner made the link to the joiner itself, by way of whoever had handed the request on.
  expect(world.hasLink('q', 'r')).to.equal(true);
  expect(world.peek('r', 'q', 'ring.joinOk')).to.deep.include({
    joined: world.state('r').pred,
    pred: world.state('p').self,
    succ: world.state('r').self,
  });
  world.release('r', 'q');
  world.settle();
  expectPlace(world, 'q', { pred: 'p', succ: 'r', followers: ['p'] });
}

/**
 * q wished for a place near r, and r has chosen one for it that is farther off: the answer is under
 * way, and stays so.
 */
function grantedElsewhere() {
  const world = perfectRing();
  world.hold('r', 'q');
  world.join('q', 0.55, ['r']);
  const fixed = world.peek('q', 'r', 'route.forward');
  world.lose('q', 'r');
  if (fixed.payload.type !== 'ring.join') throw new Error(fixed.payload.type);
  const request = { ...fixed, payload: { ...fixed.payload, isFixed: false } };
  world.say('q', 'r', request);
  world.flow();
  const { joined } = world.peek('r', 'q', 'ring.joinOk');
  expect(joined.position, 'before the wish').to.be.within(at(0.35), at(0.5));
  expectPlace(world, 'r', { pred: 'q' });
  return { world, request };
}

/** Two joiners in r's range, the nearer one first; the other's request waits at that one. */
function nearerFirst(): HandmadeWorld {
  const world = perfectRing();
  granted(world, 'q2', Q2);
  world.join('q1', Q1, ['r']);
  world.flow();
  expect(isJoinUnderWay(world, 'r', 'q2'), 'the request goes on to q2').to.equal(true);
  return world;
}

/** Both are members, and both tell p so: nothing of that has arrived. */
function bothTellP(): HandmadeWorld {
  const world = nearerFirst();
  world.openLink('q1', 'p'); // So that the word of neither depends on the other.
  world.openLink('q2', 'p');
  world.hold('q1', 'p');
  world.hold('q2', 'p');
  world.release('r', 'q2');
  world.flow();
  expectPlace(world, 'q2', { pred: 'q1', succ: 'r', followers: ['p', 'q1'] });
  expectPlace(world, 'q1', { pred: 'p', succ: 'q2', followers: ['p'] });
  expectPlace(world, 'p', { succ: 'r' });
  expect(world.underWay('q1', 'p')).to.include('ring.newSucc');
  expect(world.underWay('q2', 'p')).to.include('ring.newSucc');
  return world;
}

function expectBothPlaced(world: HandmadeWorld): void {
  world.release('q1', 'p');
  world.release('q2', 'p');
  world.settle();
  expectPlace(world, 'p', { succ: 'q1' });
  expectPlace(world, 'q1', { pred: 'p', succ: 'q2' });
  expectPlace(world, 'q2', { pred: 'q1', succ: 'r' });
}

/** p and q cannot have a link: p follows r, and is a branch of it. */
function branch(): HandmadeWorld {
  const world = perfectRing();
  world.forbidLink('p', 'q');
  world.join('q', Q, ['r']);
  runClaimed(world, IN_Q, ['r', null, 'q'], 1_000);
  runClaimed(world, IN_Q, ['q'], 30_000);
  expectPlace(world, 'p', { succ: 'r' });
  expectPlace(world, 'q', { pred: 'p', succ: 'r' });
  expectPlace(world, 'r', { pred: 'q', followers: ['p', 'q'] });
  return world;
}

/** r gave q a place, and q has taken it; what q tells p is under way. */
function telling(): HandmadeWorld {
  const world = perfectRing();
  world.openLink('p', 's'); // So that p is not cut off by what follows.
  granted(world);
  world.hold('q', 'p');
  world.release('r', 'q');
  world.flow();
  expectPlace(world, 'q', { pred: 'p', succ: 'r', followers: ['p'] });
  expect(world.underWay('q', 'p')).to.include('ring.newSucc');
  return world;
}

/**
 * The acceptor is gone right after its answer; q and p both turn to s, in this order. Claims never
 * overlap: with its answer r has told s that q comes before it now, so s waits for q's word, however
 * early p's comes.
 */
function acceptorDies(first: Name, second: Name): void {
  const world = perfectRing();
  world.hold('r', 'q');
  world.join('q', Q, ['s']);
  world.flow();
  world.deliver('r', 'q', 'ring.joinOk');
  world.hold('q', 'p');
  world.crash('r');
  world.hold(second, 's');
  const didAsk = () => world.state('s').predList.has(idOf(first));
  for (let ms = 0; ms < 8_000 && !didAsk(); ms += 50) world.run(50);
  expect(didAsk(), `${first} has told s`).to.equal(true);
  world.release(second, 's');
  world.release('q', 'p');
  world.settle();
  expectPlace(world, 's', { pred: 'q', followers: ['q'] });
  expectPlace(world, 'p', { succ: 'q' });
}

/**
 * Goal: every interleaving of the join table ends as the table says, and no two peers claim the
 * same identifiers on the way there. Method: whole peers, with every message delivered by hand.
 */
describe('the interleavings of a join (p precedes the joiner q, r is the owner of its range, s follows r)', () => {
  it('C1: a request that reaches another peer is forwarded to the owner, which dials the joiner', () => {
    reachesAnother('p');
    reachesAnother('o');
    reachesAnother('s');
  });

  /**
   * Our owner says "later" when its predecessor is in doubt: what it would give away begins there.
   * The table asks for its successor, which has no part in that step; if it is lost, too, the joiner
   * gets a list of successors that is shorter by one.
   */
  it('C2: an owner that suspects its predecessor answers joinLater, and grants the retry', () => {
    const world = perfectRing();
    world.crash('p');
    world.run(700); // Or it would suspect all of them at the same moment, and be isolated.
    world.hold('o', 'r');
    world.hold('s', 'r');
    while (!world.state('r').isPredSuspected) world.run(50);
    world.join('q', Q, ['r']);
    world.deliver('q', 'r', 'route.forward');
    expect(world.peek('r', 'q', 'route.answer').payload.type).to.equal('ring.joinLater');
    expectPlace(world, 'r', { pred: 'p' });
    world.deliverAll('r', 'q');
    expect(world.hasTimer('q', 'ring.join'), 'q asks again').to.equal(true);
    world.release('o', 'r');
    world.release('s', 'r');
    world.settle();
    expectPlace(world, 'q', { pred: 'o', succ: 'r' });
  });

  /** The owner begins to leave while the link to the joiner is being made. */
  it('C2: an owner that has begun to leave grants no position when the link to the joiner opens', () => {
    const world = perfectRing();
    world.holdOpenings();
    world.join('q', Q, ['s']);
    world.flow();
    world.hold('r', 's'); // Its request to leave is under way.
    world.leave('r');
    world.connect('q', 'r');
    expect(world.underWay('r', 'q'), 'no place is given').to.not.include('ring.joinOk');
    world.release('r', 's');
    for (let i = 0; i < 100 && world.state('q').standing !== 'member'; i++) {
      world.run(100);
      if (world.isConnecting('q', 's')) world.connect('q', 's');
    }
    expectPlace(world, 'q', { succ: 's' });
  });

  /** Who is still joining keeps the request until it has a place, and then answers it. */
  it('C2: a peer that is itself joining holds a request until it has its position', () => {
    const world = perfectRing();
    granted(world, 'q2', Q2);
    world.join('q1', Q1, ['q2']);
    world.flow();
    expect(world.state('q2').standing).to.equal('joining');
    expect(world.underWay('q2', 'q1')).to.deep.equal([]);
    world.hold('q2', 'q1');
    world.deliver('r', 'q2', 'ring.joinOk');
    world.flow();
    expect(world.peek('q2', 'q1', 'ring.joinOk').succ.peer).to.equal('q2');
    for (const name of ['r', 'q2'] as const) world.release(name, name === 'r' ? 'q2' : 'q1');
    world.settle();
  });

  it('C3: the joiner nearer to r comes first, and admits the other joiner itself', () => {
    const world = nearerFirst();
    world.hold('q2', 'q1');
    world.deliver('r', 'q2', 'ring.joinOk');
    expectPlace(world, 'q2', { pred: 'p', succ: 'r' });
    world.deliverAll('r', 'q2');
    world.flow();
    world.release('r', 'q2');
    world.flow();
    const { pred, succ } = world.peek('q2', 'q1', 'ring.joinOk');
    expect([pred.peer, succ.peer]).to.deep.equal(['p', 'q2']);
    expectPlace(world, 'q2', { pred: 'q1' });
    expect(world.claimants(IN_Q2)).to.deep.equal(['q2']);
    expect(world.claimants(IN_Q1), 'given away, and not yet taken').to.deep.equal([]);
    world.release('q2', 'q1');
    expectBothPlaced(world);
  });

  it('C4: the joiner farther from r comes first, and holds the newSucc of the other until it has joined', () => {
    const world = perfectRing();
    granted(world, 'q1', Q1);
    world.join('q2', Q2, ['r']);
    world.openLink('q1', 'q2');
    world.flow();
    expectPlace(world, 'r', { pred: 'q2' });
    expectPlace(world, 'q2', { pred: 'q1', succ: 'r', followers: ['q1'] });
    expect(world.state('q1').standing).to.equal('joining');
    expect(world.underWay('q2', 'q1'), 'what q2 had to say has arrived').to.deep.equal([]);
    world.deliver('r', 'q1', 'ring.joinOk');
    expectPlace(world, 'q1', { pred: 'p', succ: 'q2' });
    expect(world.peek('q1', 'q2', 'ring.newSuccAck').isAccepted).to.equal(true);
    world.release('r', 'q1');
    expectBothPlaced(world);
  });

  it('C5: p hears from the joiner farther from r first, and refuses the other as its successor', () => {
    const world = bothTellP();
    world.hold('p', 'q2');
    world.deliver('q1', 'p', 'ring.newSucc');
    expectPlace(world, 'p', { succ: 'q1' });
    expect(world.underWay('p', 'r')).to.include('ring.predNoMore');
    world.deliver('q2', 'p', 'ring.newSucc');
    expectPlace(world, 'p', { succ: 'q1' });
    const { isAccepted, succ } = world.peek('p', 'q2', 'ring.newSuccAck');
    expect([isAccepted, succ.peer]).to.deep.equal([false, 'q1']);
    world.deliver('p', 'q2', 'ring.newSuccAck');
    expectPlace(world, 'q2', { pred: 'q1', followers: ['q1'] });
    world.release('p', 'q2');
    expectBothPlaced(world);
  });

  it('C6: p hears from the joiner nearer to r first, and still ends with the right successor', () => {
    const world = bothTellP();
    world.deliver('q2', 'p', 'ring.newSucc');
    expectPlace(world, 'p', { succ: 'q2' });
    expect(world.underWay('p', 'r')).to.include('ring.predNoMore');
    world.deliver('p', 'r', 'ring.predNoMore');
    expectPlace(world, 'r', { pred: 'q2', followers: ['q2'] });
    world.deliver('q1', 'p', 'ring.newSucc');
    expectPlace(world, 'p', { succ: 'q1' });
    world.deliver('p', 'q2', 'ring.predNoMore');
    expectPlace(world, 'q2', { followers: ['q1'] });
    expectBothPlaced(world);
  });

  it('C7: a joiner that cannot reach p forms a branch, and lookups find both', () => {
    const world = branch();
    const lookups = (['o', 'p', 'q', 'r', 's'] as const).flatMap(name => [
      { call: world.lookup(name, IN_Q), owner: 'q' },
      { call: world.lookup(name, IN_P), owner: 'p' },
    ]);
    world.flow(); // At once: no lookup needs a second try.
    for (const { call, owner } of lookups) expectFound(call, owner);
  });

  it('C8: a branch closes when the missing link opens', () => {
    const world = branch();
    world.allowLink('p', 'q');
    world.settle();
    expectPlace(world, 'r', { followers: ['q'] });
  });

  it('C8: a branch closes when p closes its tab or leaves', () => {
    for (const go of ['close', 'leave'] as const) {
      const world = branch();
      world[go]('p');
      world.settle();
      expectPlace(world, 'q', { pred: 'o' });
      expect(world.claimants(IN_P), go).to.deep.equal(['q']);
    }
  });

  it('C9: if p crashes before the joiner reaches it, its range goes to the joiner and not to r', () => {
    const world = perfectRing();
    granted(world);
    world.crash('p');
    world.deliver('r', 'q', 'ring.joinOk');
    expectPlace(world, 'q', { pred: 'p', succ: 'r' });
    world.release('r', 'q');
    // o hears of q from r, in its answer to `ring.fix` (the table's HINT).
    runClaimed(world, IN_P, [null, 'q'], 8_000);
    world.settle();
    expectPlace(world, 'q', { pred: 'o', succ: 'r', followers: ['o'] });
    expectPlace(world, 'o', { succ: 'q' });
    expect(world.claimants(IN_P)).to.deep.equal(['q']);
  });

  it('C10: if r crashes right after joinOk, s takes q as its predecessor, whether q or p asks first', () => {
    acceptorDies('q', 'p');
    acceptorDies('p', 'q');
  });

  it('C11: if the joiner crashes before joinOk arrives, r takes its range back after hearing from p', () => {
    const world = perfectRing();
    granted(world);
    world.crash('q');
    runClaimed(world, IN_Q, [null], 1_000);
    // Not long enough for r to give p up as well.
    world.hold('r', 'p');
    world.hold('p', 'r');
    while (!world.state('r').isPredSuspected) runClaimed(world, IN_Q, [null], 50);
    runClaimed(world, IN_Q, [null], 500);
    expect(world.peer('r').detector.isSuspected(idOf('p'))).to.equal(false);
    expectPlace(world, 'r', { pred: 'q', followers: ['p'] });
    world.release('r', 'p');
    world.release('p', 'r');
    world.settle();
    expectPlace(world, 'r', { pred: 'p', followers: ['p'] });
    expect(world.claimants(IN_Q)).to.deep.equal(['r']);
  });

  it('C12: if the joiner crashes after p has linked to it, r takes its range only after hearing from p', () => {
    const world = telling();
    world.deliver('q', 'p', 'ring.newSucc');
    world.deliver('p', 'r', 'ring.predNoMore');
    expectPlace(world, 'r', { pred: 'q', followers: ['q'] });
    world.crash('q');
    world.hold('p', 'r');
    runClaimed(world, IN_Q, [null], 3_000);
    expectPlace(world, 'r', { pred: 'q', followers: [] });
    expect(world.state('r').isPredSuspected).to.equal(true);
    world.release('p', 'r');
    world.settle();
    expectPlace(world, 'r', { pred: 'p', followers: ['p'] });
    expectPlace(world, 'p', { succ: 'r' });
  });

  it('C13: p stays reachable when another peer joins between p and q before the newSuccAck of p arrives', () => {
    const world = telling();
    world.hold('p', 'q');
    world.deliver('q', 'p', 'ring.newSucc');
    world.deliver('p', 'r', 'ring.predNoMore'); // Nobody but q leads to p from here on.
    expect(world.peek('p', 'q', 'ring.newSuccAck').isAccepted).to.equal(true);
    world.hold('q', 'x');
    world.join('x', 0.3, ['q']);
    world.flow();
    expectPlace(world, 'q', { pred: 'x', followers: ['p', 'x'] });
    expect(world.state('x').standing).to.equal('joining');
    // o cannot send straight to p: its message goes behind p's range, and must find its way back.
    world.forbidLink('o', 'p');
    world.cutLink('o', 'p');
    world.release('q', 'p');
    const lookup = world.lookup('o', IN_P);
    world.flow();
    world.release('p', 'q');
    world.flow();
    // Through q, and not by way of x, which has no place yet and would keep it.
    expect(world.state('x').standing).to.equal('joining');
    expectFound(lookup, 'p');
  });

  it('C14: a duplicate request gets the same answer, and changes nothing', () => {
    const { world, request } = grantedElsewhere();
    const { pred } = world.state('r');
    const answer = world.peek('r', 'q', 'ring.joinOk');
    world.say('q', 'r', request);
    world.flow();
    expect(world.state('r').pred).to.deep.equal(pred);
    const answers = world.underWay('r', 'q').filter(type => type === 'ring.joinOk');
    expect(answers).to.have.length(2);
    world.deliver('r', 'q', 'ring.joinOk');
    expect(world.peek('r', 'q', 'ring.joinOk')).to.deep.equal(answer);
    world.release('r', 'q');
    world.flow();
    expect(world.count('q', 'ring.strangeJoinOk')).to.equal(1);
    expectPlace(world, 'q', { pred: 'p', succ: 'r' });
    expectPlace(world, 'r', { pred: 'q' });
    world.settle();
  });

  it('C14: a new attempt of a joiner gets the position that was already granted', () => {
    const { world, request } = grantedElsewhere();
    const { payload } = request;
    if (payload.type !== 'ring.join') throw new Error(payload.type);
    const first = world.peek('r', 'q', 'ring.joinOk');
    const nonce = payload.nonce + 1;
    world.say('q', 'r', { ...request, payload: { ...payload, nonce } });
    world.flow();
    expectPlace(world, 'r', { pred: 'q', followers: ['p', 'q'] });
    world.deliver('r', 'q', 'ring.joinOk');
    expect(world.peek('r', 'q', 'ring.joinOk')).to.deep.equal({ ...first, nonce });
    world.release('r', 'q');
    world.settle();
    expectPlace(world, 'q', { pred: 'p', succ: 'r' });
  });

  it('C14: a new attempt for the granted position is routed to the joiner itself', () => {
    const world = perfectRing();
    granted(world);
    world.fire('q', 'ring.join');
    world.flow();
    expectPlace(world, 'r', { pred: 'q', followers: ['p', 'q'] });
    // The answer to the first one is under way on a link that loses nothing: there is no need for
    // another. The request is routed to whom the place belongs to now, and that is q.
    const types = world.underWay('r', 'q');
    expect(types.filter(type => type === 'ring.joinOk')).to.have.length(1);
    expect(isJoinUnderWay(world, 'r', 'q')).to.equal(true);
    world.release('r', 'q');
    world.settle();
    expect(world.count('q', 'ring.joinOfSelf')).to.equal(1);
    expectPlace(world, 'q', { pred: 'p', succ: 'r' });
  });

  it('C14: a position that the joiner refuses returns to the owner', () => {
    const world = perfectRing();
    granted(world);
    const { nonce } = world.peek('r', 'q', 'ring.joinOk');
    // q's word: it stands elsewhere (or has given up), and does not want this place.
    world.say('q', 'r', { type: 'ring.placeRefused', nonce });
    world.flow();
    expectPlace(world, 'r', { pred: 'p', followers: ['p'] });
    expect(world.claimants(IN_Q)).to.deep.equal(['r']);
    expect(world.count('r', 'ring.placeReturned')).to.equal(1);
  });

  it('C14: the refusal of an earlier grant does not revoke the current one', () => {
    const world = perfectRing();
    granted(world);
    const { nonce } = world.peek('r', 'q', 'ring.joinOk');
    // q's word on an answer before this one.
    world.say('q', 'r', { type: 'ring.placeRefused', nonce: nonce + 1 });
    world.deliverAll('q', 'r');
    expect(world.count('r', 'ring.refusalOfOldPlace')).to.equal(1);
    expect(world.count('r', 'ring.placeReturned')).to.equal(0);
    world.release('r', 'q');
    world.settle();
    expectPlace(world, 'q', { pred: 'p', succ: 'r' });
  });

  it('C15: a founder and its first joiner become predecessor and successor of each other', () => {
    const world = new HandmadeWorld();
    world.found('r', PLACES.r);
    expect(world.claimants(IN_Q)).to.deep.equal(['r']);
    world.hold('r', 'q');
    world.join('q', Q, ['r']);
    world.flow();
    expect(world.peek('r', 'q', 'ring.joinOk').pred.peer).to.equal('r');
    expectPlace(world, 'r', { pred: 'q', succ: 'r' });
    expect(world.claimants(IN_Q), 'given away, and not yet taken').to.deep.equal([]);
    expect(world.claimants(0.5)).to.deep.equal(['r']);
    world.hold('q', 'r');
    world.deliver('r', 'q', 'ring.joinOk');
    expectPlace(world, 'q', { pred: 'r', succ: 'r', followers: ['r'] });
    expect(world.claimants(IN_Q)).to.deep.equal(['q']);
    world.deliver('q', 'r', 'ring.newSucc');
    expectPlace(world, 'r', { pred: 'q', succ: 'q', followers: ['q'] });
    world.release('q', 'r');
    world.release('r', 'q');
    world.settle();
  });

  it('C16: a contact of another lineage refuses the joiner, which can then join its own', () => {
    const world = new HandmadeWorld();
    world.found('a', 0.5);
    world.found('b', 0.7);
    world.join('q', Q, ['a']);
    world.run(2_000);
    const { terms } = world.state('a');
    world.close('q');
    world.run(2_000);
    world.hold('b', 'q');
    world.rejoin('q', Q, ['b'], true);
    world.flow();
    const { payload } = world.peek('b', 'q', 'route.answer');
    expect(payload).to.deep.include({ type: 'ring.otherLineage', terms: world.state('b').terms });
    world.release('b', 'q');
    world.flow();
    expect(world.state('q').standing).to.equal('idle');
    expectPlace(world, 'b', { pred: 'b', succ: 'b', followers: [] });
    world.close('q');
    world.run(2_000);
    world.rejoin('q', Q, ['a'], true);
    world.run(2_000);
    expectPlace(world, 'a', { pred: 'q', succ: 'q', followers: ['q'] });
    expect(world.state('q').terms).to.deep.equal(terms);
  });

  it('C16: a joiner that one contact refuses and the other ignores becomes a member in its next search', () => {
    const world = new HandmadeWorld();
    world.found('q', Q);
    world.close('q');
    world.found('a', 0.5);
    world.found('b', 0.7);
    world.rejoin('q', Q, ['a', 'b'], true);
    world.crash('b');
    world.run(10_000);
    expect(world.state('q').standing).to.equal('idle');
    world.searchAgain('q', Q);
    world.run(10_000);
    // It has founded its own ring again, from where the two networks merge.
    expect(world.state('q').standing).to.equal('member');
  });

  it('C16: a joiner with contacts on two rings joins only one, and adopts its terms', () => {
    // Rings of another name are refused before any of this, by the greeting of the link
    // (`src/runtime/greeting.ts`). Of two rings of one name and two founders a new peer joins one;
    // a peer whose store is of one of them is refused by the other (`ring.otherLineage`).
    const world = new HandmadeWorld();
    world.found('a', 0.5);
    world.found('b', 0.7);
    world.join('q', Q, ['a', 'b']);
    world.run(2_000);
    const { terms, succ, pred } = world.state('q');
    expect(succ).to.deep.equal(pred);
    const ours = succ.peer;
    const theirs = ours === 'a' ? 'b' : 'a';
    expect(terms).to.deep.equal(world.state(ours).terms);
    expect(terms?.founder).to.equal(ours);
    expectPlace(world, ours, { pred: 'q', succ: 'q', followers: ['q'] });
    expectPlace(world, theirs, { pred: theirs, succ: theirs, followers: [] });
  });

  it('C17: a request that is forwarded to a joiner arrives after its joinOk on the same link', () => {
    const world = nearerFirst();
    const types = world.underWay('r', 'q2');
    expect(types.indexOf('ring.joinOk')).to.be.below(types.indexOf('route.forward'));
    world.release('r', 'q2');
    expectBothPlaced(world);
  });

  it('C17: a request that overtakes the joinOk on another link waits for it', () => {
    const world = perfectRing();
    granted(world, 'q2', Q2);
    world.openLink('s', 'q2');
    world.join('q1', Q1, ['s']);
    const request = world.peek('q1', 's', 'route.forward');
    // s hands it to q2 as if it knew already that q2 is responsible.
    world.say('s', 'q2', { ...request, trail: [...request.trail, idOf('s')] });
    world.deliverAll('s', 'q2');
    expect(world.state('q2').standing).to.equal('joining');
    world.hold('q2', 'q1');
    world.deliver('r', 'q2', 'ring.joinOk');
    world.release('r', 'q2');
    world.flow();
    expect(world.peek('q2', 'q1', 'ring.joinOk').joined.position).to.equal(at(Q1));
    world.release('q2', 'q1');
    expectBothPlaced(world);
  });
});
