import { pushTo, type PeerId } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type {
  ReplicaAnswer,
  ViewAcceptOk,
  ViewPrepareOk,
  ReplicaRouted,
} from '../replica-message.ts';
import { patience } from './owner-post.ts';
import { ChosenGroups, viewKey, ViewGroups, type ReplicaParts } from '../replica-parts.ts';
import type { Census } from './census.ts';
import type { Remaining } from './last-words.ts';
import { SharedPauses } from './shared-pauses.ts';
import { SlotGroups, slotsOf } from './slot-runs.ts';
import { holdingReplicas } from './slot-table.ts';
import {
  compareBallots,
  isSameEpoch,
  nextView,
  proposalKey,
  replicasOf,
  sameOwners,
  seniorOf,
  type Accepted,
  type Ballot,
  type Proposal,
  type View,
} from './view.ts';

/**
 * The timeout of a phase is a multiple of its recent duration, which decays, up to a limit: phases that took longer had
 * waited for a network to heal, which says nothing about its speed.
 */
const PHASE_FACTOR = 3;
const PHASE_DECAY = 0.9;
const PATIENCE_MS_MAX = 10_000;

/** How many times the pause after a failed attempt doubles. */
const PAUSE_GROWTH_MAX = 5;

/** A refused proposer pauses for so many phases: its rival needs them to prepare, to accept and to announce a view. */
const PAUSE_PHASE_COUNT = 3;

/** A turn covers the senior's promise, the other promises and the acceptances. */
const TURN_PHASE_COUNT = 3;

/** Replicas whose owners have promised or accepted. */
type Votes = { readonly size: number; has(replica: number): boolean };

/** One attempt to change the view of one slot. */
type Change = {
  readonly slot: number;
  readonly base: View;
  readonly ballot: Ballot;
  /** The proposal of this peer; in the end it may have to propose another peer's. */
  wanted: Proposal;
  /** The senior's half, if it may choose the view. */
  half: readonly number[] | null;
  /** The senior, while it is the only owner that was asked: it gives the slot to one proposer at a time. */
  arbiter: PeerId | null;
  readonly promises: Map<number, Accepted | null>;
  proposal: Proposal | null;
  readonly accepts: Set<number>;
  /** Replicas without a vote in the current phase: their owners are learning, or absent. */
  readonly mute: Set<number>;
  /** Timeout of each phase. */
  readonly requestTimeoutMs: number;
  /** End of the current phase. Infinity: chosen by the remaining owners, and being written. */
  untilMs: number;
};

export type StartOptions = {
  /** By slot, cells that suffice to choose. */
  readonly halves?: ReadonlyMap<number, readonly number[]>;
  /** The changes can wait, so they must not preempt those of other proposers: see `ProposerLeases`. */
  readonly takesTurns?: boolean;
};

/**
 * Changes views, as the proposer of one instance of Paxos for each slot and epoch. Slots with equal content share
 * messages. An attempt that is refused, or gets too few answers, is given up; a peer that still wants the change starts
 * a new one.
 *
 * Where all other owners have said goodbye, the remaining ones need no majority: all of them promise and accept, with a
 * ballot that no promise of the others exceeds. When those come back, they have an older view, and every majority that they
 * may ask includes a cell that remained. A view chosen this way is durable here before any peer hears of it: else this
 * peer could say goodbye itself without knowing of it. The senior's half (`SeniorsHalf`) chooses in the same way.
 */
export class ViewChanger {
  readonly #parts: ReplicaParts;
  readonly #census: Census | undefined;
  readonly #changes = new Map<number, Change>();
  /** Slots whose last attempt failed, with the end of the pause before the next attempt in that epoch. */
  readonly #pauses = new Map<number, { base: View; untilMs: number; failureCount: number }>();
  readonly #shared = new SharedPauses();
  #counter = 0;
  /**
   * Slots in which this peer has proposed to own more cells, with their views: as long as no newer view is chosen,
   * another peer may find that proposal accepted, and finish it.
   */
  readonly #doubts = new Map<number, View>();
  /** The recent duration of completed phases, milliseconds. */
  #phaseMs = 0;

  /** `census` is missing where the ring alone places the cells. */
  constructor(parts: ReplicaParts, census?: Census) {
    this.#parts = parts;
    this.#census = census;
  }

  get isIdle(): boolean {
    return this.#changes.size === 0;
  }

  /** Slots whose next view may name this peer an owner because of what it has proposed. */
  doubts(): number[] {
    for (const [slot, base] of this.#doubts) {
      if (!isSameEpoch(base, this.#parts.slots.view(slot))) this.#doubts.delete(slot);
    }
    return [...this.#doubts.keys()];
  }

  /** Whether a change of the slot may start now. */
  isFree(slot: number, nowMs: number): boolean {
    if (this.isOngoing(slot)) return false;
    return (this.#pauseOf(slot)?.untilMs ?? 0) <= nowMs;
  }

  /** The timeout of a phase, by the recent duration of phases and questions, and of a phase of another proposer. */
  patienceMs(seenMs = 0): number {
    const longestMs = Math.max(this.#phaseMs, this.#census?.answerMs ?? 0, seenMs);
    const phaseMs = Math.min(PHASE_FACTOR * longestMs, PATIENCE_MS_MAX);
    return Math.max(this.#parts.config.requestTimeoutMs, phaseMs);
  }

  /** The number of failed attempts since the slot's last view change. */
  failureCount(slot: number): number {
    return this.#pauseOf(slot)?.failureCount ?? 0;
  }

  /** Gives up the slot's attempt, unless its view is being written, and ends the pause after earlier ones. */
  abandon(slot: number): void {
    if (this.#changes.get(slot)?.untilMs !== Infinity) this.#changes.delete(slot);
    this.#pauses.delete(slot);
  }

  /** Proposes owners for the epoch after the one known of each slot. */
  start(
    wanted: ReadonlyMap<number, Proposal>,
    out: ReplicaOut,
    { halves, takesTurns = false }: StartOptions = {},
  ): void {
    const { slots, ring, confirmations } = this.#parts;
    const begun: Change[] = [];
    const alone: Change[] = [];
    let introduced: Proposal | undefined;
    for (const [slot] of wanted) {
      const known = slots.get(slot);
      const promised = known?.promised?.counter ?? 0;
      const above = (known && this.#parts.lastWords.remaining(slot, known.view))?.above?.counter;
      this.#counter = Math.max(this.#counter, promised, above ?? 0);
    }
    this.#counter += 1;
    const { peer, incarnation } = ring.self;
    const ballot: Ballot = { counter: this.#counter, peer, incarnation };
    for (const [slot, proposal] of wanted) {
      const base = slots.view(slot);
      if (!base || this.isOngoing(slot)) continue;
      const requestTimeoutMs = Math.min(
        patience(this.patienceMs(), this.failureCount(slot)),
        Math.max(PATIENCE_MS_MAX, this.#parts.config.requestTimeoutMs),
      );
      const change: Change = {
        slot,
        base,
        ballot,
        wanted: proposal,
        half: halves?.get(slot) ?? null,
        arbiter: takesTurns ? seniorOf(base) : null,
        promises: new Map(),
        proposal: null,
        accepts: new Set(),
        mute: new Set(),
        requestTimeoutMs,
        untilMs: out.now + requestTimeoutMs,
      };
      this.#changes.set(slot, change);
      if (proposal !== introduced) confirmations.introduce(slot, proposal, out);
      introduced = proposal;
      if (this.#isAlone(change)) alone.push(change);
      else begun.push(change);
    }
    this.#decideAlone(alone, out);
    const asked = byOwner(begun, one => (one.arbiter ? [one.arbiter] : this.#votersOf(one)));
    for (const [owner, changes] of asked) this.#prepare(owner, changes, ballot, out);
  }

  /**
   * The owners to ask. A request for an owner whose run has ended would search the ring for it, just when all peers are
   * busy. So the first attempt does without such owners, if it can.
   */
  #votersOf({ slot, base }: Change): readonly PeerId[] {
    const present = base.owners.filter(owner => !this.#hasEnded(owner));
    const isEnough = present.length >= this.#parts.placement.majority;
    return isEnough && this.failureCount(slot) === 0 ? present : base.owners;
  }

  #hasEnded(owner: PeerId): boolean {
    return this.#census?.doubts.get(owner)?.hasEnded === true;
  }

  #prepare(owner: PeerId, changes: readonly Change[], ballot: Ballot, out: ReplicaOut): void {
    const groups = new ViewGroups();
    for (const { slot, base } of changes) groups.add(slot, base);
    const turns = changes.filter(({ arbiter }) => arbiter === owner);
    const timeoutMs = Math.max(0, ...turns.map(change => change.requestTimeoutMs));
    const message = {
      type: 'view.prepare',
      ballot,
      groups: groups.toMessage(),
      knowsLargePlans: true,
      knowsBatches: true,
      ...(turns.length > 0 && { turnMs: Math.ceil(TURN_PHASE_COUNT * timeoutMs) }),
    } as const;
    this.#ask(owner, changes, message, out, answer => {
      if (answer?.type === 'view.prepareOk') this.#onPrepared(owner, ballot, answer, out);
      const asked = changes.filter(({ proposal }) => !proposal);
      this.#countMute(owner, asked, ({ promises }) => promises, out);
      this.#onTurns(owner, turns, ballot, out);
    });
  }

  /** Asks the other owners of the slots whose turn the senior has given to this peer. */
  #onTurns(senior: PeerId, asked: readonly Change[], ballot: Ballot, out: ReplicaOut): void {
    const granted: Change[] = [];
    for (const change of asked) {
      if (this.#current(change.slot, ballot) !== change || change.proposal) continue;
      if (change.promises.size === 0) {
        this.#fail(change, out);
        continue;
      }
      change.arbiter = null;
      change.untilMs = out.now + change.requestTimeoutMs;
      granted.push(change);
    }
    for (const [owner, changes] of byOwner(granted, one => this.#votersOf(one))) {
      if (owner !== senior) this.#prepare(owner, changes, ballot, out);
    }
  }

  /**
   * An owner has said goodbye, so the votes that an attempt already has may be enough. Waiting for its timeout would
   * take longer than the next owner needs to leave.
   */
  onLastWords(out: ReplicaOut): void {
    const byBallot = new Map<Ballot, Change[]>();
    for (const change of [...this.#changes.values()]) {
      const remaining = this.#isOver(change) ? null : this.#remaining(change);
      if (!remaining || remaining.replicas.length >= this.#parts.placement.majority) continue;
      if (compareBallots(change.ballot, remaining.above) < 0) this.abandon(change.slot);
      else pushTo(byBallot, change.ballot, change);
    }
    for (const [ballot, changes] of byBallot) {
      this.#conclude(changes, out);
      this.#propose(changes, ballot, out);
    }
  }

  /**
   * Lets the senior's half finish the attempts that are in their second phase: a new attempt would need two round trips
   * to propose the same. Returns their slots.
   */
  finishWith(halves: ReadonlyMap<number, readonly number[]>, out: ReplicaOut): Set<number> {
    const changes: Change[] = [];
    for (const [slot, half] of halves) {
      const change = this.#changes.get(slot);
      if (!change?.proposal || this.#isOver(change)) continue;
      if (half.some(replica => change.mute.has(replica))) continue;
      change.half = half;
      changes.push(change);
    }
    this.#conclude(
      changes.filter(({ untilMs }) => untilMs < Infinity),
      out,
    );
    return new Set(changes.map(({ slot }) => slot));
  }

  /** Gives up attempts that have taken too long, or whose slot has a new view. */
  expire(out: ReplicaOut): void {
    for (const change of [...this.#changes.values()]) {
      if (change.untilMs <= out.now || this.#isOver(change)) this.#fail(change, out);
    }
  }

  #pauseOf(slot: number): { untilMs: number; failureCount: number } | null {
    const pause = this.#pauses.get(slot);
    return pause && isSameEpoch(pause.base, this.#parts.slots.view(slot)) ? pause : null;
  }

  /** The change's current phase has had its answer. */
  #measure({ untilMs, requestTimeoutMs }: Change, nowMs: number): void {
    this.#phaseMs = Math.max(PHASE_DECAY * this.#phaseMs, nowMs - untilMs + requestTimeoutMs);
  }

  /** Whether this peer is changing the slot's view now. */
  isOngoing(slot: number): boolean {
    const change = this.#changes.get(slot);
    return change !== undefined && !this.#isOver(change);
  }

  /** Whether the slot has a new view, which ends the attempt. */
  #isOver(change: Change): boolean {
    return !isSameEpoch(change.base, this.#parts.slots.view(change.slot));
  }

  #onPrepared(owner: PeerId, ballot: Ballot, answer: ViewPrepareOk, out: ReplicaOut): void {
    if (answer.card) this.#census?.onCard(owner, answer.card);
    this.#onRefusals(ballot, answer, out);
    const promised: Change[] = [];
    for (const { slots: runs, replicas, accepted } of answer.groups) {
      for (const slot of slotsOf(runs)) {
        const change = this.#current(slot, ballot);
        if (!change || change.proposal) continue;
        for (const replica of replicas) {
          if (change.base.owners[replica] === owner) change.promises.set(replica, accepted);
        }
        promised.push(change);
      }
    }
    this.#propose(promised, ballot, out);
  }

  /** Starts the second phase of those changes that have enough promises. */
  #propose(changes: readonly Change[], ballot: Ballot, out: ReplicaOut): void {
    const { slots } = this.#parts;
    const ready: Change[] = [];
    const noted: Change[] = [];
    for (const change of changes) {
      if (change.proposal || !this.#isEnough(change, change.promises)) continue;
      const begun = highest(change.promises);
      // Choosing the same owners again ends the epoch, and with it the promises and the outdated offers.
      if (this.#displacesAlwaysOn(change)) change.wanted = sameOwners(change.base);
      if (!begun && slots.noteLast(change.slot, change.base)) {
        noted.push(change);
        continue;
      }
      change.proposal = begun ?? change.wanted;
      change.arbiter = null;
      this.#measure(change, out.now);
      change.untilMs = out.now + change.requestTimeoutMs;
      change.mute.clear();
      ready.push(change);
    }
    const proposals = new Set(ready.flatMap(({ proposal }) => proposal ?? []));
    this.#parts.confirmations.whenIntroduced(proposals, () => {
      const open = ready.filter(change => this.#current(change.slot, ballot) === change);
      for (const change of open) change.untilMs = out.now + change.requestTimeoutMs;
      this.#accept(open, ballot, out);
    });
    // These are retried once the note is durable.
    if (noted.length > 0) slots.flush(out);
    for (const change of noted) this.#fail(change, out);
  }

  /**
   * Whether the wanted view takes the majority from an always-on peer that has just promised. Such a wish dates from
   * its absence, and waits for exactly this promise: it would hand all data to tabs that may close at any moment.
   */
  #displacesAlwaysOn({ base, wanted, promises }: Change): boolean {
    const isAlwaysOn = (peer: PeerId | undefined): boolean =>
      peer !== undefined && this.#census?.isAlwaysOn(peer) === true;
    const isTaken = (replica: number): boolean =>
      isAlwaysOn(base.owners[replica]) && !isAlwaysOn(wanted.owners[replica]);
    const keptCount = wanted.owners.filter(isAlwaysOn).length;
    return keptCount < this.#parts.placement.majority && [...promises.keys()].some(isTaken);
  }

  #accept(ready: readonly Change[], ballot: Ballot, out: ReplicaOut): void {
    for (const [owner, changes] of byOwner(ready, one => this.#votersOf(one))) {
      const groups = new SlotGroups<{ view: View; proposal: Proposal }>();
      for (const { slot, base, proposal } of changes) {
        if (!proposal) continue;
        if (isGiven(base, proposal, this.#parts.ring.self.peer)) this.#doubts.set(slot, base);
        const key = `${viewKey(base)} ${proposalKey(proposal)}`;
        groups.add(key, slot, { view: base, proposal });
      }
      const message = {
        type: 'view.accept',
        ballot,
        groups: groups.map((of, slots) => ({ slots, ...of })),
      } as const;
      this.#ask(owner, changes, message, out, answer => {
        if (answer?.type === 'view.acceptOk') this.#onAccepted(owner, ballot, answer, out);
        this.#countMute(owner, changes, ({ accepts }) => accepts, out);
      });
      const hurried = changes.filter(change => this.#isHurried(change, owner));
      const hurriedSlots = hurried.map(({ slot }) => slot);
      if (hurried.length > 0) this.#parts.copyFrozen(owner, hurriedSlots, out);
    }
  }

  /**
   * Whether this peer has too few cells to outlast the others, and takes the cell of an owner that has said goodbye.
   * People leave together, so this owner may be next.
   */
  #isHurried({ slot, base, proposal }: Change, owner: PeerId): boolean {
    const { slots, ring, lastWords, placement } = this.#parts;
    const self = ring.self.peer;
    const cellCount = slots.get(slot)?.cells.size ?? 0;
    if (cellCount === 0 || cellCount >= placement.recoveryQuorum) return false;
    if (owner === self || lastWords.hasSaidGoodbye(owner)) return false;
    return base.owners.some(
      (former, replica) => proposal?.owners[replica] === self && lastWords.hasSaidGoodbye(former),
    );
  }

  #onAccepted(owner: PeerId, ballot: Ballot, answer: ViewAcceptOk, out: ReplicaOut): void {
    this.#onRefusals(ballot, answer, out);
    const accepted = new Set<Change>();
    for (const { slots: runs, replicas } of answer.groups) {
      for (const slot of slotsOf(runs)) {
        const change = this.#current(slot, ballot);
        if (!change?.proposal) continue;
        for (const replica of replicas) {
          if (change.base.owners[replica] === owner) change.accepts.add(replica);
        }
        accepted.add(change);
      }
    }
    this.#conclude(accepted, out);
  }

  /** Chooses the views of those changes that have enough acceptances. */
  #conclude(changes: Iterable<Change>, out: ReplicaOut): void {
    const chosen: Change[] = [];
    const ofRemaining: Change[] = [];
    for (const change of changes) {
      if (change.accepts.size >= this.#parts.placement.majority) chosen.push(change);
      else if (this.#isEnough(change, change.accepts)) ofRemaining.push(change);
    }
    if (chosen.length > 0) this.#choose(chosen, out);
    this.#keep(ofRemaining, out);
  }

  /** The cells that may choose without a majority: the senior's half, or all whose owners have not said goodbye. */
  #remaining({ slot, base, half }: Change): Remaining | null {
    return half ? { replicas: half, above: null } : this.#parts.lastWords.remaining(slot, base);
  }

  /** Whether these replicas are a majority, or all that remain. */
  #isEnough(change: Change, votes: Votes): boolean {
    if (votes.size >= this.#parts.placement.majority) return true;
    const { ballot } = change;
    const remaining = this.#remaining(change);
    if (!remaining || compareBallots(ballot, remaining.above) < 0) return false;
    return remaining.replicas.every(replica => votes.has(replica));
  }

  /** Whether this peer has all cells that remain, and their data. */
  #isAlone(change: Change): boolean {
    const known = this.#parts.slots.get(change.slot);
    const remaining = known && this.#remaining(change);
    if (!remaining) return false;
    const holding = holdingReplicas(known);
    return remaining.replicas.every(replica => holding.includes(replica));
  }

  /** Promises, accepts and chooses with one write, as there is no other peer to ask. */
  #decideAlone(changes: readonly Change[], out: ReplicaOut): void {
    for (const change of changes) {
      const known = this.#parts.slots.get(change.slot);
      if (!known) continue;
      const proposal = known.accepted?.proposal ?? change.wanted;
      change.proposal = proposal;
      known.proposedMs = out.now;
      known.promised = change.ballot;
      known.accepted = { ballot: change.ballot, proposal };
    }
    this.#keep(changes, out);
  }

  /** Without a majority a view counts as chosen once it is durable at this peer. */
  #keep(chosen: readonly Change[], out: ReplicaOut): void {
    const { slots } = this.#parts;
    const begun = chosen.filter(({ untilMs }) => untilMs < Infinity);
    if (begun.length === 0) return;
    for (const change of begun) {
      const { slot, base, proposal } = change;
      change.untilMs = Infinity;
      if (proposal) slots.keepAhead(slot, nextView(base, proposal), base);
    }
    slots.flush(out);
    this.#parts.whenKept(() => {
      const kept = begun.filter(change => this.#current(change.slot, change.ballot) === change);
      if (kept.length > 0) this.#choose(kept, out);
    });
  }

  /** Gives up changes for which too few owners can still answer. */
  #countMute(
    owner: PeerId,
    asked: readonly Change[],
    votes: (change: Change) => Votes,
    out: ReplicaOut,
  ): void {
    const { degree, majority } = this.#parts.placement;
    for (const change of asked) {
      if (this.#current(change.slot, change.ballot) !== change) continue;
      for (const replica of replicasOf(change.base, owner)) {
        if (!votes(change).has(replica)) change.mute.add(replica);
      }
      // A learning cell can soon vote, so a new attempt is faster than the timeout of an owner that has ended.
      const isLost = (peer: PeerId, replica: number): boolean =>
        change.mute.has(replica) || (!votes(change).has(replica) && this.#hasEnded(peer));
      const lostCount = change.mute.size > 0 ? change.base.owners.filter(isLost).length : 0;
      if (degree - lostCount >= majority || change.untilMs === Infinity) continue;
      const remaining = this.#remaining(change);
      const isHopeless = !remaining || remaining.replicas.some(replica => change.mute.has(replica));
      if (isHopeless) this.#fail(change, out);
    }
  }

  /** A majority has accepted: the view is chosen, and its old and new owners are told. */
  #choose(chosen: readonly Change[], out: ReplicaOut): void {
    const { slots, ring } = this.#parts;
    const self = ring.self.peer;
    const toTell = new Map<PeerId, ChosenGroups>();
    const nearBy = new Map<PeerId, { slot: number; replica: number }>();
    for (const { slot, base, proposal } of chosen) {
      this.#changes.delete(slot);
      this.#pauses.delete(slot);
      if (!proposal) continue;
      const view = nextView(base, proposal);
      slots.adopt(slot, view, base);
      for (const owner of new Set([...base.owners, ...view.owners])) {
        if (owner === self || (this.#hasEnded(owner) && !view.owners.includes(owner))) continue;
        const groups = toTell.get(owner) ?? new ChosenGroups();
        groups.add(slot, view, base);
        toTell.set(owner, groups);
        const replica = replicasOf(view, owner)[0] ?? replicasOf(base, owner)[0] ?? 0;
        nearBy.set(owner, { slot, replica });
      }
    }
    slots.flush(out);
    for (const [owner, groups] of toTell) {
      const { slot, replica } = nearBy.get(owner) ?? { slot: 0, replica: 0 };
      const cell = this.#parts.placement.cell(slot, replica);
      const message = groups.toMessage();
      this.#parts.post.ask(owner, cell, message, this.#parts.config.requestTimeoutMs, () => {
        // An owner that misses this message learns it from the next peer that it talks to.
      });
    }
    this.#parts.wake(out);
  }

  #onRefusals(
    ballot: Ballot,
    { refused, newer }: Pick<ViewPrepareOk, 'refused' | 'newer'>,
    out: ReplicaOut,
  ): void {
    const { slots } = this.#parts;
    for (const { slots: runs, promised } of refused) {
      this.#counter = Math.max(this.#counter, promised.counter);
      for (const slot of slotsOf(runs)) {
        const change = this.#current(slot, ballot);
        if (!change) continue;
        this.#measure(change, out.now);
        this.#fail(change, out, PAUSE_PHASE_COUNT * this.#phaseMs);
      }
    }
    for (const { slots: runs, view } of newer) {
      for (const slot of slotsOf(runs)) {
        if (view.owners.length === this.#parts.placement.degree) slots.adopt(slot, view, null);
        const change = this.#current(slot, ballot);
        if (change && this.#isOver(change)) this.#changes.delete(slot);
      }
    }
    if (newer.length > 0) {
      slots.flush(out);
      this.#parts.wake(out);
    }
  }

  #current(slot: number, ballot: Ballot): Change | null {
    const change = this.#changes.get(slot);
    if (!change || compareBallots(change.ballot, ballot) !== 0) return null;
    if (!this.#isOver(change)) return change;
    this.#changes.delete(slot);
    return null;
  }

  /** `rivalMs`: the time that a competing proposer needs to finish its change. */
  #fail(change: Change, out: ReplicaOut, rivalMs = 0): void {
    const { slot, base } = change;
    const { pauseMs: leastMs } = this.#parts.config;
    this.#changes.delete(slot);
    if (this.#isOver(change)) return void this.#pauses.delete(slot);
    const failureCount = this.failureCount(slot) + 1;
    // The pauses of two competing proposers must grow until one has time for a whole change, however slow the network
    // is.
    const growth = 2 ** Math.min(failureCount - 1, PAUSE_GROWTH_MAX);
    const pauseMs = Math.min(Math.max(leastMs, rivalMs) * growth, leastMs * 2 ** PAUSE_GROWTH_MAX);
    this.#pauses.set(slot, { base, untilMs: this.#shared.endMs(pauseMs, out), failureCount });
    this.#parts.wake(out);
  }

  #ask(
    owner: PeerId,
    changes: readonly Change[],
    message: Parameters<ReplicaParts['post']['ask']>[2],
    out: ReplicaOut,
    onAnswer: (answer: ReplicaAnswer | null) => void,
  ): void {
    const { post, placement } = this.#parts;
    const first = changes[0];
    if (!first) return;
    const requestTimeoutMs = Math.max(...changes.map(change => change.requestTimeoutMs));
    const cell = placement.cell(first.slot, replicasOf(first.base, owner)[0] ?? 0);
    post.ask(owner, cell, message, requestTimeoutMs, (answer: ReplicaRouted | null) => {
      onAnswer(answer as ReplicaAnswer | null);
      if (!answer) this.#parts.wake(out);
    });
  }
}

function byOwner(
  changes: readonly Change[],
  ownersOf: (change: Change) => readonly PeerId[],
): Map<PeerId, Change[]> {
  const owners = new Map<PeerId, Change[]>();
  for (const change of changes) {
    for (const owner of new Set(ownersOf(change))) pushTo(owners, owner, change);
  }
  return owners;
}

/** Whether the proposal gives the peer cells that it does not own yet. */
function isGiven(base: View, { owners }: Proposal, peer: PeerId): boolean {
  return owners.some((owner, replica) => owner === peer && base.owners[replica] !== peer);
}

/** The proposal accepted with the highest ballot: only that one may have been chosen. */
function highest(promises: ReadonlyMap<number, Accepted | null>): Proposal | null {
  let best: Accepted | null = null;
  for (const accepted of promises.values()) {
    if (accepted && (!best || compareBallots(accepted.ballot, best.ballot) > 0)) best = accepted;
  }
  return best?.proposal ?? null;
}
