import type { Id } from '../kernel/identifier.ts';
import {
  remember,
  type LinkOutbox,
  type PeerId,
  type PeerRef,
  type SessionId,
} from '../kernel/machine.ts';
import type { LinkMessage, LinkSignal, LinkUnreachable } from './link-message.ts';
import { SignalForwarder } from './signal-forwarder.ts';

/** The peer has answered, but the link does not open. `Relays` then looks for a peer that can relay the link. */
export type LinkSlow = {
  readonly type: 'link.slow';
  readonly peer: PeerId;
  /** How a relay can reach the peer; null if no relay is to make a new link for this one. */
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
  /** `isCertain`: the peer itself said goodbye, or its next run has started. */
  | {
      readonly type: 'link.down';
      readonly peer: PeerId;
      /** The run of the peer that the link led to: a later one may have started already. */
      readonly incarnation: number;
      readonly isCertain: boolean;
    }
  /** No link to the peer has opened in time. `answeredBy`: this run of the peer took part in the negotiation. */
  | { readonly type: 'link.failed'; readonly peer: PeerId; readonly answeredBy?: number }
  /** The same while a relayed link or a tunnel is open, which stays. */
  | { readonly type: 'link.noRoute'; readonly peer: PeerId; readonly answeredBy: number }
  | LinkSlow;

export type LinkConfig = {
  /** Time from the answer to the open link: 20–80 ms on one machine, some seconds through TURN. */
  readonly openMs: number;
  /** How long a negotiation lasts without an answer: between busy pages, a signal takes seconds each way. */
  readonly offerMs: number;
  /**
   * How long a request waits for the answer, which takes a few hops there and back. After that the link counts as
   * failed for now. The negotiation goes on, and may still succeed.
   */
  readonly answerMs: number;
  /** Signals older than this without an answer are repeated when the link is requested again. */
  readonly againMs: number;
  /** An own offer older than this counts as lost, if the other side now makes one. */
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

/** The factor by which the remembered time of a slow answer shrinks with each further answer. */
const ANSWER_DECAY = 0.9;

/** How often deadlines of negotiations are checked. */
const DIAL_TICK_MS = 500;

/** A link is slow if it has not opened after twice the time that its answer took, within these bounds. */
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

/**
 * What a link is requested for.
 *
 * - `any`: a link of any kind will do.
 * - `direct`: a relayed link or a tunnel will not do.
 * - `leg`: this peer needs it to relay the link of two others. If it is slow, no further link is made for its sake.
 */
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

/** One attempt to make a link, on either side. */
type Negotiation = {
  readonly session: SessionId;
  /** Whether this side makes the offer. */
  readonly isInitiator: boolean;
  /** The run of the other side that takes part, or that the offer is meant for; null if none is known yet. */
  incarnation: number | null;
  /** Whether this peer has requested the link, and not only the other side. */
  isWanted: boolean;
  /** Whether the link was requested only with the purpose `leg`. */
  isLeg: boolean;
  /** The session of this side's own offer, if that was dropped in favour of this negotiation. */
  readonly dropped: SessionId | null;
  /** The peers that this side's signals go through first. */
  path: readonly PeerId[];
  /** The other side's position, towards which the signals go after the path. */
  position: Id | null;
  /** When the negotiation is given up. */
  endMs: number;
  /** When failure is reported; null if it has been, and no request has come since. */
  requestEndMs: number | null;
  /** When this side's offer left; null before that, and on the answering side. */
  offeredMs: number | null;
  /** Whether this side's offer has been answered. Always false on the answering side. */
  isAnswered: boolean;
  /** When `link.slow` is due; null before the answer, and after that event. */
  slowMs: number | null;
  /** The signals that this side has sent, kept so that they can be repeated. */
  readonly signals: { readonly isOffer: boolean; readonly data: string }[];
  /** When this side last began to send them. */
  sentMs: number;
  /** How often further requests have made this side repeat them. */
  repeatCount: number;
};

/** What the link table and the ring need from the router and the failure detector. */
export interface WayFinder {
  /** The best linked peer towards the position, apart from those that were tried; null if there is none. */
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
 * Knows this peer's open links, and negotiates new ones. Two browsers can only connect after they have exchanged
 * WebRTC **signals**: an offer, an answer, and candidates. Other peers carry those signals, so they can be lost,
 * late or doubled. Meanwhile the other side may restart, or make an offer of its own.
 *
 * In the usual case, A makes a link to B like this:
 *
 * 1. A module of A requests the link with `connect`. That starts a **negotiation**, named by a random session id.
 * 2. A's driver, which owns the real connections, produces the offer (`onSignal`). `SignalForwarder` takes it to B.
 * 3. B starts the answering side of the negotiation (`#onOffer`). Its signals return the way that the offer came.
 * 4. Both drivers report the open link (`onUp`), and both tables emit `link.up`.
 *
 * A request times out long before its negotiation does. The ring must learn soon that a peer is out of reach, but
 * a page that shares its processor with many others may take seconds for each signal. So `link.failed` comes after
 * 2.5 s without an answer, the negotiation goes on, and the next request repeats the same signals. If each request
 * began a new negotiation, all of them would be too late, and would keep the processor from the next ones.
 *
 * Invariants:
 *
 * 1. There is at most one open link and one negotiation for each peer. Both exist together while a link is being
 *    replaced, for example a relayed one by a direct one.
 * 2. A signal of another session never reaches the driver, unless it is an offer that starts a new negotiation.
 * 3. A later run of a peer wins over a former one, which would never answer. Links, offers and answers of a former
 *    run are ignored or ended as soon as the later run is known.
 * 4. If two offers cross, both sides keep the offer of the smaller peer id, unless that offer seems lost.
 * 5. At most `dialCountMax` negotiations are under way, and each has a deadline.
 */
export class LinkTable {
  readonly #self: () => PeerRef;
  readonly #config: LinkConfig;
  readonly #forwarder: SignalForwarder<Out>;
  readonly #open = new Map<PeerId, KnownLink>();
  readonly #negotiations = new Map<PeerId, Negotiation>();
  /** The peers of `unopened`, the latest last. */
  readonly #unopened = new Map<PeerId, null>();
  /** How long recent answers to offers have taken: a maximum that decays. Among busy pages it extends the waits. */
  #recentAnswerMs = 0;

  constructor(self: () => PeerRef, way: WayFinder, config: LinkConfig = LINK_CONFIG) {
    this.#self = self;
    this.#config = config;
    this.#forwarder = new SignalForwarder<Out>({
      self,
      isUsable: peer => this.#open.has(peer) && !way.isSuspected(peer),
      nextHop: (position, tried) => way.nextHop(position, tried),
      onUnreachable: (message, out) => this.#onUnreachable(message, out),
    });
  }

  isRelayed(peer: PeerId): boolean {
    return this.#open.get(peer)?.kind === 'relayed';
  }

  /** Whether the peer has an open link that may leave this browser. */
  isRemote(peer: PeerId): boolean {
    const kind = this.#open.get(peer)?.kind;
    return kind !== undefined && kind !== 'memory' && kind !== 'local';
  }

  isTunnel(peer: PeerId): boolean {
    return this.#open.get(peer)?.kind === 'tunnel';
  }

  isOpen(peer: PeerId): boolean {
    return this.#open.has(peer);
  }

  /** Whether a negotiation with `peer` is under way, and has not been reported as failed. */
  isDialing(peer: PeerId): boolean {
    return (this.#negotiations.get(peer)?.requestEndMs ?? null) !== null;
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

  /** The peers of all negotiations, including those that were reported as failed and still go on. */
  get dialingPeers(): readonly PeerId[] {
    return [...this.#negotiations.keys()];
  }

  /**
   * Requests a link to `peer`. If none is open, `link.up` or `link.failed` follows, also when a negotiation is under
   * way already. The exceptions are:
   *
   * - No event follows if a link that serves the purpose is open, or if the negotiation is cancelled, as by `hangUp`.
   * - A `direct` request beside a relayed link or a tunnel fails with `link.noRoute`, or silently (`#reportFailure`).
   * - A `leg` request leaves a negotiation as it is, so it gets no failure if that was reported before.
   *
   * When this class starts a negotiation again by itself, it does so with the purpose `any`.
   */
  connect(peer: PeerId, whereabouts: Whereabouts, out: Out, purpose: Purpose = 'any'): void {
    const isIndirect = this.isRelayed(peer) || this.isTunnel(peer);
    const isServed = this.#open.has(peer) && !(purpose === 'direct' && isIndirect);
    if (peer === this.#self().peer || isServed) return;

    const current = this.#negotiations.get(peer);
    if (current) {
      // Any negotiation will do for a leg. To renew it would count as this peer's own need, and clear `isLeg`.
      if (purpose === 'leg') return;

      if (canServeRun(current, whereabouts.incarnation)) {
        this.#renewRequest(peer, current, whereabouts, out);
        return;
      }
      this.#cancelNegotiation(peer, out);
    }

    if (!this.#makeRoom('request', out)) {
      out.count('link.refused');
      // A peer with a relayed link or a tunnel is still reachable, and must not be reported otherwise.
      if (!this.#open.has(peer)) out.emit({ type: 'link.failed', peer });
      return;
    }

    const session = newSession(out);
    this.#startNegotiation(
      peer,
      {
        session,
        isInitiator: true,
        isWanted: true,
        isLeg: purpose === 'leg',
        dropped: null,
        ...whereabouts,
      },
      out,
    );
    out.dial(peer, session);
  }

  /** The driver has a signal for the other side of a negotiation. */
  onSignal(peer: PeerId, session: SessionId, data: string, out: Out): void {
    const negotiation = this.#negotiations.get(peer);
    // The driver still finds candidates after the link has opened, or after the negotiation was replaced.
    if (negotiation?.session !== session) return;

    const isOffer = negotiation.isInitiator && negotiation.signals.length === 0;
    if (isOffer) {
      negotiation.offeredMs = out.now;
      // The time for an answer begins now, however long this page was busy with its own offer.
      if (negotiation.requestEndMs !== null) {
        negotiation.requestEndMs = out.now + this.#config.answerMs;
      }
    }

    const signal = { isOffer, data };
    negotiation.signals.push(signal);
    this.#sendSignal(peer, negotiation, signal, out);
  }

  onMessage(from: PeerId, message: LinkMessage, out: Out): void {
    if (message.type === 'link.goodbye') {
      // The peer ends on purpose, so the ring can repair itself now, without waiting for its silence. The link names
      // the run that has ended. If there is none, 0 stands for an unknown run.
      const incarnation = this.incarnation(from) ?? 0;
      this.hangUp(from, out);
      out.emit({ type: 'link.down', peer: from, incarnation, isCertain: true });
    } else if (message.type === 'link.unreachable') {
      this.#forwarder.sendBack(message, out);
    } else if (message.to === this.#self().peer) {
      this.#receiveSignal(message, out);
    } else {
      this.#forwarder.forward(message, out);
    }
  }

  /** A link is open to a peer that has identified itself. `session` is null if no negotiation has made the link. */
  onUp(peer: PeerId, session: SessionId | null, link: OpenLink, out: Out): void {
    // A late link to a former run must not replace the link to the current one.
    const known = this.#open.get(peer);
    if (known && known.incarnation > link.incarnation) {
      out.count('link.staleIncarnation');
      return;
    }

    // A direct link ends the negotiation: that has either made the link, or is no longer needed. With a relayed
    // link or a tunnel it goes on, so that a direct link can still replace them.
    const isDirect = link.kind !== 'relayed' && link.kind !== 'tunnel';
    if (isDirect) {
      const hasSucceeded = this.#negotiations.get(peer)?.session === session;
      if (hasSucceeded) this.#negotiations.delete(peer);
      else this.#cancelNegotiation(peer, out);
    }

    // Messages may have been lost on the former link if it was relayed, or if a tunnel stands in for it because it
    // has fallen silent. The event says so, and other modules then repeat their requests.
    const isStandIn = link.kind === 'tunnel' && known !== undefined;
    const isReplacement = this.isRelayed(peer) || isStandIn;
    this.#open.set(peer, { ...link, session });
    this.#unopened.delete(peer);

    // A relayed link has no session either, but it was made through a peer, and not by the driver on its own.
    const isFirstContact = link.kind !== 'relayed' && session === null;
    out.emit({
      type: 'link.up',
      peer,
      incarnation: link.incarnation,
      isFirstContact,
      ...(isReplacement && { isReplacement }),
    });
  }

  /** The link has ended without a goodbye, so the peer may still be alive. */
  onDown(peer: PeerId, out: Out): void {
    const incarnation = this.incarnation(peer);
    if (incarnation === null) return; // This side has hung up already.

    this.#open.delete(peer);
    out.emit({ type: 'link.down', peer, incarnation, isCertain: false });
  }

  /** Ends the link and the negotiation with the peer, for this side's own reasons. No event follows. */
  hangUp(peer: PeerId, out: Out): void {
    this.#cancelNegotiation(peer, out);
    const wasOpen = this.#open.delete(peer);
    if (wasOpen) out.hangUp(peer);
  }

  /** The driver has given up a negotiation. Ignored when another one has begun since. */
  onFailed(peer: PeerId, session: SessionId, out: Out): void {
    const negotiation = this.#negotiations.get(peer);
    if (negotiation?.session !== session) return;
    this.#negotiations.delete(peer);

    // The peer has answered, so a relay may reach it. The timer can no longer start that search.
    if (negotiation.slowMs !== null) reportSlow(peer, negotiation, out);
    if (negotiation.requestEndMs !== null) this.#reportFailure(peer, negotiation, out);
  }

  /** Checks the three deadlines of each negotiation: for `link.slow`, for the request, and for its own end. */
  onTimer(out: Out): void {
    for (const [peer, negotiation] of [...this.#negotiations]) {
      const { slowMs, requestEndMs, endMs } = negotiation;
      if (slowMs !== null && slowMs <= out.now) {
        negotiation.slowMs = null;
        reportSlow(peer, negotiation, out);
      }

      const isOver = endMs <= out.now;
      if (isOver) this.#cancelNegotiation(peer, out);

      // A request fails once: at its own deadline, or when its negotiation ends.
      const hasRequestFailed = requestEndMs !== null && (isOver || requestEndMs <= out.now);
      if (hasRequestFailed) {
        negotiation.requestEndMs = null;
        this.#reportFailure(peer, negotiation, out);
      }
    }

    // A peer that rests only tries direct links beside tunnels. Nobody waits for those, so they may fail a beat late.
    if (this.#negotiations.size > 0) out.setTimer('link.dial', DIAL_TICK_MS, 'periodic');
  }

  /** This run of the peer exists, so its former runs are over (invariant 3). `path` leads to the peer. */
  onNewRun(peer: PeerId, incarnation: number, path: readonly PeerId[], out: Out): void {
    this.#endLinkToFormerRun(peer, incarnation, out);

    const negotiation = this.#negotiations.get(peer);
    if (!negotiation || !isWithFormerRun(negotiation, incarnation)) return;

    // If only the former run wanted the link, there is no reason to dial the new one.
    const { position, isWanted } = negotiation;
    if (isWanted) this.connect(peer, { path, position, incarnation }, out);
    else this.#cancelNegotiation(peer, out);
  }

  /**
   * Asks the other side to look for a relay among its own links. The request is a copy of the offer, so it needs
   * an answered offer: a peer that has not seen the session would take the copy for a new negotiation.
   */
  askForRelay(peer: PeerId, out: Out): void {
    const negotiation = this.#negotiations.get(peer);
    if (!negotiation?.isAnswered) return;

    const [offer] = negotiation.signals;
    if (offer) this.#sendSignal(peer, negotiation, { ...offer, wantsRelay: true }, out);
  }

  /** Handles a signal that is addressed to this peer. */
  #receiveSignal(signal: LinkSignal, out: Out): void {
    const { peer } = signal.from;
    if (peer === this.#self().peer) {
      out.count('link.strangeSignal'); // No peer dials itself.
      return;
    }

    const current = this.#negotiations.get(peer);
    if (current?.session === signal.session) this.#onSignalOfSession(signal, current, out);
    else if (signal.isOffer) this.#onOffer(signal, current, out);
    else this.#onLateSignal(signal, current, out);
  }

  /** Handles an offer of a new session. Usually this side answers it, in place of any `current` negotiation. */
  #onOffer(offer: LinkSignal, current: Negotiation | undefined, out: Out): void {
    const { peer, incarnation } = offer.from;

    // This is a late copy of the offer that has made the open link. To answer it would leave a second connection.
    if (this.#open.get(peer)?.session === offer.session) {
      out.count('link.signalLate');
      return;
    }

    // Only the latest run of the peer counts (invariant 3).
    const latest = Math.max(this.incarnation(peer) ?? 0, current?.incarnation ?? 0);
    if (latest > incarnation) {
      out.count('link.signalOfFormerRun');
      return;
    }
    this.#endLinkToFormerRun(peer, incarnation, out);

    // If this side's offer wins, the other side is to answer that, and its own offer is dropped.
    if (current && this.#winsGlare(current, offer.from, out.now)) {
      // This side's offer may have gone to the former run. Another request repeats it for the new one, or makes a new
      // offer if the negotiation has just ended with the link to the former run.
      if (isWithFormerRun(current, incarnation)) this.connect(peer, wayBack(offer), out);
      out.count('link.glare');
      return;
    }

    // At the limit of negotiations the offer is ignored (invariant 5). One that replaces a negotiation needs no room.
    if (!current && !this.#makeRoom('offer', out)) {
      out.count('link.refused');
      return;
    }

    this.#cancelNegotiation(peer, out);
    this.#startNegotiation(
      peer,
      {
        session: offer.session,
        isInitiator: false,
        isWanted: current?.isWanted ?? false,
        isLeg: false,
        dropped: current?.isInitiator ? current.session : null,
        ...wayBack(offer),
      },
      out,
    );
    out.signal(peer, offer.session, offer.data);
  }

  /**
   * Decides a **glare**: both peers have dialed at once. The offer of the smaller peer id stands, which both sides
   * can tell without a further message. But an offer that is not on its way to the other side cannot win:
   *
   * - It has not left yet.
   * - It left so long ago that it must have been lost.
   * - A former run of the other side has answered it.
   */
  #winsGlare(own: Negotiation, other: PeerRef, nowMs: number): boolean {
    const glareMs = Math.max(this.#config.glareMs, this.#recentAnswerMs);
    const isRecent = own.offeredMs !== null && nowMs - own.offeredMs < glareMs;
    const isOnItsWay = isRecent && canServeRun(own, other.incarnation);
    return isOnItsWay && this.#self().peer < other.peer;
  }

  /** Handles a signal of the negotiation under way. Usually it is an answer or a candidate for the driver. */
  #onSignalOfSession(signal: LinkSignal, negotiation: Negotiation, out: Out): void {
    const { peer, incarnation } = signal.from;

    // The other side has found no relay, and asks this one to search (see `askForRelay`).
    if (signal.wantsRelay) {
      reportSlow(peer, negotiation, out);
      return;
    }

    // The offer comes again although this side has answered, so the answer may be lost. It is repeated along the
    // way of this copy, which has just worked.
    const hasAnswered = !negotiation.isInitiator && negotiation.signals.length > 0;
    if (signal.isOffer && hasAnswered) {
      this.#repeatSignals(peer, negotiation, wayBack(signal), out);
      return;
    }

    // A repeated offer can reach two runs of the peer. Only the later one can complete the link.
    if (incarnation < (negotiation.incarnation ?? 0)) {
      out.count('link.signalOfFormerRun');
      return;
    }
    negotiation.incarnation = incarnation;

    // The first signal that comes back shows that the peer is alive and takes part. From now on the request waits
    // as long as the negotiation does.
    if (negotiation.offeredMs !== null && !negotiation.isAnswered) {
      negotiation.isAnswered = true;
      negotiation.endMs = out.now + this.#config.openMs;
      if (negotiation.requestEndMs !== null) negotiation.requestEndMs = negotiation.endMs;

      const tookMs = out.now - negotiation.offeredMs;
      negotiation.slowMs = out.now + Math.min(Math.max(SLOW_MS, 2 * tookMs), SLOW_MS_MAX);
      this.#recentAnswerMs = Math.max(ANSWER_DECAY * this.#recentAnswerMs, tookMs);
    }

    out.signal(peer, signal.session, signal.data);
  }

  /**
   * Handles an answer or a candidate of a negotiation that is over. It is ignored, with one exception. If it answers
   * the offer that this side has dropped in a glare, each side has given way to the other, and both would wait in
   * vain. Then the smaller peer makes a new offer. If both did, they could collide again and again.
   */
  #onLateSignal(signal: LinkSignal, current: Negotiation | undefined, out: Out): void {
    const { peer } = signal.from;
    const haveBothYielded = current?.dropped === signal.session;
    if (haveBothYielded && this.#self().peer < peer) {
      this.#cancelNegotiation(peer, out);
      this.connect(peer, wayBack(signal), out);
    } else {
      out.count('link.signalLate');
    }
  }

  /** An offer of this peer has found no way to its receiver: the negotiation fails without waiting for a deadline. */
  #onUnreachable({ from: peer, session }: LinkUnreachable, out: Out): void {
    // The report is outdated if this side has given up, or if another copy of the offer has been answered.
    const negotiation = this.#negotiations.get(peer);
    if (negotiation?.session !== session || !awaitsAnswer(negotiation)) {
      out.count('link.unreachableLate');
      return;
    }

    this.#cancelNegotiation(peer, out);
    if (negotiation.requestEndMs !== null) this.#reportFailure(peer, negotiation, out);
  }

  /**
   * Handles another request for a link that is being made. Earlier signals may have been lost with a peer that
   * forwarded them, so they are repeated, along the way that this request names. The answering side repeats its
   * signals too: the other side may no longer want the link, and would then never repeat its offer.
   */
  #renewRequest(peer: PeerId, negotiation: Negotiation, whereabouts: Whereabouts, out: Out): void {
    const { answerMs, againMs } = this.#config;
    const isForNextRun = isWithFormerRun(negotiation, whereabouts.incarnation);
    if (isForNextRun) negotiation.incarnation = whereabouts.incarnation;
    negotiation.isWanted = true;
    negotiation.isLeg = false;

    // A request that still waits keeps its deadline. After a reported failure, this request gets a new one.
    const { isAnswered } = negotiation;
    negotiation.requestEndMs ??= isAnswered ? negotiation.endMs : out.now + answerMs;

    // An answer proves that the offer has arrived.
    if (isAnswered) return;

    // Signals that have only just left may still arrive. The pause doubles, so that repetitions do not add to the
    // load of busy pages. A new run cannot have seen the signals, and gets them at once.
    const pauseMs = Math.max(againMs, this.#recentAnswerMs) * 2 ** negotiation.repeatCount;
    if (!isForNextRun && out.now - negotiation.sentMs < pauseMs) return;

    negotiation.repeatCount += 1;
    this.#repeatSignals(peer, negotiation, whereabouts, out);
  }

  /** Sends all signals of this side again. Later signals take the same way. */
  #repeatSignals(peer: PeerId, negotiation: Negotiation, { path, position }: Way, out: Out): void {
    negotiation.path = path;
    negotiation.position = position;
    negotiation.sentMs = out.now;
    for (const signal of negotiation.signals) this.#sendSignal(peer, negotiation, signal, out);
  }

  #sendSignal(
    peer: PeerId,
    { position, session, path }: Negotiation,
    content: Pick<LinkSignal, 'isOffer' | 'data' | 'wantsRelay'>,
    out: Out,
  ): void {
    const signal: LinkSignal = {
      type: 'link.signal',
      from: this.#self(),
      to: peer,
      session,
      ...content,
      position,
      path: [...path],
      trail: [],
    };
    this.#forwarder.forward(signal, out);
  }

  #startNegotiation(
    peer: PeerId,
    start: Pick<Negotiation, 'session' | 'isInitiator' | 'isWanted' | 'isLeg' | 'dropped'> &
      Whereabouts,
    out: Out,
  ): void {
    // One timer serves all negotiations, and runs only while there are any.
    if (this.#negotiations.size === 0) out.setTimer('link.dial', DIAL_TICK_MS);
    if (!this.#open.has(peer)) remember(this.#unopened, peer, null, UNOPENED_COUNT_MAX);

    const endMs = out.now + this.#config.offerMs;
    this.#negotiations.set(peer, {
      ...start,
      endMs,
      requestEndMs: endMs,
      offeredMs: null,
      isAnswered: false,
      slowMs: null,
      signals: [],
      sentMs: out.now,
      repeatCount: 0,
    });
  }

  /**
   * Makes room for one more negotiation, and returns false if there is none. At the limit, a negotiation whose
   * failure has been reported gives way. For this peer's own `request`, so does one that only the other side
   * wants: the offers of others must not keep this peer from the links that it needs.
   */
  #makeRoom(cause: 'request' | 'offer', out: Out): boolean {
    if (this.#negotiations.size < this.#config.dialCountMax) return true;

    const all = [...this.#negotiations];
    let expendable = all.find(([, { requestEndMs }]) => requestEndMs === null);
    if (cause === 'request') expendable ??= all.find(([, { isWanted }]) => !isWanted);
    if (!expendable) return false;

    this.#cancelNegotiation(expendable[0], out);
    return true;
  }

  /**
   * Reports that a negotiation has not made its link in time. Without any link, that is `link.failed`. With one, the
   * peer is still reachable, and `link.noRoute` only says that no direct link can be made. That needs proof that the
   * offer has arrived, so without such proof nothing is reported.
   */
  #reportFailure(peer: PeerId, { isAnswered, incarnation }: Negotiation, out: Out): void {
    const answeredBy = isAnswered ? incarnation : null;
    const open = this.#open.get(peer);
    if (!open) {
      out.emit({ type: 'link.failed', peer, ...(answeredBy !== null && { answeredBy }) });
    } else if (answeredBy !== null) {
      out.emit({ type: 'link.noRoute', peer, answeredBy });
    } else if (open.kind === 'tunnel') {
      // The offer has certainly arrived through the tunnel, but a page without WebRTC cannot answer it.
      out.emit({ type: 'link.noRoute', peer, answeredBy: open.incarnation });
    }
  }

  /** Ends the open link if it leads to a run before `incarnation`. Such a run is over for certain. */
  #endLinkToFormerRun(peer: PeerId, incarnation: number, out: Out): void {
    const linked = this.incarnation(peer);
    if (linked === null || linked >= incarnation) return;

    this.hangUp(peer, out);
    out.emit({ type: 'link.down', peer, incarnation: linked, isCertain: true });
  }

  /** Drops the negotiation with the peer, if there is one, here and in the driver. */
  #cancelNegotiation(peer: PeerId, out: Out): void {
    const negotiation = this.#negotiations.get(peer);
    if (!negotiation) return;

    this.#negotiations.delete(peer);
    out.cancel(peer, negotiation.session);
  }
}

/** Starts the search for a relay. For a leg it names no way, so that no relay dials a further leg for it. */
function reportSlow(peer: PeerId, { isLeg, path, position }: Negotiation, out: Out): void {
  out.emit({ type: 'link.slow', peer, way: isLeg ? null : { path: [...path], position } });
}

function awaitsAnswer({ isInitiator, isAnswered }: Negotiation): boolean {
  return isInitiator && !isAnswered;
}

/** Whether the negotiation is with a run before `latest`. False if either run is unknown. */
function isWithFormerRun({ incarnation }: Negotiation, latest: number | null): boolean {
  return incarnation !== null && latest !== null && incarnation < latest;
}

/**
 * Whether the negotiation can still make a link to this run of the peer. It cannot once a former run has taken
 * part. An unanswered offer is as good for the next run, because signals reach whichever run is alive.
 */
function canServeRun(negotiation: Negotiation, incarnation: number | null): boolean {
  return awaitsAnswer(negotiation) || !isWithFormerRun(negotiation, incarnation);
}

/** The way to the sender of a signal: back along its trail. */
function wayBack({ trail, from }: LinkSignal): Whereabouts {
  const { position, incarnation } = from;
  return { path: [...trail].reverse(), position, incarnation };
}

function newSession(out: Out): SessionId {
  return Math.floor(out.random() * 2 ** 52).toString(36) as SessionId;
}
