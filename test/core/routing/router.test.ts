import { expect } from 'chai';
import type { Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { HOPS_MAX } from '../../../src/core/kernel/schema.ts';
import type { Forward } from '../../../src/core/routing/routing-message.ts';
import { Mesh, type Word } from './mesh.ts';

/** The peers that the only delivered message went through, and where it came to. */
function walk(mesh: Mesh): string {
  expect(mesh.delivered.length, 'delivered once').to.equal(1);
  const [{ at, delivery }] = mesh.delivered as [(typeof mesh.delivered)[number]];
  return [...delivery.trail, at].join(' ');
}

type Node = ReturnType<Mesh['node']>;

function forward(fields: Partial<Forward<Word>>): Forward<Word> {
  return {
    type: 'route.forward',
    key: 250 as Id,
    payload: 'who?',
    request: 1,
    root: null,
    ideal: null,
    only: null,
    trail: [],
    incarnation: 1,
    ...fields,
  };
}

describe('Router', () => {
  it('forwards through peers before the key, and delivers at the peer whose range contains it', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400 });
    mesh.linkAll();
    expect(mesh.request('a', 350).answer).to.equal('d');
    expect(walk(mesh)).to.equal('a c d');
  });

  it('goes back along a branch to an owner that the root of the branch does not know', () => {
    // b joined between a and c, and has no link to a: a follows c still, which has b before it.
    const mesh = new Mesh({ a: 100, b: 200, c: 300 });
    mesh.linkAll([['a', 'b']]);
    const { a, c } = { a: mesh.node('a'), c: mesh.node('c') };
    a.ring.succ = c.ref;
    a.ring.successors = [c.ref];
    c.ring.follow(a.ref, 0);
    expect(mesh.request('a', 150).answer).to.equal('b');
    expect(walk(mesh)).to.equal('a c b');
  });

  it('routes the request of a peer that has handed over its range through any open link', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400 });
    mesh.linkAll([
      ['a', 'b'],
      ['a', 'd'],
    ]);
    const [a, b, d] = ['a', 'b', 'd'].map(name => mesh.node(name)) as [Node, Node, Node];
    a.ring.successors = [b.ref];
    a.ring.pred = d.ref;
    a.ring.standing = 'handedOver';
    expect(mesh.request('a', 350).answer).to.equal('d');
    expect(walk(mesh)).to.equal('a c d');
  });

  it('backtracks from a dead-end branch, and tries the next successor', () => {
    // c lost b; b follows d. a, the root, follows c, and knows d as its second successor.
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400 });
    mesh.linkAll([
      ['a', 'b'],
      ['b', 'c'],
    ]);
    const { a, b, c, d } = {
      a: mesh.node('a'),
      b: mesh.node('b'),
      c: mesh.node('c'),
      d: mesh.node('d'),
    };
    a.ring.succ = c.ref;
    a.ring.successors = [c.ref, d.ref];
    c.ring.follow(a.ref, 0);
    b.ring.succ = d.ref;
    b.ring.successors = [d.ref];
    d.ring.follow(b.ref, 0);
    expect(mesh.request('a', 150).answer).to.equal('b');
    expect(walk(mesh)).to.equal('a c a d b');
  });

  it('backtracks inside a branch too, and tries the next branch there', () => {
    // Behind e are the branches d and c, and behind d nobody that it reaches: the owner b follows c.
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400, e: 500 });
    mesh.linkAll([
      ['a', 'b'],
      ['a', 'c'],
      ['a', 'd'],
      ['b', 'd'],
      ['b', 'e'],
      ['c', 'd'],
    ]);
    const { a, b, c, e } = {
      a: mesh.node('a'),
      b: mesh.node('b'),
      c: mesh.node('c'),
      e: mesh.node('e'),
    };
    a.ring.succ = e.ref;
    a.ring.successors = [e.ref];
    for (const node of [c, a]) e.ring.follow(node.ref, 0);
    c.ring.succ = e.ref;
    // c stands nearer to the key than d, and would be asked first: it is out of reach at first.
    mesh.unlink('c', 'e');
    expect(mesh.request('a', 150).answer, 'nobody leads to b').to.equal(null);
    mesh.link('c', 'e');
    mesh.unlink('b', 'c');
    mesh.link('b', 'd');
    mesh.node('d').ring.follow(b.ref, 0);
    a.out.now += 1_000; // Where nobody was met, nobody is looked for again at once.
    expect(mesh.request('a', 150).answer).to.equal('b');
    expect(walk(mesh)).to.equal('a e c e d b');
  });

  it('fails at the origin after a bounded walk when all branches are dead ends', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400, e: 500 });
    mesh.linkAll([
      ['a', 'b'],
      ['b', 'c'],
      ['b', 'd'],
      ['b', 'e'],
    ]);
    const a = mesh.node('a');
    a.ring.succ = mesh.node('c').ref;
    a.ring.successors = ['c', 'd', 'e'].map(name => mesh.node(name).ref);
    const { answer, messages } = mesh.request('a', 150);
    expect(answer).to.equal(null);
    expect(mesh.delivered).to.deep.equal([]);
    expect(messages).to.be.within(4, 4 * mesh.nodes.size);
    expect(a.out.counts.get('route.noWay'), 'told at the root').to.equal(1);
    expect(a.router.pendingCount).to.equal(1);
    a.out.now = 10_000;
    a.router.onTimer(a.out);
    expect(a.router.pendingCount).to.equal(0);
  });

  it('uses the second successor when the first is unreachable', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400 });
    mesh.linkAll([['a', 'b']]);
    expect(mesh.request('a', 150).answer).to.equal('b');
    expect(walk(mesh)).to.equal('a c b');
  });

  it('delivers only at the responsible peer, even if all fingers are wrong', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400, e: 500, f: 600 });
    mesh.linkAll();
    const refs = [...mesh.nodes.values()].map(({ ref }) => ref);
    for (const { fingers, ref } of mesh.nodes.values()) {
      // Everybody takes everybody for standing one place further on.
      refs.forEach((other, i) => {
        const next = refs[(i + 1) % refs.length];
        if (other !== ref && next) fingers.push({ ...other, position: next.position });
      });
    }
    for (let key = 50; key < 700; key += 50) mesh.request('a', key);
    expect(mesh.delivered.length).to.be.above(0);
    for (const { at, delivery } of mesh.delivered) {
      expect(mesh.node(at).ring.isResponsible(delivery.key), `${delivery.key} at ${at}`).to.equal(
        true,
      );
    }
  });

  it('tells a finger for which ideal it was used', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400 });
    mesh.linkAll();
    mesh.node('a').ideals.set('c' as PeerId, 260 as Id);
    mesh.request('a', 350);
    expect(mesh.node('c').used).to.deep.equal([{ from: 'a', ideal: 260 }]);
    expect(mesh.node('d').used, 'a successor is no finger').to.deep.equal([]);
  });

  it('numbers the requests of two runs differently, so that late answers cannot match', () => {
    const numbersOf = (drawn: number): number[] => {
      const mesh = new Mesh({ a: 100, b: 200 });
      mesh.linkAll();
      const { router, out } = mesh.node('a');
      const drawing = Object.assign(Object.create(out) as typeof out, { random: () => drawn });
      for (const key of [150, 160]) {
        router.request(key as Id, 'who?', { timeoutMs: 1_000 }, () => undefined, drawing);
      }
      return out.take().sent.map(({ message }) => message.request ?? -1);
    };
    const [first, second] = [numbersOf(0.25), numbersOf(0.75)];
    expect(new Set([...first, ...second]).size).to.equal(4);
  });

  it('lets only one request search for an unreachable peer, and resumes the others when it links', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, x: 400 });
    mesh.linkAll();
    for (const name of ['a', 'b', 'c']) mesh.unlink(name, 'x');
    const { router, out } = mesh.node('a');
    let answerCount = 0;
    const ask = (): void => {
      const options = { timeoutMs: 60_000, only: 'x' as PeerId };
      router.request(250 as Id, 'who?', options, answer => (answerCount += answer ? 1 : 0), out);
      mesh.settle();
    };
    ask();
    const costOfOne = mesh.messageCount;
    expect(costOfOne).to.be.above(0);
    for (let i = 0; i < 20; i++) ask();
    expect(mesh.messageCount, 'the others wait').to.equal(costOfOne);
    for (let round = 0; round < 10; round++) {
      out.now += 1_000;
      router.onTimer(out);
      mesh.settle();
    }
    expect(mesh.messageCount, 'one looks each time').to.be.at.most(11 * costOfOne);
    mesh.link('a', 'x');
    router.onLinkUp('x' as PeerId, out);
    router.onTimer(out);
    mesh.settle();
    expect(answerCount).to.equal(21);
  });

  it('retries a search at once over another link when its first hop is lost', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, x: 400 });
    mesh.linkAll();
    for (const name of ['a', 'b', 'c']) mesh.unlink(name, 'x');
    const { router, out } = mesh.node('a');
    const options = { timeoutMs: 60_000, only: 'x' as PeerId };
    router.request(250 as Id, 'who?', options, () => undefined, out);
    mesh.settle();
    out.now += 1_000;
    router.onTimer(out);
    const [first] = out.take().sent;
    expect(first, 'a second look').to.not.equal(undefined);
    mesh.unlink('a', String(first?.to));
    router.onLost(first?.to as PeerId, out);
    router.onTimer(out);
    const [next] = out.take().sent;
    expect(next?.to, 'a third one').to.be.oneOf(['b', 'c']).and.not.equal(first?.to);
  });

  for (const [link, kind, roundTripMs, repeatMs] of [
    ['a quick link', 'simulated', 20, 250],
    ['a slow link', 'simulated', 400, 800],
    ['a tunnel that is not measured yet', 'tunnel', null, 600],
  ] as const) {
    it(`repeats a request over ${link} after ${repeatMs} ms, however quickly other peers answer`, () => {
      const mesh = new Mesh({ a: 100, b: 200, c: 300 });
      mesh.link('a', 'b');
      mesh.link('a', 'c', kind);
      const { router, detector, out } = mesh.node('a');
      const far = 'c' as PeerId;
      for (let count = 0; count < 20; count++) mesh.request('a', 150);
      if (roundTripMs !== null) {
        out.now += roundTripMs;
        detector.onMessage(far, { type: 'detector.pong', sentMs: 0 }, out as never);
      }

      router.request(250 as Id, 'who?', { timeoutMs: 60_000, only: far }, () => undefined, out);
      out.take();
      const sentAfter = (ms: number): number => {
        out.now += ms;
        router.onTimer(out);
        return out.take().sent.length;
      };
      expect([sentAfter(repeatMs - 1), sentAfter(1)]).to.eql([0, 1]);
    });
  }

  it('tries every first hop before it repeats one that did not answer', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400, e: 500 });
    mesh.linkAll([['a', 'e']]);
    const { router, out } = mesh.node('a');
    router.request(450 as Id, 'who?', { timeoutMs: 60_000 }, () => undefined, out);
    const hops: string[] = [];
    for (let round = 0; round < 12; round++) {
      hops.push(...out.take().sent.map(({ to }) => to));
      out.now += 2_000;
      router.onTimer(out);
    }
    expect(new Set(hops.slice(0, 3))).to.deep.equal(new Set(['b', 'c', 'd']));
    expect(new Set(hops.slice(3, 6)), 'and then again').to.deep.equal(new Set(['b', 'c', 'd']));
  });

  it('drops a message whose trail does not end with its sender', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300 });
    mesh.linkAll();
    const c = mesh.node('c');
    c.router.onMessage('b' as PeerId, forward({ trail: ['a' as PeerId] }), c.out);
    expect(c.out.counts.get('route.forgedTrail')).to.equal(1);
    expect(mesh.delivered).to.deep.equal([]);
  });

  it('drops a message at the hop limit', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300 });
    mesh.linkAll();
    const a = mesh.node('a');
    const trail = Array.from({ length: HOPS_MAX }, () => 'c' as PeerId);
    a.router.onMessage('c' as PeerId, forward({ trail }), a.out);
    expect(a.out.counts.get('route.tooFar')).to.equal(1);
  });

  it('ends the walk of a message whose root is an unknown peer', () => {
    const mesh = new Mesh({ a: 100, b: 200, c: 300, d: 400 });
    mesh.linkAll();
    const d = mesh.node('d');
    const trail = ['c' as PeerId];
    d.router.onMessage(
      'c' as PeerId,
      forward({ trail, root: 'nobody' as PeerId, key: 450 as Id }),
      d.out,
    );
    mesh.settle();
    expect(mesh.messageCount).to.be.below(3 * mesh.nodes.size);
  });
});
