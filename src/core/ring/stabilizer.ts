import type { Predecessors } from './predecessors.ts';
import type { RingOut } from './ring-contract.ts';
import {
  askForPlace,
  isUsable,
  pathThroughNeighbour,
  sendFix,
  sendNewSucc,
  type RingParts,
} from './ring-parts.ts';
import type { Successors } from './successors.ts';

/** The ring's usual interval between rounds, and this peer's own. They can be tuned while the peer runs. */
type StabilizeConfig = { readonly stabilizeMs: number; readonly ownStabilizeMs?: number };

/** A neighbour must confirm at least once in this many usual rounds that it is one. */
const SILENT_ROUNDS = 6;

/**
 * After this many rounds without a change stabilization slows down. A lock or the failure detector then reports the
 * successor's end. Between browsers messages can get lost, so repairs get more rounds.
 */
const CALM_ROUNDS = { inBrowser: 8, betweenBrowsers: 40 };

/** The factor by which it slows down. It keeps the interval below `SILENT_ROUNDS` usual rounds. */
const CALM_STRETCH = 3;

/** Rounds of stabilization after which a peer in a branch asks again for its place. */
const BRANCH_ROUNDS = 8;

/** What the stabilizer needs from `Ring`. */
type Ports = {
  readonly successors: Successors;
  readonly predecessors: Predecessors;
  /** Gives the successor up, and tries to replace it. */
  loseSucc(out: RingOut): void;
  /** No other peer of the ring is left that this one knows of. */
  onNobodyLeft(out: RingOut): void;
};

/**
 * Repairs what lost messages have left wrong. `Ring` reacts to each change at once, but a message can be lost with
 * its link, and a neighbour can be alive without standing where this peer believes.
 *
 * In the usual round, about once a second, this peer sends `ring.fix` to its successor, and the answer names a closer
 * successor if there is one. The round also checks that both neighbours have confirmed their roles recently, and
 * requests any missing link to them.
 *
 * Invariants:
 *
 * 1. No lost message is final. Each round repeats what this peer believes, and asks again what is still open.
 * 2. A neighbour or follower that has not confirmed its role for `SILENT_ROUNDS` is no longer relied on, even if the
 *    failure detector hears from it.
 * 3. Time for which this tab slept does not count as the silence of others.
 * 4. However calm the ring is, this peer's rounds come often enough for its neighbours' invariant 2. A peer that
 *    rests has one round in a beat, and says so in `ring.fix`.
 */
export class Stabilizer {
  readonly #parts: RingParts;
  readonly #ports: Ports;
  readonly #config: StabilizeConfig;
  /** When the last round was. */
  #roundMs = 0;
  /** Factor by which the interval to the next round is longer than usual. */
  #stretch = 1;
  /** Rounds since a neighbour changed. */
  #calmRounds = 0;
  /** Rounds for which this peer has been in a branch. */
  #branchRounds = 0;

  constructor(parts: RingParts, ports: Ports, config: StabilizeConfig) {
    this.#parts = parts;
    this.#ports = ports;
    this.#config = config;
  }

  start(out: RingOut): void {
    out.setTimer('ring.stabilize', this.#config.stabilizeMs);
    this.#roundMs = out.now;
  }

  /** A neighbour has changed: returns to the usual interval, so that a lost message is soon made up for. */
  onChanged(out: RingOut): void {
    this.#calmRounds = 0;
    if (this.#stretch === 1) return;

    this.#stretch = 1;
    out.setTimer('ring.stabilize', this.#config.stabilizeMs);
  }

  /** Carries out one round. */
  onTimer(out: RingOut): void {
    const { state } = this.#parts;
    this.#beginRound(out);

    state.forgetGone(out.now);
    // A follower that has switched to another successor may have said so over a link that was lost.
    state.unfollowSilent(out.now - this.#silenceMsMax);

    // Joiners were given places, and have gone or refused them before one became the successor. No peer is left to
    // replace the lost predecessor, and this one would refuse all further joiners while it waits for that.
    const waitsInVain = state.isAlone && state.isPredSuspected && state.predList.size === 0;
    if (waitsInVain) this.#ports.onNobodyLeft(out);

    if (!this.#hasNeighbours()) return;
    state.noteRound();

    this.#checkSucc(out);
    // The successor may have been the last other peer.
    if (!this.#hasNeighbours()) return;

    this.#ports.successors.keepReady(out);
    this.#checkPred(out);
    this.#checkPlace(out);
  }

  /** Schedules the next round, and excuses the time for which this tab has slept since the last one. */
  #beginRound(out: RingOut): void {
    // A sleeping page hears nothing. So a round counts as its planned interval and one usual round at most.
    const sleptMs = out.now - this.#roundMs - this.#intervalMs - this.#config.stabilizeMs;

    this.#calmRounds += 1;
    this.#stretch = this.isCalm ? CALM_STRETCH : 1;
    // Random, so that peers started at the same time do not stabilize in step.
    out.setTimer('ring.stabilize', this.#intervalMs * (0.75 + out.random() / 2), 'periodic');
    this.#roundMs = out.now;

    if (sleptMs > 0) {
      this.#parts.state.forgive(sleptMs, out.now);
      this.#ports.successors.forgive(sleptMs, out.now);
    }
  }

  /** Tells the successor that this peer follows it, or gives it up if it is silent. */
  #checkSucc(out: RingOut): void {
    const { state, links, connector, way } = this.#parts;

    // A successor that is alive and never answers has no place: it looks for one itself, perhaps through this peer.
    const isMute = this.#ports.successors.silenceMs(out.now) > this.#silenceMsMax;
    if (isMute) out.count('ring.muteSucc');

    if (isMute || way.isSuspected(state.succ.peer)) {
      // A suspected successor is still here if no replacement was in reach. One may be by now.
      this.#ports.loseSucc(out);
    } else if (links.isOpen(state.succ.peer)) {
      sendFix(this.#parts, state.succ, null, out);
    } else {
      connector.want(state.succ, 'fix', pathThroughNeighbour(this.#parts), out);
    }
  }

  /** Doubts a predecessor that no longer acts as one, and looks for the next while there is a doubt. */
  #checkPred(out: RingOut): void {
    const { state, links, connector } = this.#parts;
    const { predecessors } = this.#ports;

    // Only a link lets the failure detector notice the predecessor's end.
    if (!state.isSelf(state.pred) && !state.isPredSuspected) {
      connector.want(state.pred, 'keep', predecessors.pathToPred, out);
    }

    const isLinked = !state.isSelf(state.pred) && links.isOpen(state.pred.peer);
    if (isLinked) {
      // A predecessor that is alive and never confirms its role may have taken another place than the one that it
      // was given. Or it follows a peer further on, and has not heard of this one, so it is told again.
      const allowedMs = this.#silenceMsMax + state.restMsOf(state.pred.peer);
      const isUnconfirmed = out.now - state.predConfirmedMs > allowedMs;
      if (isUnconfirmed) {
        predecessors.doubt('unreachable', out);
        out.count('ring.silentPred');
        sendNewSucc(this.#parts, state.pred, out);
      }

      // Another peer may have vouched for it some time ago, which says nothing about now.
      if (!isUsable(this.#parts, state.pred.peer)) predecessors.doubt('silent', out);
    }

    if (state.isPredSuspected) predecessors.askNext(out);
  }

  /** Has this peer's place looked up in the two cases in which the peer before it may not know of it. */
  #checkPlace(out: RingOut): void {
    const { state } = this.#parts;

    // A peer that was alone claims the whole circle until it hears from its predecessor.
    const claimsAll = state.isSelf(state.pred);
    // A peer in a branch may stand between two peers that have no link to it. A branch can last, so it asks in its
    // first round there, and then only now and then.
    this.#branchRounds = state.branchHeight > 0 ? this.#branchRounds + 1 : 0;
    const isUncertain = claimsAll || this.#branchRounds % BRANCH_ROUNDS === 1;

    if (isUncertain && isUsable(this.#parts, state.succ.peer)) {
      askForPlace(this.#parts, state.succ.peer, out);
    }
  }

  #hasNeighbours(): boolean {
    const { state } = this.#parts;
    return state.isOnRing && !state.isAlone;
  }

  /** For how long a neighbour may leave its role unconfirmed. */
  get #silenceMsMax(): number {
    return SILENT_ROUNDS * this.#config.stabilizeMs;
  }

  /** The mean interval between rounds. Its bound keeps invariant 4. */
  get #intervalMs(): number {
    const { stabilizeMs, ownStabilizeMs = stabilizeMs } = this.#config;
    return Math.min(this.#stretch * ownStabilizeMs, CALM_STRETCH * stabilizeMs);
  }

  /** Whether nothing is left to repair here, and no neighbour has changed for a while. */
  get isCalm(): boolean {
    const { state, way } = this.#parts;
    const isSettled = state.isOnRing && !state.isPredSuspected && state.branchHeight === 0;
    const isHeld = way.isHeld?.(state.succ.peer) ?? false;
    return isSettled && this.#calmRounds > CALM_ROUNDS[isHeld ? 'inBrowser' : 'betweenBrowsers'];
  }
}
