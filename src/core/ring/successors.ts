import { distance, inOpenOpen } from '../kernel/identifier.ts';
import { isSameList, isSamePeer, type PeerId, type PeerRef } from '../kernel/machine.ts';
import type { RingFixOk, RingNewSucc, RingSuccessors } from './ring-message.ts';
import {
  askForPlace,
  isUsable,
  pathThroughNeighbour,
  sendFix,
  speaksForItself,
  successorList,
  type RingParts,
} from './ring-parts.ts';
import type { RingOut } from './ring-contract.ts';
import { SUCCESSOR_COUNT } from './ring-state.ts';

/** A peer that has lost its way on the ring asks for its place no more often than this. */
const LOST_MS = 1_000;

/** Links kept ready besides the one to the successor, for when the successor goes. */
const READY_COUNT = 2;

/**
 * Tracks which peer this one follows. The successor changes to a closer peer only when that peer has said
 * itself that it is alive (`ring.newSucc`, `ring.fixOk`); when the successor is gone, it changes to the next
 * peer with an open link.
 */
export class Successors {
  readonly #parts: RingParts;
  #askedMs = -Infinity;
  /** The successor, and when it last answered a `ring.fix`. */
  #followed: { readonly ref: PeerRef; heardMs: number } | null = null;

  constructor(parts: RingParts) {
    this.#parts = parts;
  }

  /** For how long the successor has not answered a `ring.fix`. Called once a round. */
  silenceMs(nowMs: number): number {
    const { succ } = this.#parts.state;
    if (!this.#followed || !isSamePeer(this.#followed.ref, succ)) {
      this.#followed = { ref: succ, heardMs: nowMs };
    }
    return nowMs - this.#followed.heardMs;
  }

  /** This peer slept for `sleptMs`: the silence of that time does not count against the successor. */
  forgive(sleptMs: number, nowMs: number): void {
    if (!this.#followed) return;
    this.#followed.heardMs = Math.min(this.#followed.heardMs + sleptMs, nowMs);
  }

  #onHeard(from: PeerId, nowMs: number): void {
    if (from === this.#followed?.ref.peer) this.#followed.heardMs = nowMs;
  }

  onNewSucc(from: PeerId, { src, successors }: RingNewSucc, out: RingOut): void {
    const { state } = this.#parts;
    this.#onHeard(from, out.now);
    if (!speaksForItself(this.#parts, from, src, out)) return;
    if (inOpenOpen(src.position, state.self.position, state.succ.position)) {
      this.switchTo(src, successors, out);
    } else if (src.peer === state.succ.peer) {
      this.set(src, successors, out);
    } else {
      // A closer peer has joined since.
      out.send(from, { type: 'ring.newSuccAck', isAccepted: false, succ: state.succ });
      return;
    }
    out.send(from, { type: 'ring.newSuccAck', isAccepted: true, succ: state.succ });
  }

  onFixOk(from: PeerId, { src, closer, successors }: RingFixOk, out: RingOut): void {
    const { state } = this.#parts;
    this.#onHeard(from, out.now);
    if (!speaksForItself(this.#parts, from, src, out)) return;
    if (from === state.succ.peer) {
      this.#merge(src, successors, SUCCESSOR_COUNT, out);
    } else if (inOpenOpen(src.position, state.self.position, state.succ.position)) {
      this.switchTo(src, successors, out);
    } else {
      out.send(from, { type: 'ring.predNoMore' }); // A closer peer answered meanwhile.
      return;
    }
    if (!closer || !this.#isCloser(closer, out)) return;
    if (isFar(closer, src, successors, state.self)) this.#onFar(from, out);
    this.#tryToFollow(closer, from, out);
  }

  /** Another peer reports that `succ` comes next behind this one. */
  onHint(succ: PeerRef, out: RingOut): void {
    if (this.#isCloser(succ, out)) this.#tryToFollow(succ, this.#parts.state.succ.peer, out);
  }

  #isCloser(ref: PeerRef, out: RingOut): boolean {
    const { state } = this.#parts;
    if (!inOpenOpen(ref.position, state.self.position, state.succ.position)) return false;
    if (!state.isGone(ref)) return true;
    out.count('ring.closerGone'); // Gone for us; when it comes back it says so itself.
    return false;
  }

  /** Follows `ref` once it answers; `via` is a peer that probably reaches it. */
  #tryToFollow(ref: PeerRef, via: PeerId, out: RingOut): void {
    if (this.#parts.connector.want(ref, 'fix', [via], out)) sendFix(this.#parts, ref, null, out);
  }

  /**
   * Looks this peer's place up: to step back from peer to peer would take as many round trips as there are
   * peers between.
   */
  #onFar(by: PeerId, out: RingOut): void {
    if (out.now - this.#askedMs < LOST_MS) return;
    this.#askedMs = out.now;
    out.count('ring.lost');
    askForPlace(this.#parts, by, out);
  }

  onSuccessors(from: PeerId, message: RingSuccessors, out: RingOut): void {
    if (from !== this.#parts.state.succ.peer) return out.count('ring.formerSuccessor');
    this.#merge(message.src, message.successors, message.hopsLeft, out);
  }

  /** Takes a closer successor, and tells the old one. */
  switchTo(succ: PeerRef, successors: readonly PeerRef[], out: RingOut): void {
    const { state } = this.#parts;
    const old = state.succ;
    this.set(succ, [...successors, ...state.successors], out);
    if (!state.isSelf(old) && old.peer !== succ.peer) {
      out.send(old.peer, { type: 'ring.predNoMore' });
    }
  }

  set(succ: PeerRef, others: readonly PeerRef[], out: RingOut): void {
    const { state } = this.#parts;
    state.markAlive(succ.peer, succ.incarnation);
    const didChange = state.succ.peer !== succ.peer || state.succ.incarnation !== succ.incarnation;
    state.succ = succ;
    this.#merge(succ, others, SUCCESSOR_COUNT, out);
    if (didChange) out.emit({ type: 'ring.succChanged' });
  }

  /** The successor is gone. False when no peer is left that could take its place. */
  replace(lost: PeerRef, out: RingOut): boolean {
    const { state, links, connector } = this.#parts;
    const { successors } = state;
    const listed = successors.findIndex(ref => isUsable(this.#parts, ref.peer));
    const linked = successors[listed] ?? this.#nearest();
    if (linked) {
      this.set(linked, successors, out);
      sendFix(this.#parts, linked, lost.peer, out);
    }
    // A nearer peer may be alive without a link to it yet; it becomes successor when it answers.
    const nearer = listed < 0 ? successors : successors.slice(0, listed);
    const path = pathThroughNeighbour(this.#parts);
    for (const ref of nearer.slice(0, 2)) connector.want(ref, 'fix', path, out);
    if (linked || successors.length > 0) return true;
    const pred = state.isPredSuspected || state.isSelf(state.pred) ? null : state.pred;
    const last = pred ?? [...state.predList.values()].find(ref => links.isOpen(ref.peer));
    if (!last || !links.isOpen(last.peer)) return false;
    // Look the other way round the ring: as far as we know two peers are left, or one, if the newcomer does not
    // take its place.
    this.set(last.peer === state.newcomer ? state.self : last, [], out);
    sendFix(this.#parts, last, lost.peer, out);
    return true;
  }

  /** The nearest finger, for when a partition took the whole list of successors. */
  #nearest(): PeerRef | undefined {
    const { state, shortcuts } = this.#parts;
    let nearest: PeerRef | undefined;
    for (const ref of shortcuts()) {
      if (state.isSelf(ref) || state.isGone(ref) || !isUsable(this.#parts, ref.peer)) continue;
      const from = state.self.position;
      if (!nearest || inOpenOpen(ref.position, from, nearest.position)) nearest = ref;
    }
    return nearest;
  }

  /** Keeps links to the next successors open, in case the first one goes. */
  keepReady(out: RingOut): void {
    const { state, connector } = this.#parts;
    for (const ref of state.successors.slice(1, 1 + READY_COUNT)) {
      connector.want(ref, 'keep', [state.succ.peer], out);
    }
  }

  /**
   * Adopts the successor's own list, and tells this peer's followers when that changed ours. In a small ring
   * the lists travel all the way round, so what they say of the peers before the successor is left out:
   * otherwise the peers would tell each other of a peer that is gone for ever.
   */
  #merge(succ: PeerRef, others: readonly PeerRef[], hopsLeft: number, out: RingOut): void {
    const { state } = this.#parts;
    const from = state.self.position;
    const behind = others.filter(ref => !inOpenOpen(ref.position, from, succ.position));
    const successors = state.trimSuccessors([succ, ...behind]);
    const isSame = isSameList(successors, state.successors, isSamePeer);
    state.successors = successors;
    if (isSame) return;
    this.keepReady(out);
    if (hopsLeft === 0) return;
    for (const peer of state.predList.keys()) {
      out.send(peer, {
        type: 'ring.successors',
        src: state.self,
        successors: successorList(this.#parts),
        hopsLeft: hopsLeft - 1,
      });
    }
  }
}

/**
 * Whether probably more peers lie before `closer`, which comes before `succ`, than a successor list holds:
 * estimated from the density of peers behind `succ`.
 */
function isFar(
  closer: PeerRef,
  succ: PeerRef,
  successors: readonly PeerRef[],
  self: PeerRef,
): boolean {
  const last = successors.at(-1);
  if (!last || successors.length < SUCCESSOR_COUNT) return false;
  return distance(self.position, closer.position) > distance(succ.position, last.position);
}
