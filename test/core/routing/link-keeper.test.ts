import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { LinkMessage } from '../../../src/core/ring/link-message.ts';
import type { LinkEvent } from '../../../src/core/ring/link-table.ts';
import { RingState } from '../../../src/core/ring/ring-state.ts';
import {
  LINK_KEEPER_CONFIG,
  LinkKeeper,
  type LinkKeeperMessage,
} from '../../../src/core/routing/link-keeper.ts';
import { linksOf, Recorder, ref } from '../ring/recorder.ts';

const { idleMs } = LINK_KEEPER_CONFIG;

/** One end of a link to `other`, which is nobody's neighbour. */
function end(name: string, other: string) {
  const self = ref(name, 0);
  const out = new Recorder<LinkKeeperMessage | LinkMessage, LinkEvent>();
  const ring = new RingState(self);
  ring.standing = 'member';
  ring.succ = ref('succ', 1);
  ring.successors = [ring.succ];
  ring.pred = ref('pred', -1);
  const links = linksOf(self);
  const needed = new Set<PeerId>();
  const config = { ...LINK_KEEPER_CONFIG, linkCountMin: 1 };
  const keeper = new LinkKeeper({ ring, links, isNeeded: peer => needed.has(peer) }, config);
  for (const peer of ['succ', 'pred', other] as PeerId[]) {
    links.onUp(peer, null, { incarnation: 1, kind: 'simulated' }, out);
    keeper.onUsed(peer, out.now);
  }
  out.take();
  return { name: name as PeerId, keeper, links, ring, needed, out };
}

type End = ReturnType<typeof end>;

/** Carries what each end sent to the other, until neither has anything to say. */
function talk(a: End, b: End): void {
  for (const [from, to] of [
    [a, b],
    [b, a],
    [a, b],
    [b, a],
  ] as const) {
    for (const { to: peer, message } of from.out.take().sent) {
      if (peer !== to.name) throw new Error(`a question to ${peer}, which is needed`);
      to.keeper.onMessage(from.name, message as LinkKeeperMessage, to.out);
    }
  }
}

function pair(): { a: End; b: End } {
  const [a, b] = [end('a', 'b'), end('b', 'a')];
  a.out.now = b.out.now = idleMs;
  return { a, b };
}

describe('LinkKeeper', () => {
  it('closes a link that neither end needs, and the other end treats that as agreed', () => {
    const { a, b } = pair();
    a.keeper.onTimer(a.out);
    talk(a, b);
    expect(a.links.isOpen(b.name)).to.equal(false);
    expect([...a.links.openLinks.keys()], 'neighbours stay').to.deep.equal(['succ', 'pred']);
    b.links.onDown(a.name, b.out);
    expect(b.keeper.isAgreed(a.name, b.out.now)).to.equal(true);
  });

  it('keeps a link while either end needs it', () => {
    for (const needing of ['a', 'b'] as const) {
      const ends = pair();
      const other = needing === 'a' ? ends.b : ends.a;
      ends[needing].needed.add(other.name);
      for (const { keeper, out } of [ends.a, ends.b]) keeper.onTimer(out);
      talk(ends.a, ends.b);
      expect(ends.a.links.isOpen(ends.b.name), `${needing} needs it`).to.equal(true);
      expect(ends.b.links.isOpen(ends.a.name)).to.equal(true);
    }
  });

  it('keeps a link that was used recently', () => {
    const { a, b } = pair();
    b.keeper.onUsed(a.name, b.out.now - idleMs / 2);
    a.keeper.onTimer(a.out);
    talk(a, b);
    expect(a.links.isOpen(b.name)).to.equal(true);
  });

  it('keeps a link that becomes needed between request and answer', () => {
    const { a, b } = pair();
    a.keeper.onTimer(a.out);
    a.needed.add(b.name);
    talk(a, b);
    expect(a.links.isOpen(b.name)).to.equal(true);
  });

  it('treats an agreed close as a loss if it needs the link by then', () => {
    const { a, b } = pair();
    a.keeper.onTimer(a.out);
    talk(a, b);
    b.ring.follow(ref('a', 5), b.out.now);
    expect(b.keeper.isAgreed(a.name, b.out.now)).to.equal(false);
  });

  it('ignores an unsolicited or late answer', () => {
    const { a, b } = pair();
    a.keeper.onMessage(b.name, { type: 'linkKeeper.idleOk' }, a.out);
    a.keeper.onTimer(a.out);
    a.out.now += idleMs;
    talk(a, b);
    expect(a.links.isOpen(b.name)).to.equal(true);
    expect(a.out.counts.get('linkKeeper.strayAnswer')).to.equal(2);
  });

  it('closes no link while it has no more than linkCountMin', () => {
    const { a } = pair();
    const few = new LinkKeeper(
      { ring: a.ring, links: a.links, isNeeded: () => false },
      { ...LINK_KEEPER_CONFIG, linkCountMin: 3 },
    );
    few.onTimer(a.out);
    expect(a.out.take().sent).to.deep.equal([]);
  });
});
