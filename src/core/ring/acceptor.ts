import { distance, inOpenOpen, SPACE, type Id } from '../kernel/identifier.ts';
import { assert, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { isSameNetwork, type RingJoin, type RingJoinOk } from './ring-message.ts';
import type { RingOut, RingRouter } from './ring-contract.ts';
import { isUsable, sendFix, type RingParts } from './ring-parts.ts';
import { SUCCESSOR_COUNT } from './ring-state.ts';
import { splitPoint } from './split.ts';

/** Maximum number of joiners that links are being made to at a time. */
const PENDING_COUNT_MAX = 32;

/** Retry delay for a joiner while a neighbour is joining or leaving. */
const RETRY_MS = 300;

/** A range narrower than this share of what the joiner saw has partly been given to another joiner. */
const SEEN_SHARE = 0.75;

type Pending = { readonly join: RingJoin; readonly trail: readonly PeerId[] };

/**
 * The accepting side of step one, at the joiner's future successor: gives away the part of its range up to the
 * joiner, in one step, before the joiner hears of it. So that ranges never overlap, everything is checked again
 * when the link to the joiner is open.
 */
export class Acceptor {
  readonly #parts: RingParts;
  readonly #router: RingRouter;
  readonly #pending = new Map<PeerId, Pending>();
  /** The last answer, to be repeated when the joiner repeats its request. */
  #lastOk: { readonly to: PeerId; readonly message: RingJoinOk } | null = null;

  constructor(parts: RingParts, router: RingRouter) {
    this.#parts = parts;
    this.#router = router;
  }

  onJoin(join: RingJoin, trail: readonly PeerId[], out: RingOut): void {
    const { state } = this.#parts;
    if (join.peer === state.self.peer) return out.count('ring.joinOfSelf');
    if (!this.#isReady) return this.#refuse(join, trail);
    const { terms } = state;
    const isSentAway = join.former
      ? terms !== null && !isSameNetwork(terms, join.former)
      : state.sendsAwayUntilMs > out.now;
    if (terms && isSentAway) {
      const { nonce } = join;
      return this.#router.answer(trail, { type: 'ring.otherLineage', nonce, terms });
    }
    const known = state.pred.peer === join.peer ? state.pred : null;
    if (known?.incarnation === join.incarnation) return this.#repeat(join, trail, out);
    // An older run of the joiner may still stand here; the end of its link will tell.
    if (known) return this.#refuse(join, trail);
    const isFull = !this.#parts.links.isOpen(join.peer) && this.#pending.size >= PENDING_COUNT_MAX;
    if (isFull || this.#isRaceLost(join)) return this.#refuse(join, trail);
    this.#pending.set(join.peer, { join, trail });
    const ref: PeerRef = { peer: join.peer, incarnation: join.incarnation, position: join.wish };
    const back = [...trail].reverse();
    if (this.#parts.connector.want(ref, 'accept', back, out)) this.onLinkUp(join.peer, out);
  }

  onLinkUp(peer: PeerId, out: RingOut): void {
    const pending = this.#pending.get(peer);
    this.#pending.delete(peer);
    if (!pending) return;
    const { join, trail } = pending;
    const isSameRun = this.#parts.links.incarnation(peer) === join.incarnation;
    // The state may have changed while the link was being made: check all of it again. A joiner that seems dead
    // may be dead: its request took long to arrive, and the link to it is a leftover.
    const isThere = isSameRun && isUsable(this.#parts, peer);
    if (!this.#isReady || !isThere || !this.#parts.state.isResponsible(join.wish)) {
      return this.#refuse(join, trail);
    }
    if (this.#isRaceLost(join)) return this.#refuse(join, trail);
    const position = this.#place(join, out);
    if (position !== null) return this.#accept(join, position, out);
    this.#router.answer(trail, { type: 'ring.positionTaken', nonce: join.nonce });
  }

  /** The joiner confirms its place. */
  onFix(peer: PeerId): void {
    if (this.#parts.state.newcomer === peer) this.#parts.state.newcomer = null;
  }

  /**
   * A new link to the newcomer, which has not confirmed its place yet: repeats the answer, which may have been
   * lost with the former link. To ask again the joiner would have to reach the owner of the place.
   */
  remind(peer: PeerId, out: RingOut): void {
    const last = this.#lastOk;
    const { newcomer, pred } = this.#parts.state;
    if (last?.to !== peer || newcomer !== peer || pred.peer !== peer) return;
    if (this.#parts.links.incarnation(peer) === pred.incarnation) out.send(peer, last.message);
  }

  /** Whether the joiner has been given its place again after the answer to `nonce`. */
  hasAnsweredSince(peer: PeerId, nonce: number): boolean {
    return this.#lastOk?.to === peer && this.#lastOk.message.nonce !== nonce;
  }

  /** The joiner returns the place that it was given: true if the place belongs to this peer again. */
  takeBack(peer: PeerId, out: RingOut): boolean {
    const { state } = this.#parts;
    const last = this.#lastOk;
    if (last?.to !== peer || state.newcomer !== peer || state.pred.peer !== peer) return false;
    this.#lastOk = null;
    state.newcomer = null;
    const from = state.pred;
    const { pred } = last.message;
    state.chain = state.chain.slice(1);
    state.pred = pred;
    state.predConfirmedMs = out.now;
    if (!state.isSelf(pred) && state.isGone(pred)) state.predDoubt = 'unreachable';
    out.count('ring.placeReturned');
    out.emit({ type: 'ring.predChanged', from, pred, isGained: true, leaver: null });
    return true;
  }

  onLinkFailed(peer: PeerId): void {
    const pending = this.#pending.get(peer);
    this.#pending.delete(peer);
    if (pending) this.#refuse(pending.join, pending.trail);
  }

  get #isReady(): boolean {
    const { standing, isPredSuspected } = this.#parts.state;
    return standing === 'member' && !isPredSuspected;
  }

  #accept(join: RingJoin, position: Id, out: RingOut): void {
    const { state } = this.#parts;
    const { pred: from, terms } = state;
    assert(terms, 'a member knows the terms of its ring');
    const joined: PeerRef = { peer: join.peer, incarnation: join.incarnation, position };
    state.markAlive(join.peer, join.incarnation);
    state.pred = joined;
    state.predConfirmedMs = out.now;
    state.chain = [joined, ...(state.isSelf(from) ? [] : state.chain)];
    state.follow(joined, out.now); // The old predecessor stays in the list until it says `predNoMore`.
    const message: RingJoinOk = {
      type: 'ring.joinOk',
      nonce: join.nonce,
      joined,
      pred: from,
      succ: state.self,
      successors: state.successors.slice(0, SUCCESSOR_COUNT),
      terms,
    };
    this.#lastOk = { to: join.peer, message };
    state.newcomer = join.peer;
    out.send(join.peer, message);
    out.emit({ type: 'ring.predChanged', from, pred: joined, isGained: false, leaver: null });
    // If we go now, our successor must know that the joiner comes before us. Otherwise it would take over the
    // joiner's range as well (case C10 of `test/core/ring/join-table.sim.test.ts`).
    if (!state.isSelf(state.succ) && state.succ.peer !== joined.peer) {
      if (this.#parts.links.isOpen(state.succ.peer)) sendFix(this.#parts, state.succ, null, out);
    }
  }

  /** Answers a repeated request alike: a new attempt gets the same place. */
  #repeat(join: RingJoin, trail: readonly PeerId[], out: RingOut): void {
    const last = this.#lastOk;
    if (last?.to !== join.peer || !this.#parts.links.isOpen(join.peer)) {
      return this.#refuse(join, trail);
    }
    const message = { ...last.message, nonce: join.nonce };
    this.#lastOk = { to: join.peer, message };
    out.send(join.peer, message);
  }

  /** The joiner's own position if it has one that is free; else the middle of our range. */
  #place(join: RingJoin, out: RingOut): Id | null {
    const { pred, self, terms } = this.#parts.state;
    assert(terms, 'a member knows the terms of its ring');
    const place = join.isFixed
      ? join.wish
      : splitPoint(pred.position, self.position, terms, () => out.random());
    if (place === null) return null;
    return inOpenOpen(place, pred.position, self.position) ? place : null;
  }

  /**
   * Whether another joiner was given the range that this one saw. This one would get half of what is left,
   * while wider ranges may be elsewhere.
   */
  #isRaceLost(join: RingJoin): boolean {
    if (join.isFixed || join.seenWidth === 0) return false;
    const { pred, self } = this.#parts.state;
    const width = distance(pred.position, self.position) || SPACE;
    return !this.#parts.state.isResponsible(join.wish) || width < SEEN_SHARE * join.seenWidth;
  }

  /** A joiner that has lost a race may look for another range at once. */
  #refuse(join: RingJoin, trail: readonly PeerId[]): void {
    const { nonce } = join;
    const retryMs = this.#isReady && this.#isRaceLost(join) ? 0 : RETRY_MS;
    this.#router.answer(trail, { type: 'ring.joinLater', nonce, retryMs });
  }
}
