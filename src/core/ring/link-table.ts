import type { Id } from '../kernel/identifier.ts';
import {
  remember,
  type LinkOutbox,
  type PeerId,
  type PeerRef,
  type SessionId,
} from '../kernel/machine.ts';
import { HOPS_MAX } from '../kernel/schema.ts';
import type { LinkMessage, LinkSignal, LinkUnreachable } from './link-message.ts';

/** The peer has answered, but the link does not open. `way`: null if no relay is to make a link for this one. */
export type LinkSlow = {
  readonly type: 'link.slow';
  readonly peer: PeerId;
  readonly way: { readonly path: PeerId[]; readonly position: Id | null } | null;
};

export type LinkEvent =
  /** `isFirstContact`: made without the ring, so the peer may be on no ring, or on another. */
  | {
      readonly type: 'link.up';
      readonly peer: PeerId;
      readonly incarnation: number;
      readonly isFirstContact: boolean;
      /** It replaces a link whose last messages may be lost: a relayed one, or a silent one. */
      readonly isReplacement?: true;
    }
  /** `isCertain`: the peer itself said goodbye. */
  | {
      readonly type: 'link.down';
      readonly peer: PeerId;
      /** The run of the peer that the link led to: a later one may have started already. */
      readonly incarnation: number;
      readonly isCertain: boolean;
    }
  /** A negotiation that this peer asked for has failed. `answeredBy`: this run of the peer took part in it. */
  | { readonly type: 'link.failed'; readonly peer: PeerId; readonly answeredBy?: number }
  /** The same while a relayed link or a tunnel is open, which stays. */
  | { readonly type: 'link.noRoute'; readonly peer: PeerId; readonly answeredBy: number }
  | LinkSlow;

export type LinkConfig = {
  /** Time from the answer to the open link: 20–80 ms on one machine, some seconds through TURN. */
  readonly openMs: number;
  /** Time for an offer to be answered: between busy pages it takes seconds each way. */
  readonly offerMs: number;
  /**
   * Time for the other side's first signal, which takes a few hops there and back. After that the link counts
   * as failed for now; the negotiation goes on, and may still succeed.
   */
  readonly answerMs: number;
  /** Signals older than this without an answer are repeated when the link is wanted again. */
  readonly againMs: number;
  /** An own offer older than this has not arrived, if the other side now makes one. */
  readonly glareMs: number;
  /** Maximum number of negotiations at a time, both ways: each holds a peer connection of the page's 500. */
  readonly dialCountMax: number;
};

export const LINK_CONFIG: LinkConfig = {
  openMs: 8_000,
  offerMs: 15_000,
  answerMs: 2_500,
  againMs: 400,
  glareMs: 800,
  dialCountMax: 64,
};

const ANSWER_DECAY = 0.9;

/** How often deadlines of negotiations are checked. */
const DIAL_TICK_MS = 500;

/** A link is slow this long after the answer, or after twice the time of the answer, up to the maximum. */
const SLOW_MS = 600;
const SLOW_MS_MAX = 4_000;

/** Maximum number of peers in `unopened`. */
const UNOPENED_COUNT_MAX = 8;

/** How a link was made: by the driver, or through another peer. The signaling server carries a `tunnel`. */
export type LinkKind =
  | 'peerjs'
  | 'simple-peer'
  | 'local'
  | 'memory'
  | 'simulated'
  | 'tunnel'
  | 'relayed';

/** `direct`: a relayed link or a tunnel will not do. `leg`: the link is for relaying, so no further link is made for its sake. */
type Purpose = 'any' | 'direct' | 'leg';

type OpenLink = {
  readonly incarnation: number;
  readonly kind: LinkKind;
  /** The version of the other side's page, as its application names it. */
  readonly version?: string;
  /** The release of tabring that the other side has named in its greeting. */
  readonly release?: string;
};

/** `session`: the negotiation that made it. */
type KnownLink = OpenLink & { readonly session: SessionId | null };

/** A negotiation under way. */
type Dialing = {
  readonly session: SessionId;
  readonly isInitiator: boolean;
  /** The run of the other side that this is with, or is meant for; null when none is known yet. */
  incarnation: number | null;
  /** Whether this peer has asked for the link, and not only the other side. */
  isWanted: boolean;
  /** This side's own offer that was dropped in favour of this negotiation. */
  readonly dropped: SessionId | null;
  path: readonly PeerId[];
  position: Id | null;
  endMs: number;
  /** When this peer's offer left; null before that, and of an answering side. */
  offeredMs: number | null;
  isAnswered: boolean;
  /** When `link.slow` is due; null before the answer, and after that event. */
  slowMs: number | null;
  isLeg: boolean;
  /** The signals that this side has sent, to repeat them another way. */
  readonly said: { readonly isOffer: boolean; readonly data: string }[];
  /** When it last began to send them, and how often it has repeated them. */
  saidMs: number;
  againCount: number;
  /** Deadline of the request for the link; null when `link.failed` was emitted already. */
  patienceMs: number | null;
};

/** The routing functions that the link table needs. */
export interface WayFinder {
  nextHop(position: Id, tried: readonly PeerId[]): PeerId | null;
  /** Whether the peer is suspected: its link is still open, but may lead nowhere. */
  isSuspected(peer: PeerId): boolean;
  /** Time since the last sign of life; Infinity when there never was one. */
  silenceMs(peer: PeerId, nowMs: number): number;
  /** Whether this browser reports at once when the peer is gone. */
  isHeld?(peer: PeerId): boolean;
}

/** Signals go through these peers, where links lead to them, and by position after that. */
type Way = { readonly path: readonly PeerId[]; readonly position: Id | null };

/** How to reach a peer, and the latest run of it that is known, if any. */
type Whereabouts = Way & { readonly incarnation: number | null };

type Out = LinkOutbox<LinkMessage, LinkEvent>;

/**
 * Keeps track of open links and makes new ones. Signals travel from peer to peer, along a given path first and
 * by position after that, so that no server is needed once a peer is on the ring. When two peers dial each
 * other at once, the offer of the smaller PeerId stands.
 *
 * A page that shares its processor with many others may take seconds for each signal. So a request for a link
 * times out before its negotiation does, and the next request repeats the same signals. If each request began a
 * new negotiation, all of them would come too late, and keep the processor from the next ones.
 *
 * Invariants: 1. at most one negotiation and one open link a peer; 2. a signal of another session than the one
 * under way changes nothing, unless it is an offer; 3. no negotiation is with a run of a peer of which a later
 * one is known: that run would never answer.
 */
export class LinkTable {
  readonly #self: () => PeerRef;
  readonly #config: LinkConfig;
  readonly #way: WayFinder;
  readonly #open = new Map<PeerId, KnownLink>();
  readonly #dialing = new Map<PeerId, Dialing>();
  readonly #unopened = new Map<PeerId, null>();
  /** How long recent answers to offers have taken: a maximum that decays. */
  #answerMs = 0;

  constructor(self: () => PeerRef, way: WayFinder, config: LinkConfig = LINK_CONFIG) {
    this.#self = self;
    this.#way = way;
    this.#config = config;
  }

  isRelayed(peer: PeerId): boolean {
    return this.#open.get(peer)?.kind === 'relayed';
  }

  isTunnel(peer: PeerId): boolean {
    return this.#open.get(peer)?.kind === 'tunnel';
  }

  isOpen(peer: PeerId): boolean {
    return this.#open.has(peer);
  }

  /** Whether a request for a link to `peer` is waiting. */
  isDialing(peer: PeerId): boolean {
    return (this.#dialing.get(peer)?.patienceMs ?? null) !== null;
  }

  /** The incarnation of the peer at the other end, or null when no link is open. */
  incarnation(peer: PeerId): number | null {
    return this.#open.get(peer)?.incarnation ?? null;
  }

  get openLinks(): ReadonlyMap<PeerId, OpenLink> {
    return this.#open;
  }

  /** The last few peers with which a link was negotiated, and has not opened. */
  get unopened(): readonly PeerId[] {
    return [...this.#unopened.keys()];
  }

  get dialingPeers(): readonly PeerId[] {
    return [...this.#dialing.keys()];
  }

  /**
   * Makes a link to `peer`: `link.up` or `link.failed` follows, also when a negotiation is under way already;
   * no event follows when the link is open.
   */
  connect(peer: PeerId, whereabouts: Whereabouts, out: Out, purpose: Purpose = 'any'): void {
    const isIndirect = this.isRelayed(peer) || this.isTunnel(peer);
    const isThere = this.#open.has(peer) && !(purpose === 'direct' && isIndirect);
    if (peer === this.#self().peer || isThere) return;
    const state = this.#dialing.get(peer);
    if (state && purpose === 'leg') return;
    // An unanswered offer is just as good for the next run: signals reach whichever run is alive.
    const isGood = state && (isUnanswered(state) || !isOfFormerRun(state, whereabouts.incarnation));
    if (isGood) return this.#waitOn(peer, state, whereabouts, out);
    this.#cancelDialing(peer, out);
    if (!this.#hasRoom(true, out)) {
      out.count('link.refused');
      if (!this.#open.has(peer)) out.emit({ type: 'link.failed', peer });
      return;
    }
    const session = newSession(out);
    const side = { isInitiator: true, isWanted: true, dropped: null, isLeg: purpose === 'leg' };
    this.#startDialing(peer, { session, ...side, ...whereabouts }, out);
    out.dial(peer, session);
  }

  /** Asks the other side of an answered negotiation to look for a relay. */
  askForRelay(peer: PeerId, out: Out): void {
    const state = this.#dialing.get(peer);
    const offer = state?.isAnswered && state.said[0];
    if (offer) this.#say(peer, state, { ...offer, wantsRelay: true }, out);
  }

  /**
   * A link is open to a peer that has identified itself; one that the driver made without a session is a first
   * contact. A relayed link or a tunnel leaves the negotiation to go on: the direct link then replaces it.
   */
  onUp(peer: PeerId, session: SessionId | null, link: OpenLink, out: Out): void {
    const known = this.#open.get(peer);
    if (known && known.incarnation > link.incarnation) {
      out.count('link.staleIncarnation'); // This is a link to a former run of that peer.
      return;
    }
    const state = this.#dialing.get(peer);
    const isDirect = link.kind !== 'relayed' && link.kind !== 'tunnel';
    if (isDirect && state?.session === session) this.#dialing.delete(peer);
    else if (isDirect) this.#cancelDialing(peer, out);
    const isStandIn = link.kind === 'tunnel' && known !== undefined;
    const replacing = (this.isRelayed(peer) || isStandIn) && ({ isReplacement: true } as const);
    this.#open.set(peer, { ...link, session });
    this.#unopened.delete(peer);
    const { incarnation } = link;
    const isFirstContact = link.kind !== 'relayed' && session === null;
    out.emit({ type: 'link.up', peer, incarnation, isFirstContact, ...replacing });
  }

  /** Called when the driver lost the link. */
  onDown(peer: PeerId, out: Out): void {
    const incarnation = this.incarnation(peer);
    if (incarnation === null) return;
    this.#open.delete(peer);
    out.emit({ type: 'link.down', peer, incarnation, isCertain: false });
  }

  /** The driver gave up a negotiation. Ignored when another one has begun since. */
  onFailed(peer: PeerId, session: SessionId, out: Out): void {
    const state = this.#dialing.get(peer);
    if (state?.session !== session) return;
    const isWaitedFor = this.isDialing(peer);
    this.#dialing.delete(peer);
    if (state.slowMs !== null) tellSlow(peer, state, out);
    if (isWaitedFor) this.#fail(peer, state, out);
  }

  /** The driver has a signal for the other side of a negotiation. */
  onSignal(peer: PeerId, session: SessionId, data: string, out: Out): void {
    const state = this.#dialing.get(peer);
    // Late candidates come after the link is open, and after a negotiation was replaced.
    if (state?.session !== session) return;
    const isOffer = state.isInitiator && state.said.length === 0;
    if (isOffer) {
      state.offeredMs = out.now;
      // The time for an answer begins now, however long this page was busy with its own offer.
      if (state.patienceMs !== null) state.patienceMs = out.now + this.#config.answerMs;
    }
    const words = { isOffer, data };
    state.said.push(words);
    this.#say(peer, state, words, out);
  }

  onMessage(from: PeerId, message: LinkMessage, out: Out): void {
    if (message.type === 'link.goodbye') {
      const incarnation = this.incarnation(from) ?? 0;
      this.hangUp(from, out);
      out.emit({ type: 'link.down', peer: from, incarnation, isCertain: true });
      return;
    }
    if (message.type === 'link.unreachable') return this.#onUnreachable(message, out);
    if (message.to !== this.#self().peer) return this.#forward(message, out);
    this.#onSignalForMe(message, out);
  }

  onTimer(out: Out): void {
    for (const [peer, state] of [...this.#dialing]) {
      if (state.slowMs !== null && state.slowMs <= out.now) {
        state.slowMs = null;
        tellSlow(peer, state, out);
      }
      const isOver = state.endMs <= out.now;
      const isLate = state.patienceMs !== null && (isOver || state.patienceMs <= out.now);
      if (isOver) this.#cancelDialing(peer, out);
      else if (isLate) state.patienceMs = null;
      if (isLate) this.#fail(peer, state, out);
    }
    if (this.#dialing.size > 0) out.setTimer('link.dial', DIAL_TICK_MS);
  }

  /**
   * The peer has restarted: a link to its former run leads nowhere any more. A negotiation with that run is
   * begun again with this one, if the link is wanted here; `path` leads to the peer.
   */
  onNewRun(peer: PeerId, incarnation: number, path: readonly PeerId[], out: Out): void {
    this.#endFormerLink(peer, incarnation, out);
    const state = this.#dialing.get(peer);
    if (!state || !isOfFormerRun(state, incarnation)) return;
    const { position, isWanted } = state;
    if (isWanted) this.connect(peer, { path, position, incarnation }, out);
    else this.#cancelDialing(peer, out);
  }

  #endFormerLink(peer: PeerId, incarnation: number, out: Out): void {
    const known = this.incarnation(peer);
    if (known === null || known >= incarnation) return;
    this.hangUp(peer, out);
    out.emit({ type: 'link.down', peer, incarnation: known, isCertain: true });
  }

  /** Ends the link for this side's own reasons; no event follows. */
  hangUp(peer: PeerId, out: Out): void {
    this.#cancelDialing(peer, out);
    if (this.#open.delete(peer)) out.hangUp(peer);
  }

  #onSignalForMe(signal: LinkSignal, out: Out): void {
    const { peer } = signal.from;
    if (peer === this.#self().peer) return out.count('link.strangeSignal');
    const state = this.#dialing.get(peer);
    if (state?.session === signal.session) {
      const isAgain = signal.isOffer && !state.isInitiator && state.said.length > 0;
      if (signal.wantsRelay) return tellSlow(peer, state, out);
      if (isAgain) return this.#repeat(peer, state, wayBack(signal), out); // The answer got lost.
      if (signal.from.incarnation < (state.incarnation ?? 0)) {
        return out.count('link.signalOfFormerRun');
      }
      state.incarnation = signal.from.incarnation;
      if (state.offeredMs !== null && !state.isAnswered) {
        // The peer is alive and takes part.
        state.isAnswered = true;
        state.endMs = out.now + this.#config.openMs;
        if (state.patienceMs !== null) state.patienceMs = state.endMs;
        const tookMs = out.now - state.offeredMs;
        state.slowMs = out.now + Math.min(Math.max(SLOW_MS, 2 * tookMs), SLOW_MS_MAX);
        this.#answerMs = Math.max(ANSWER_DECAY * this.#answerMs, tookMs);
      }
      return out.signal(peer, signal.session, signal.data);
    }
    if (!signal.isOffer) {
      // The signal belongs to a negotiation that is over. If each side has dropped its own offer for the
      // other's, both would wait in vain: one of them makes a new offer.
      if (state?.dropped !== signal.session || this.#self().peer > peer) {
        return out.count('link.signalLate');
      }
      this.#cancelDialing(peer, out);
      return this.connect(peer, wayBack(signal), out);
    }
    const incarnation = this.incarnation(peer);
    if (this.#open.get(peer)?.session === signal.session) return out.count('link.signalLate');
    const latest = Math.max(incarnation ?? 0, state?.incarnation ?? 0);
    if (latest > signal.from.incarnation) return out.count('link.signalOfFormerRun');
    this.#endFormerLink(peer, signal.from.incarnation, out);
    // Glare: both peers have dialed. The smaller identity's offer stands, on both sides alike, with three
    // exceptions: it has not left yet; it left so long ago that it must have been lost; or a former run
    // answered it.
    const glareMs = Math.max(this.#config.glareMs, this.#answerMs);
    const isForFormer = state !== undefined && isOfFormerRun(state, signal.from.incarnation);
    const isUnderWay =
      state !== undefined &&
      (isUnanswered(state) || !isForFormer) &&
      out.now - (state.offeredMs ?? -Infinity) < glareMs;
    if (isUnderWay && this.#self().peer < peer) {
      if (isForFormer) this.connect(peer, wayBack(signal), out); // The former run may have got it.
      return out.count('link.glare');
    }
    if (!state && !this.#hasRoom(false, out)) return out.count('link.refused');
    const dropped = state?.isInitiator ? state.session : null;
    this.#cancelDialing(peer, out);
    const side = { isInitiator: false, isWanted: state?.isWanted ?? false, dropped, isLeg: false };
    this.#startDialing(peer, { session: signal.session, ...side, ...wayBack(signal) }, out);
    out.signal(peer, signal.session, signal.data);
  }

  #forward(signal: LinkSignal, out: Out): void {
    const self = this.#self().peer;
    if (signal.trail.length >= HOPS_MAX || signal.trail.includes(self)) {
      return this.#lose(signal, out); // The signal goes round in circles.
    }
    const trail = [...signal.trail, self];
    if (this.#leads(signal.to)) return out.send(signal.to, { ...signal, trail });
    const named = signal.path.findIndex(peer => this.#leads(peer));
    if (named >= 0) {
      const next = signal.path[named];
      if (next) return out.send(next, { ...signal, trail, path: signal.path.slice(named + 1) });
    }
    const next = signal.position === null ? null : this.#way.nextHop(signal.position, trail);
    if (next === null || next === signal.to) return this.#lose(signal, out);
    out.send(next, { ...signal, trail, path: [] });
  }

  #leads(peer: PeerId): boolean {
    return this.#open.has(peer) && !this.#way.isSuspected(peer);
  }

  /** This peer knows no way: tell the dialer, so that it need not wait for its deadline. */
  #lose(signal: LinkSignal, out: Out): void {
    out.count('link.signalLost');
    if (!signal.isOffer) return;
    const { to, from, session, trail } = signal;
    const path = [...trail].reverse();
    this.#sendBack({ type: 'link.unreachable', from: to, to: from.peer, session, path }, out);
  }

  #onUnreachable(message: LinkUnreachable, out: Out): void {
    if (message.to !== this.#self().peer) return this.#sendBack(message, out);
    const state = this.#dialing.get(message.from);
    if (state?.session !== message.session || !state.isInitiator || state.isAnswered) {
      return out.count('link.unreachableLate'); // The dialer had given up, or another copy has got through.
    }
    this.#cancelDialing(message.from, out);
    if (state.patienceMs !== null) this.#fail(message.from, state, out);
  }

  #sendBack(message: LinkUnreachable, out: Out): void {
    if (message.to === this.#self().peer) return this.#onUnreachable(message, out);
    if (this.#leads(message.to)) return out.send(message.to, message);
    const index = message.path.findIndex(peer => this.#leads(peer));
    const next = message.path[index];
    if (next === undefined) return out.count('link.noWayBack');
    out.send(next, { ...message, path: message.path.slice(index + 1) });
  }

  #startDialing(
    peer: PeerId,
    dialing: Pick<Dialing, 'session' | 'isInitiator' | 'isWanted' | 'dropped' | 'isLeg'> &
      Whereabouts,
    out: Out,
  ): void {
    const endMs = out.now + this.#config.offerMs;
    if (this.#dialing.size === 0) out.setTimer('link.dial', DIAL_TICK_MS);
    if (!this.#open.has(peer)) remember(this.#unopened, peer, null, UNOPENED_COUNT_MAX);
    this.#dialing.set(peer, {
      ...dialing,
      endMs,
      offeredMs: null,
      isAnswered: false,
      slowMs: null,
      said: [],
      saidMs: out.now,
      againCount: 0,
      patienceMs: endMs,
    });
  }

  /**
   * Handles another request for a link that is being made. Earlier signals may have been lost with the peer
   * that forwarded them, so they are repeated after a while. (The answering side need not want the link, and
   * would not offer it again.)
   */
  #waitOn(peer: PeerId, state: Dialing, whereabouts: Whereabouts, out: Out): void {
    const { answerMs, againMs } = this.#config;
    const isHeard = state.isInitiator && state.isAnswered;
    const isNextRun = isOfFormerRun(state, whereabouts.incarnation);
    if (isNextRun) state.incarnation = whereabouts.incarnation;
    state.isWanted = true;
    state.isLeg = false;
    state.patienceMs ??= isHeard ? state.endMs : out.now + answerMs;
    const pauseMs = Math.max(againMs, this.#answerMs) * 2 ** state.againCount;
    if (isHeard || (!isNextRun && out.now - state.saidMs < pauseMs)) return;
    state.againCount += 1;
    this.#repeat(peer, state, whereabouts, out);
  }

  #repeat(peer: PeerId, state: Dialing, { path, position }: Way, out: Out): void {
    state.path = path;
    state.position = position;
    state.saidMs = out.now;
    for (const words of state.said) this.#say(peer, state, words, out);
  }

  #say(
    peer: PeerId,
    { position, session, path }: Dialing,
    words: Pick<LinkSignal, 'isOffer' | 'data' | 'wantsRelay'>,
    out: Out,
  ): void {
    const from = this.#self();
    const way = { position, path: [...path], trail: [] };
    this.#forward({ type: 'link.signal', from, to: peer, session, ...words, ...way }, out);
  }

  /**
   * Makes room for one more negotiation, if need be by ending one that no request waits for, or, for a link
   * that is wanted here, one that only the other side wants.
   */
  #hasRoom(isWanted: boolean, out: Out): boolean {
    if (this.#dialing.size < this.#config.dialCountMax) return true;
    const all = [...this.#dialing];
    const least =
      all.find(([, { patienceMs }]) => patienceMs === null) ??
      (isWanted ? all.find(([, other]) => !other.isWanted) : undefined);
    if (least) this.#cancelDialing(least[0], out);
    return least !== undefined;
  }

  #fail(peer: PeerId, { isAnswered, incarnation }: Dialing, out: Out): void {
    const answer = isAnswered && incarnation !== null && { answeredBy: incarnation };
    const open = this.#open.get(peer);
    if (!open) out.emit({ type: 'link.failed', peer, ...answer });
    else if (answer) out.emit({ type: 'link.noRoute', peer, ...answer });
    // The offer has certainly arrived through the tunnel, but a page without WebRTC cannot answer it.
    else if (open.kind === 'tunnel') {
      out.emit({ type: 'link.noRoute', peer, answeredBy: open.incarnation });
    }
  }

  #cancelDialing(peer: PeerId, out: Out): void {
    const state = this.#dialing.get(peer);
    if (!state) return;
    this.#dialing.delete(peer);
    out.cancel(peer, state.session);
  }
}

function tellSlow(peer: PeerId, { isLeg, path, position }: Dialing, out: Out): void {
  out.emit({ type: 'link.slow', peer, way: isLeg ? null : { path: [...path], position } });
}

function isUnanswered({ isInitiator, isAnswered }: Dialing): boolean {
  return isInitiator && !isAnswered;
}

function isOfFormerRun({ incarnation }: Dialing, latest: number | null): boolean {
  return incarnation !== null && latest !== null && incarnation < latest;
}

function wayBack({ trail, from }: LinkSignal): Whereabouts {
  const { position, incarnation } = from;
  return { path: [...trail].reverse(), position, incarnation };
}

function newSession(out: Out): SessionId {
  return Math.floor(out.random() * 2 ** 52).toString(36) as SessionId;
}
