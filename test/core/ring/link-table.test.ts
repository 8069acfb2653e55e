import { expect } from 'chai';
import type { PeerId, SessionId } from '../../../src/core/kernel/machine.ts';
import type { LinkMessage, LinkSignal } from '../../../src/core/ring/link-message.ts';
import { LINK_CONFIG, type LinkEvent } from '../../../src/core/ring/link-table.ts';
import { linksOf, Recorder, ref } from './recorder.ts';

const [a, b, c, d] = ['a', 'b', 'c', 'd'] as PeerId[] as [PeerId, PeerId, PeerId, PeerId];
const NO_WAY = { path: [], position: null, incarnation: null };
const VIA_D = { path: [d], position: null, incarnation: 1 };
const LINK = { incarnation: 1, kind: 'simulated' } as const;

function tableOf(self: PeerId, config = LINK_CONFIG) {
  const out = new Recorder<LinkMessage, LinkEvent>();
  out.now = 1_000;
  return { table: linksOf(ref(self), config), out };
}

function offer(from: PeerId, to: PeerId, fields: Partial<LinkSignal> = {}): LinkSignal {
  return {
    type: 'link.signal',
    from: ref(from),
    to,
    position: null,
    session: 'theirs' as SessionId,
    isOffer: true,
    data: 'offer',
    path: [],
    trail: [],
    ...fields,
  };
}

/** Dials, and sends the offer by way of d. */
function makeOffer({ table, out }: ReturnType<typeof tableOf>, peer: PeerId): SessionId {
  table.onUp(d, null, LINK, out);
  table.connect(peer, VIA_D, out);
  const session = dialed(out);
  table.onSignal(peer, session, 'offer', out);
  out.take();
  return session;
}

function offering(self: PeerId, peer: PeerId) {
  const own = tableOf(self);
  return { ...own, session: makeOffer(own, peer) };
}

/** The table of b, which has got an offer of a by way of c. */
function offered() {
  const { table, out } = tableOf(b);
  table.onUp(c, null, LINK, out);
  table.onMessage(c, offer(a, b, { trail: [a, c] }), out);
  return { table, out };
}

/** The session of the one negotiation that was dialed. */
function dialed(out: Recorder<LinkMessage, LinkEvent>): SessionId {
  const words = out
    .take()
    .links.find(line => line.startsWith('dial'))
    ?.split(' ');
  return words?.[2] as SessionId;
}

describe('LinkTable', () => {
  it('keeps the offer of the smaller peer when both dial at once', () => {
    const smaller = tableOf(a);
    makeOffer(smaller, b);
    smaller.table.onMessage(c, offer(b, a), smaller.out);
    expect(smaller.out.take().links, 'a keeps its own').to.deep.equal([]);

    const greater = tableOf(b);
    const own = makeOffer(greater, a);
    greater.table.onMessage(c, offer(a, b), greater.out);
    expect(greater.out.take().links, 'b takes that of a').to.deep.equal([
      `cancel a ${own}`,
      'signal a theirs offer',
    ]);
  });

  it('accepts the offer of the greater peer when its own is older than glareMs', () => {
    const { table, out, session: own } = offering(a, b);
    out.now += LINK_CONFIG.glareMs;
    table.onMessage(c, offer(b, a), out);
    expect(out.take().links).to.deep.equal([`cancel b ${own}`, 'signal b theirs offer']);
  });

  it('dials again at the smaller peer when both have dropped their own offers', () => {
    const peer = tableOf(a);
    const { table, out } = peer;
    const own = makeOffer(peer, b);
    out.now += LINK_CONFIG.glareMs;
    table.onMessage(c, offer(b, a), out);
    out.take();
    const answer = { isOffer: false, data: 'answer' };
    table.onMessage(c, offer(b, a, { ...answer, session: 'older' as SessionId }), out);
    expect(out.take().links, 'of something else').to.deep.equal([]);
    table.onMessage(c, offer(b, a, { ...answer, session: own }), out);
    const [cancelled, begun = ''] = out.take().links;
    expect(cancelled).to.equal('cancel b theirs');
    expect(begun).to.match(/^dial b /);
    expect(begun).to.not.contain(own);
    table.onMessage(c, offer(b, a, { ...answer, session: own, data: 'candidate' }), out);
    expect(out.take().links, 'once').to.deep.equal([]);

    const greater = tableOf(b);
    const theirs = makeOffer(greater, a);
    greater.table.onMessage(c, offer(a, b), greater.out);
    greater.out.take();
    greater.table.onMessage(c, offer(a, b, { ...answer, session: theirs }), greater.out);
    expect(greater.out.take().links, 'and only one of them').to.deep.equal([]);
  });

  it('accepts the offer of the greater peer when its own has not been sent yet', () => {
    const { table, out } = tableOf(a);
    table.connect(b, NO_WAY, out);
    const own = dialed(out);
    table.onMessage(c, offer(b, a), out);
    expect(out.take().links).to.deep.equal([`cancel b ${own}`, 'signal b theirs offer']);
  });

  it('keeps its own offer for as long as recent answers have taken', () => {
    const peer = tableOf(a);
    const { table, out } = peer;
    const slowMs = 3 * LINK_CONFIG.glareMs;
    const session = makeOffer(peer, c);
    out.now += slowMs;
    table.onMessage(c, offer(c, a, { isOffer: false, session, data: 'answer' }), out);
    makeOffer(peer, b);
    out.now += slowMs - 1;
    table.onMessage(c, offer(b, a), out);
    expect(out.take().links).to.deep.equal([]);
    out.now += 1;
    table.onMessage(c, offer(b, a), out);
    expect(out.take().links).to.include('signal b theirs offer');
  });

  it('resends the same signals when a link that timed out is requested again', () => {
    const { table, out } = tableOf(a);
    table.onUp(c, null, LINK, out);
    const way = { path: [c], position: null, incarnation: 1 };
    table.connect(b, way, out);
    const session = dialed(out);
    for (const data of ['offer', 'candidate']) table.onSignal(b, session, data, out);
    out.now += LINK_CONFIG.answerMs;
    table.onTimer(out);
    const first = out.take();
    expect(first.events).to.deep.equal([{ type: 'link.failed', peer: b }]);
    expect(table.isDialing(b)).to.equal(false);

    table.connect(b, way, out);
    const again = out.take();
    expect(again.links, 'no other connection').to.deep.equal([]);
    expect(again.sent).to.deep.equal(first.sent);
    table.onUp(b, session, LINK, out);
    expect(out.take().events.map(({ type }) => type)).to.deep.equal(['link.up']);
  });

  it('repeats its answer to a repeated offer', () => {
    const { table, out } = offered();
    table.onSignal(a, 'theirs' as SessionId, 'answer', out);
    const [answer] = out.take().sent;
    table.onMessage(c, offer(a, b, { trail: [a, c] }), out);
    const { sent, links } = out.take();
    expect(sent).to.deep.equal([answer]);
    expect(links).to.deep.equal([]);
  });

  it('repeats an overdue answer when it requests the link itself', () => {
    const { table, out } = offered();
    table.onSignal(a, 'theirs' as SessionId, 'answer', out);
    out.take();
    const way = { path: [c], position: null, incarnation: 1 };
    table.connect(a, way, out);
    expect(out.take().sent, 'it is on its way').to.deep.equal([]);
    out.now += LINK_CONFIG.answerMs;
    table.connect(a, way, out);
    table.connect(a, way, out);
    const { sent, links, events } = out.take();
    expect(sent.map(({ to, message }) => [to, (message as LinkSignal).data])).to.deep.equal([
      [c, 'answer'],
    ]);
    expect({ links, events }, 'nor has it failed').to.deep.equal({ links: [], events: [] });
  });

  it('resends its offer when the link is requested again, but not within againMs', () => {
    const { table, out } = offering(a, b);
    out.now += LINK_CONFIG.againMs - 1;
    table.connect(b, VIA_D, out);
    expect(out.take().sent, 'it is on its way').to.deep.equal([]);
    out.now += 1;
    table.connect(b, VIA_D, out);
    const { sent, links } = out.take();
    expect(sent.map(({ to, message }) => [to, (message as LinkSignal).data])).to.deep.equal([
      [d, 'offer'],
    ]);
    expect(links, 'no other connection').to.deep.equal([]);
  });

  it('resends an unanswered offer to the next run of a peer, and ignores the answer of the earlier run', () => {
    const { table, out, session } = offering(a, b);
    table.onNewRun(b, 1, [d], out);
    expect(out.take().sent, 'that is the run it dials').to.deep.equal([]);
    table.onNewRun(b, 2, [d], out);
    const { sent, links } = out.take();
    expect(sent.map(({ message }) => (message as LinkSignal).session)).to.deep.equal([session]);
    expect(links).to.deep.equal([]);
    const answer = { session, isOffer: false, data: 'answer' };
    table.onMessage(d, offer(b, a, answer), out);
    expect(out.take().links, 'the former run is late').to.deep.equal([]);
    table.onMessage(d, offer(b, a, { ...answer, from: ref(b, 0, 2) }), out);
    expect(out.take().links).to.deep.equal([`signal b ${session} answer`]);
  });

  it('dials again when a peer restarts after it has answered', () => {
    const { table, out, session: former } = offering(a, b);
    table.onMessage(d, offer(b, a, { session: former, isOffer: false, data: 'answer' }), out);
    out.take();
    table.onNewRun(b, 2, [d], out);
    const { links, events } = out.take();
    expect(links[0]).to.equal(`cancel b ${former}`);
    expect(links[1]).to.match(/^dial b /);
    expect(events).to.deep.equal([]);
  });

  it('cancels its answer to an earlier run, and dials the new run only if it needs the link', () => {
    for (const isWanted of [false, true]) {
      const { table, out } = offered();
      if (isWanted) table.connect(a, { path: [c], position: null, incarnation: 1 }, out);
      out.take();
      table.onNewRun(a, 2, [c], out);
      const [first, ...rest] = out.take().links;
      expect(first).to.equal('cancel a theirs');
      expect(rest).to.have.length(isWanted ? 1 : 0);
    }
  });

  it('resends its offer to a new run of the peer that dials at the same time', () => {
    const { table, out, session } = offering(a, b);
    table.onMessage(c, offer(b, a, { from: ref(b, 0, 2), trail: [d] }), out);
    const { sent, links } = out.take();
    expect(links, 'its own stands').to.deep.equal([]);
    expect(sent.map(({ message }) => (message as LinkSignal).session)).to.deep.equal([session]);
  });

  it('ignores a late duplicate of the offer that opened the link', () => {
    const { table, out } = tableOf(b);
    table.onMessage(c, offer(a, b), out);
    table.onUp(a, 'theirs' as SessionId, LINK, out);
    out.take();
    table.onMessage(c, offer(a, b), out);
    expect(out.take().links).to.deep.equal([]);
    expect(table.dialingPeers).to.deep.equal([]);
  });

  it('ignores signals of another session than the one under way', () => {
    const { table, out } = tableOf(a);
    table.connect(b, NO_WAY, out);
    const own = dialed(out);
    table.onMessage(c, offer(b, a, { isOffer: false, session: 'old' as SessionId }), out);
    table.onSignal(b, 'old' as SessionId, 'late candidate', out);
    table.onFailed(b, 'old' as SessionId, out);
    expect(out.take()).to.deep.equal({ sent: [], events: [], links: [] });
    table.onFailed(b, own, out);
    expect(out.take().events).to.deep.equal([{ type: 'link.failed', peer: b }]);
  });

  it('ignores the offer of a former run, and a link to one', () => {
    const { table, out } = tableOf(a);
    table.onUp(b, null, { incarnation: 3, kind: 'simulated' }, out);
    out.take();
    table.onMessage(c, offer(b, a, { from: ref(b, 0, 2) }), out);
    table.onUp(b, null, { incarnation: 2, kind: 'simulated' }, out);
    expect(out.take()).to.deep.equal({ sent: [], events: [], links: [] });
    expect(table.incarnation(b)).to.equal(3);
  });

  it('returns link.unreachable along the trail when it has no route, and the dial fails at once', () => {
    const relay = tableOf(c);
    relay.table.onUp(a, null, LINK, relay.out);
    relay.out.take();
    relay.table.onMessage(a, offer(a, b, { trail: [a] }), relay.out);
    const [answer] = relay.out.take().sent;
    expect(answer?.to).to.equal(a);
    expect(answer?.message.type).to.equal('link.unreachable');

    const dialer = tableOf(a);
    dialer.table.connect(b, NO_WAY, dialer.out);
    const session = dialed(dialer.out);
    const message = { ...(answer!.message as { type: 'link.unreachable' }), session };
    dialer.table.onMessage(c, message as LinkMessage, dialer.out);
    expect(dialer.out.take().events).to.deep.equal([{ type: 'link.failed', peer: b }]);
    expect(dialer.table.isDialing(b)).to.equal(false);
  });

  it('ignores link.unreachable for an offer that was already answered', () => {
    const it = tableOf(a);
    const session = makeOffer(it, b);
    const answer = { ...offer(b, a), session, isOffer: false, data: 'answer' };
    it.table.onMessage(d, answer, it.out);
    it.out.take();
    const lost: LinkMessage = { type: 'link.unreachable', from: b, to: a, session, path: [] };
    it.table.onMessage(d, lost, it.out);
    expect(it.out.take()).to.deep.equal({ sent: [], events: [], links: [] });
    expect(it.table.isDialing(b)).to.equal(true);
  });

  it('cancels an incoming negotiation for an own dial at the limit, but not the reverse', () => {
    const { table, out } = tableOf(a, { ...LINK_CONFIG, dialCountMax: 1 });
    table.onMessage(b, offer(b, a), out);
    expect(out.take().links).to.deep.equal(['signal b theirs offer']);
    table.connect(c, NO_WAY, out);
    const { links, events } = out.take();
    expect(links.map(line => line.split(' ').slice(0, 2).join(' '))).to.deep.equal([
      'cancel b',
      'dial c',
    ]);
    expect(events).to.deep.equal([]);
    table.onMessage(b, offer(b, a, { session: 'again' as SessionId }), out);
    expect(out.take().links, 'not the other way round').to.deep.equal([]);
  });

  it('drops an offer that has looped, and answers link.unreachable', () => {
    const { table, out } = tableOf(c);
    for (const peer of [a, b]) table.onUp(peer, null, LINK, out);
    out.take();
    table.onMessage(a, offer(a, b, { trail: [a, c] }), out);
    expect(out.take().sent.map(({ message }) => message.type)).to.deep.equal(['link.unreachable']);
    expect(out.counts.get('link.signalLost')).to.equal(1);
  });

  it('refuses dials and offers above the limit, and fails a dial at once', () => {
    const { table, out } = tableOf(a, { ...LINK_CONFIG, dialCountMax: 1 });
    table.connect(b, NO_WAY, out);
    out.take();
    table.connect(c, NO_WAY, out);
    expect(out.take()).to.deep.equal({
      sent: [],
      events: [{ type: 'link.failed', peer: c }],
      links: [],
    });
    table.onMessage(b, offer(c, a), out);
    expect(out.take().links, 'nor does it take one on').to.deep.equal([]);
    expect(out.counts.get('link.refused')).to.equal(2);
  });

  it('fails an unanswered dial after answerMs, and an answered one after openMs', () => {
    const peer = tableOf(a);
    const { table, out } = peer;
    const { answerMs, openMs } = LINK_CONFIG;
    const beganMs = out.now;
    const session = makeOffer(peer, b);
    table.onMessage(c, offer(b, a, { isOffer: false, session, data: 'answer' }), out);
    out.now = beganMs + answerMs;
    table.onTimer(out);
    expect(table.isDialing(b)).to.equal(true);
    out.now = beganMs + openMs;
    table.onTimer(out);
    const [slow, ...rest] = out.take().events;
    expect(slow).to.include({ type: 'link.slow', peer: b });
    expect(rest).to.deep.equal([{ type: 'link.failed', peer: b, answeredBy: 1 }]);

    makeOffer(peer, c);
    out.now += answerMs;
    table.onTimer(out);
    expect(out.take().events, 'silence').to.deep.equal([{ type: 'link.failed', peer: c }]);
  });

  it('cancels its own negotiation when another one has opened the link', () => {
    const { table, out } = tableOf(a);
    table.connect(b, NO_WAY, out);
    const own = dialed(out);
    table.onUp(b, null, LINK, out);
    const { links, events } = out.take();
    expect(links).to.deep.equal([`cancel b ${own}`]);
    expect(events).to.deep.equal([
      { type: 'link.up', peer: b, incarnation: 1, isFirstContact: true },
    ]);
    table.connect(b, NO_WAY, out);
    expect(out.take().links, 'it is open').to.deep.equal([]);
  });

  it('reports the end of a link as certain after a goodbye, and as uncertain after a loss', () => {
    const { table, out } = tableOf(a);
    for (const peer of [b, c]) table.onUp(peer, null, LINK, out);
    out.take();
    table.onMessage(b, { type: 'link.goodbye' }, out);
    table.onDown(c, out);
    table.onDown(c, out);
    expect(out.take().events).to.deep.equal([
      { type: 'link.down', peer: b, incarnation: 1, isCertain: true },
      { type: 'link.down', peer: c, incarnation: 1, isCertain: false },
    ]);
  });
});
