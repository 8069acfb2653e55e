import { toId } from '../kernel/identifier.ts';
import type { PeerId, PeerRef } from '../kernel/machine.ts';
import type { LinkTable } from './link-table.ts';
import type { RingLeaveAnswer } from './ring-message.ts';
import { isConnected, isUsable, type RingParts } from './ring-parts.ts';
import type { RingOut, RingRouter } from './ring-contract.ts';
import type { RingState } from './ring-state.ts';

/** Requests after which a leaver gives up, counted since it last heard that another peer leaves as well. */
const ASK_COUNT_MAX = 6;

/**
 * After this many refusals by a successor that leaves as well, the leaver is not merely waiting for a peer that
 * is about to go.
 */
const REFUSAL_COUNT_MIN = 2;

/** How long the last peer on a ring waits for peers that hand over to it, and how often it checks. */
const LAST_MS = 6_000;
const LOOK_MS = 200;

/** Timeout after which an unanswered request to leave is repeated. */
const RETRY_MS = 700;

/**
 * A graceful leave, the mirror image of a join: the peer whose range begins here takes the range over in one
 * step, then its followers are told which peer to follow. (Not in Beernet, whose peers crash.)
 *
 * A leaving peer takes no range over, so neighbours that leave together wait for each other. A leaver that
 * waits in vain, and gets a request to leave itself, becomes a member again, takes the range of the peer before
 * it, and leaves a little later. The last peer of all ends up with the whole range, and only its store keeps
 * the data.
 */
export class Leaver {
  readonly #parts: RingParts;
  readonly #state: RingState;
  readonly #links: LinkTable;
  readonly #router: RingRouter;
  #askCount = 0;
  /** Refusals in a row by a successor that leaves as well. */
  #refusalCount = 0;
  /** The latest request, and whether it is unanswered: then another peer may have taken the range over. */
  #number = 0;
  #isAsking = false;
  #isByName = false;
  /** Since when this peer has been the last one, with links to others that may still hand over to it. */
  #lastMs: number | null = null;
  /** The peer that took over the range of this one. */
  #takenBy: PeerRef | null = null;

  constructor(parts: RingParts, router: RingRouter) {
    this.#parts = parts;
    this.#state = parts.state;
    this.#links = parts.links;
    this.#router = router;
  }

  start(out: RingOut): void {
    const { standing } = this.#state;
    if (standing === 'leaving' || standing === 'handedOver' || standing === 'gone') return;
    this.#advance(out);
  }

  onTimer(out: RingOut): void {
    const { standing } = this.#state;
    if (standing === 'handedOver' || standing === 'gone') return;
    this.#advance(out);
  }

  /** Whether this peer cannot leave for now, and no other peer can have taken its range over. */
  get isStuck(): boolean {
    const { standing } = this.#state;
    return standing === 'leaving' && !this.#isAsking && this.#refusalCount >= REFUSAL_COUNT_MIN;
  }

  /** Stays for a while, so that others can hand over to this peer. */
  stay(out: RingOut): void {
    this.#state.standing = 'member';
    this.#askCount = 1;
    this.#refusalCount = 0;
    this.#isByName = false;
    out.setTimer('ring.leave', RETRY_MS);
  }

  /**
   * At the leaver: the answer to `ring.leave`. A takeover is valid even if this peer was cut off, and has gone
   * on, before it heard of it.
   */
  onAnswer(message: RingLeaveAnswer, out: RingOut): void {
    const state = this.#state;
    const isOver = state.standing === 'handedOver' || state.standing === 'gone';
    if (isOver || this.#askCount === 0) return out.count('ring.leaveAnswerUnasked');
    if (message.type === 'ring.leaveLater') {
      if (state.standing !== 'leaving' || message.number !== this.#number) {
        return out.count('ring.leaveAnswerLate');
      }
      this.#isAsking = false;
      this.#refusalCount = message.isLeaving ? this.#refusalCount + 1 : 0;
      if (message.isLeaving) this.#askCount = 1;
      return out.setTimer('ring.leave', Math.min(message.retryMs, 2_000) * (0.5 + out.random()));
    }
    const told = new Set<PeerId>([state.pred.peer, ...state.predList.keys()]);
    told.delete(state.self.peer);
    for (const peer of told) {
      if (this.#links.isOpen(peer)) {
        out.send(peer, { type: 'ring.succLeaving', succ: message.src });
      }
    }
    if (this.#links.isOpen(state.succ.peer)) {
      out.send(state.succ.peer, { type: 'ring.predNoMore' });
    }
    this.#finish(out, message.src);
  }

  /** Tells a follower that has not heard that this peer left which peer to follow. */
  redirect(from: PeerId, out: RingOut): void {
    const succ = this.#takenBy;
    if (!succ || succ.peer === from) return out.count('ring.goneForNobody');
    out.send(from, { type: 'ring.succLeaving', succ });
  }

  /** At the peer that takes over. */
  accept(trail: readonly PeerId[]): void {
    this.#router.answer(trail, { type: 'ring.leaveOk', src: this.#state.self });
  }

  refuse(why: { number: number; isLeaving: boolean }, trail: readonly PeerId[]): void {
    this.#router.answer(trail, { type: 'ring.leaveLater', ...why, retryMs: 300 });
  }

  #advance(out: RingOut): void {
    const { isOnRing, succ } = this.#state;
    if (!isOnRing) return this.#finish(out);
    if (!this.#state.isSelf(succ)) return this.#ask(out);
    // All other peers have left or are leaving: there is none to hand over to.
    this.#lastMs ??= out.now;
    const isAwaited = isConnected(this.#parts) && out.now - this.#lastMs < LAST_MS;
    if (!isAwaited) return this.#finish(out);
    out.setTimer('ring.leave', LOOK_MS);
  }

  #ask(out: RingOut): void {
    const { self, pred, succ } = this.#state;
    // This peer's store keeps its data.
    if (this.#askCount >= ASK_COUNT_MAX) return this.#finish(out);
    // The successor may be leaving, too, and then owns no range, so the request is addressed to it by name;
    // unless that has just failed, and another peer may stand between.
    const isInVain = this.#askCount > 0 && this.#refusalCount === 0 && this.#isByName;
    this.#isByName = succ.peer === pred.peer || (isUsable(this.#parts, succ.peer) && !isInVain);
    this.#state.standing = 'leaving';
    this.#askCount += 1;
    this.#number += 1;
    this.#isAsking = true;
    this.#lastMs = null;
    out.setTimer('ring.leave', RETRY_MS);
    const next = toId(self.position + 1);
    const to = this.#isByName ? { only: succ.peer } : {};
    this.#router.sendTo(next, { type: 'ring.leave', number: this.#number, src: self, pred }, to);
  }

  #finish(out: RingOut, to: PeerRef | null = null): void {
    this.#state.standing = 'handedOver';
    this.#takenBy = to;
    out.clearTimer('ring.leave');
    out.clearTimer('ring.stabilize');
    out.emit({ type: 'ring.handedOver', to });
  }
}
