import type { PeerId } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import type { Departures } from './departures.ts';
import type { Cell } from './placement.ts';
import { holdsAll, type Alike, type Slot } from './slot-table.ts';
import type { ViewChanger } from './view-changer.ts';
import { replaceOwner, sameOwners, seniorOf, type Proposal, type View } from './view.ts';

/** An owner that may have vanished. */
type Doubt = {
  readonly sinceMs: number;
  isProbing: boolean;
  /** When it was first asked for a sign of life; Infinity before that. */
  askedMs: number;
  /** Whether the senior's half should have replaced it by now. */
  isOverdue: boolean;
};

/**
 * Goes on when exactly half of a slot's cells have vanished without a goodbye, and the senior's are among the rest:
 * the senior has the next view chosen by that half. Two such halves always share the senior, and each shares a cell
 * with every majority. (Dynamic linear voting: Jajodia and Mutchler, "Dynamic voting algorithms for maintaining the
 * consistency of a replicated database", 1990; here for view changes only.)
 *
 * Safety rests on `Confirmations` and `ViewChanger` alone. Timeouts only decide when the half is used.
 */
export class SeniorsHalf {
  readonly #parts: ReplicaParts;
  readonly #changer: ViewChanger;
  readonly #departures: Departures | undefined;
  readonly #doubts = new Map<PeerId, Doubt>();
  /** Slots for which the half has been tried in their current epoch: each epoch has its own `Slot`. */
  readonly #tried = new WeakSet<Slot>();
  /** Slots in whose epoch a promise prevents a confirmation, and since when that is known. */
  readonly #unconfirmedMs = new WeakMap<Slot, number>();

  constructor(parts: ReplicaParts, changer: ViewChanger, departures?: Departures) {
    this.#parts = parts;
    this.#changer = changer;
    this.#departures = departures;
  }

  /** The peer is suspected, its link has ended, or a view change that needs it has failed. `sinceMs`: when it went missing. */
  doubt(peer: PeerId, out: ReplicaOut, sinceMs = out.now): void {
    const { confirmations, post } = this.#parts;
    if (this.#doubts.has(peer) || !confirmations.has(peer) || !post.isGone(peer)) return;
    const doubt = { sinceMs, isProbing: false, askedMs: Infinity, isOverdue: false };
    this.#doubts.set(peer, doubt);
    this.#parts.wake(out);
  }

  /** There is a new link to the peer. */
  trust(peer: PeerId): void {
    this.#doubts.delete(peer);
  }

  /**
   * Whether the senior's half is expected to replace these absent owners soon. An owner other than the senior goes by
   * the confirmations that it has itself.
   */
  canDoWithout(slot: number, view: View, away: readonly PeerId[]): boolean {
    const { placement, confirmations } = this.#parts;
    if (2 * away.length !== placement.degree || view.isClosed) return false;
    if (away.includes(seniorOf(view))) return false;
    if (away.some(peer => this.#doubts.get(peer)?.isOverdue)) return false;
    return confirmations.firstEpoch(slot, view.owners) <= view.epoch;
  }

  /** Whether this peer is about to use its half. The doubts become overdue, so that holds for some seconds at most. */
  get isImminent(): boolean {
    if (this.#doubts.size === 0) return false;
    return [...this.#parts.slots.all()].some(known => {
      const away = known.view.owners.filter(owner => this.#doubts.has(owner));
      return this.#isSenior(known) && this.canDoWithout(known.slot, known.view, away);
    });
  }

  /** Starts the view changes that are due. Returns whether it waits for a timeout. */
  advance(out: ReplicaOut): boolean {
    const { slots, placement, ring, confirmations } = this.#parts;
    if (!placement.hasHalf) return false;
    let isWaiting = this.#age(out.now);
    // A peer whose only neighbours have vanished is isolated.
    if (ring.standing !== 'member' && ring.standing !== 'isolated') return isWaiting;
    const proposals = new Map<number, Proposal>();
    const halves = new Map<number, readonly number[]>();
    const own = slots.alike().filter(({ view }) => seniorOf(view) === ring.self.peer);
    for (const known of own.flatMap(alike => this.#mayNeedChange(alike))) {
      const { slot, view } = known;
      if (!this.#isSenior(known)) continue;
      const epoch = confirmations.firstEpoch(slot, view.owners);
      if (epoch === Infinity) continue;
      if (epoch > view.epoch) {
        isWaiting = true;
        if (this.#mustRenew(known, out.now)) proposals.set(slot, sameOwners(view));
        continue;
      }
      if (!this.#probe(known, out)) continue;
      isWaiting = true;
      const half = this.#halfOf(known, out.now);
      if (half) halves.set(slot, half);
    }
    const running = this.#changer.finishWith(halves, out);
    for (const [slot, half] of halves) {
      const known = slots.get(slot);
      if (!known || running.has(slot) || !this.#mayStart(known, out.now)) continue;
      const absent = [...known.view.owners.keys()].filter(replica => !half.includes(replica));
      proposals.set(slot, replaceOwner(known.view, absent, ring.self.peer));
    }
    if (proposals.size > 0) this.#changer.start(proposals, out, { halves });
    return isWaiting;
  }

  /** Leaves out the slots that have their confirmations, unless they lack a majority without the doubted owners. */
  #mayNeedChange({ view, cellCount, slots }: Alike): readonly Slot[] {
    const { placement, confirmations } = this.#parts;
    if (cellCount >= placement.majority) return [];
    if (this.#lacksMajority(view)) return slots;

    const firstEpochOf = confirmations.firstEpochs(view.owners);
    return slots.filter(known => firstEpochOf(known.slot) > known.view.epoch);
  }

  #lacksMajority({ owners }: View): boolean {
    const presentCount = owners.filter(owner => !this.#doubts.has(owner)).length;
    return presentCount < this.#parts.placement.majority;
  }

  /** Updates the doubts. Returns whether any is not overdue yet. */
  #age(nowMs: number): boolean {
    const { post, confirmations, config } = this.#parts;
    let isAnyFresh = false;
    for (const [peer, doubt] of this.#doubts) {
      doubt.isOverdue = nowMs - doubt.sinceMs >= config.halfMs + config.waitingMs;
      if (!post.isGone(peer) || !confirmations.has(peer)) this.#doubts.delete(peer);
      else isAnyFresh ||= !doubt.isOverdue;
    }
    return isAnyFresh;
  }

  /** Whether this peer is the senior, knows all its promises, and is no majority by itself. */
  #isSenior(known: Slot): boolean {
    const { ring, slots, placement } = this.#parts;
    const { slot, view, cells } = known;
    if (cells.size === 0 || cells.size >= placement.majority || view.isClosed) return false;
    if (seniorOf(view) !== ring.self.peer) return false;
    return slots.votingEpoch(slot) !== null && holdsAll(known);
  }

  /**
   * Whether a majority should choose the same owners again. A promise prevents a confirmation for its own epoch only,
   * and mostly belongs to a change that is about to end.
   */
  #mustRenew(known: Slot, nowMs: number): boolean {
    const sinceMs = this.#unconfirmedMs.get(known) ?? nowMs;
    this.#unconfirmedMs.set(known, sinceMs);
    if (known.view.owners.some(owner => this.#doubts.has(owner))) return false;
    const isDue = nowMs - sinceMs >= this.#parts.config.frozenMs;
    return isDue && this.#changer.isFree(known.slot, nowMs);
  }

  /**
   * Asks the doubted owners for a sign of life if the slot has no majority without them, and returns whether that is
   * so. An owner without a link may only be far away.
   */
  #probe({ slot, view }: Slot, out: ReplicaOut): boolean {
    const { placement } = this.#parts;
    if (!this.#lacksMajority(view)) return false;

    for (const owner of view.owners.filter(one => this.#doubts.has(one))) {
      this.#ask(owner, placement.cell(slot, view.owners.indexOf(owner)), out);
    }
    return true;
  }

  #ask(owner: PeerId, near: Cell, out: ReplicaOut): void {
    const { post, config } = this.#parts;
    const doubt = this.#doubts.get(owner);
    if (!doubt || doubt.isProbing) return;
    // The first question is always sent, because the half counts on its lack of an answer.
    if (doubt.askedMs < Infinity && this.#parts.backoff.isAbsent(owner)) return;
    doubt.isProbing = true;
    doubt.askedMs = Math.min(doubt.askedMs, out.now);
    post.ask(owner, near, { type: 'view.ask', slots: [] }, config.requestTimeoutMs, answer => {
      doubt.isProbing = false;
      if (answer && this.#doubts.get(owner) === doubt) this.#doubts.delete(owner);
    });
  }

  /**
   * The cells that are present, if they are exactly half, and the others have been absent for long enough. In compact
   * placement, a half that needs a second owner does not wait: that owner may be the next to leave.
   */
  #halfOf({ slot, view, cells }: Slot, nowMs: number): readonly number[] | null {
    const { placement, lastWords, config } = this.#parts;
    const needsOthers = 2 * cells.size < placement.degree;
    const half = [...view.owners.keys()].filter(replica => {
      const owner = view.owners[replica] as PeerId;
      const doubt = this.#doubts.get(owner);
      if (doubt && needsOthers && this.#departures?.wantsCellOf(owner)) return false;
      if (!doubt || nowMs - doubt.sinceMs < config.halfMs) return true;
      return nowMs - doubt.askedMs < config.requestTimeoutMs;
    });
    if (2 * half.length !== placement.degree) return null;
    // If all the others said goodbye, `Orphans` gives a reloading page the time to come back.
    const remaining = lastWords.remaining(slot, view)?.replicas;
    return remaining?.every(replica => half.includes(replica)) ? null : half;
  }

  /** The first attempt of the half does not wait for attempts that needed a majority, nor for the pauses after them. */
  #mayStart(known: Slot, nowMs: number): boolean {
    if (!this.#tried.has(known)) this.#changer.abandon(known.slot);
    this.#tried.add(known);
    return this.#changer.isFree(known.slot, nowMs);
  }
}
