import { doubledMs } from '../../kernel/backoff.ts';
import { pushTo, type PeerId } from '../../kernel/machine.ts';
import { VIEW_PREPARE_FIELDS } from '../../kernel/previous-release.ts';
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

/** The timeout of a phase is this multiple of the recent duration of phases. */
const PHASE_FACTOR = 3;

/** Each measurement shrinks the remembered duration by this factor, so one slow phase is forgotten over time. */
const PHASE_DECAY = 0.9;

/** The longest timeout. A phase that took longer has waited for a network to heal, which says nothing of its speed. */
const PATIENCE_MS_MAX = 10_000;

/** How many times the pause after a failed attempt doubles. */
const PAUSE_GROWTH_MAX = 5;

/** A refused proposer pauses for so many phases: its rival needs them to prepare, to accept and to announce a view. */
const PAUSE_PHASE_COUNT = 3;

/** A turn lasts so many phases: the senior's promise, the other promises and the acceptances. */
const TURN_PHASE_COUNT = 3;

/** The replicas whose owners have promised, or those whose owners have accepted. */
type Votes = { readonly size: number; has(replica: number): boolean };

/** One attempt to change the view of one slot, with one ballot. */
type Attempt = {
  readonly slot: number;
  /** The view that is to be replaced. Its cells are the voters. */
  readonly base: View;
  readonly ballot: Ballot;
  /** What this peer wants. It is proposed only if the promises show no accepted proposal. */
  wanted: Proposal;
  /** What this peer asks the owners to accept. Null during the first phase. */
  proposal: Proposal | null;
  /** The senior's half, if these replicas may choose the view without a majority. */
  half: readonly number[] | null;
  /** The senior, while the attempt waits for its turn and has asked no other owner. */
  turnGiver: PeerId | null;
  /** The replicas that have promised, each with the proposal that it had accepted before. */
  readonly promises: Map<number, Accepted | null>;
  /** The replicas that have accepted `proposal`. */
  readonly accepts: Set<number>;
  /** The replicas that were asked in the current phase, and gave no vote: they lack their data, or did not answer. */
  readonly abstentions: Set<number>;
  /** The timeout of each phase. */
  readonly timeoutMs: number;
  /** The deadline of the current phase. Infinity once the view is being written: see `isBeingWritten`. */
  untilMs: number;
};

/** The wait after failed attempts. It applies only while the slot still has the view `base`. */
type Pause = { readonly base: View; readonly untilMs: number; readonly failureCount: number };

export type StartOptions = {
  /** By slot, the replicas of the senior's half, or a majority of own ones. The caller has checked that they may choose the view. */
  readonly halves?: ReadonlyMap<number, readonly number[]>;
  /** The changes can wait, so they must not preempt those of other proposers: see `ProposerLeases`. */
  readonly takesTurns?: boolean;
};

/**
 * Changes the owners of slots. Several peers may want different owners at the same time, and any of them may vanish,
 * but each epoch must get exactly one view. So each slot and epoch has one instance of Paxos. This class is its
 * proposer. The acceptors are the cells of the present view (`ViewServer`), and an owner has one vote for each of its
 * cells.
 *
 * The usual attempt has three steps:
 *
 * 1. `view.prepare` asks the owners to promise a new ballot, and so to refuse lower ones.
 * 2. With a majority of promises, `view.accept` asks them to accept a proposal, which freezes their cells.
 * 3. With a majority of acceptances, the view is chosen. `view.chosen` tells its old and new owners.
 *
 * Slots with equal content share these messages, but each has its own votes. An attempt that is refused or times out is
 * given up, and its slot pauses. The class retries nothing: a caller that still wants the change calls `start` again.
 * The callers are mainly `Mover`, which takes cells, and `Steward`, which finishes changes that others have left.
 *
 * In two cases the **remaining cells** may choose without a majority: if all other owners have said goodbye
 * (`LastWords`), or if they are the senior's half (`SeniorsHalf`). Those classes make sure that the remaining cells
 * overlap with every majority. So owners that come back with the old view meet a cell that knows better.
 *
 * Invariants:
 *
 * 1. No two attempts of a slot share a ballot. A vote counts only for the ballot that asked for it, and only from the
 *    owner of its cell.
 * 2. If a promise reports an accepted proposal, the attempt proposes the one with the highest ballot, whatever this
 *    peer wants. That proposal may have been chosen already.
 * 3. Each phase needs a majority of the cells, or all remaining cells. After goodbyes, the ballot must also be at least
 *    as high as every promise of the owners that have left.
 * 4. A view that was chosen without a majority is durable here before this peer uses or announces it. Otherwise this
 *    peer could crash, forget the view, and later say a goodbye that does not mention it.
 */
export class ViewChanger {
  readonly #parts: ReplicaParts;
  /** Knows the cards of owners, and whose runs have ended. Missing where the ring alone places the cells. */
  readonly #census: Census | undefined;
  /** The attempt of each slot. It may be obsolete: a new view does not remove it at once. */
  readonly #attempts = new Map<number, Attempt>();
  /** The slots whose last attempt has failed. */
  readonly #pauses = new Map<number, Pause>();
  /** Makes pauses end together, so that the next attempts share their messages again. */
  readonly #sharedPauses = new SharedPauses();
  /** The slots in which this peer has asked owners to accept that it gets more cells, with their views at that time. */
  readonly #unsettled = new Map<number, View>();
  /** The highest counter of a ballot that this peer has used or met. */
  #counter = 0;
  /** The recent duration of phases. */
  #phaseMs = 0;

  constructor(parts: ReplicaParts, census?: Census) {
    this.#parts = parts;
    this.#census = census;
  }

  /** Whether this peer has no attempt in any slot. */
  get isIdle(): boolean {
    return this.#attempts.size === 0;
  }

  /** Whether this peer is changing the slot's view now. */
  isOngoing(slot: number): boolean {
    const attempt = this.#attempts.get(slot);
    return attempt !== undefined && !this.#isObsolete(attempt);
  }

  /** Whether a change of the slot may start now: it has no attempt, and no pause after a failed one. */
  isFree(slot: number, nowMs: number): boolean {
    if (this.isOngoing(slot)) return false;
    return (this.#pauseOf(slot)?.untilMs ?? 0) <= nowMs;
  }

  /** The number of failed attempts since the slot's last view change. */
  failureCount(slot: number): number {
    return this.#pauseOf(slot)?.failureCount ?? 0;
  }

  /**
   * The timeout of a phase. It follows the speed of the network: the recent duration of phases and of the census's
   * questions, and `seenMs`, the duration of a phase of another proposer.
   */
  patienceMs(seenMs = 0): number {
    const longestMs = Math.max(this.#phaseMs, this.#census?.answerMs ?? 0, seenMs);
    const phaseMs = Math.min(PHASE_FACTOR * longestMs, PATIENCE_MS_MAX);
    return Math.max(this.#parts.config.requestTimeoutMs, phaseMs);
  }

  /**
   * The slots whose next view may still give this peer more cells. Even after an attempt has failed, another proposer
   * may find its proposal accepted, and finish it. Only a newer view ends that. A leaving peer waits until this list is
   * empty, or it could become an owner after it has gone.
   */
  unsettledSlots(): number[] {
    for (const [slot, base] of this.#unsettled) {
      if (!isSameEpoch(base, this.#parts.slots.view(slot))) this.#unsettled.delete(slot);
    }
    return [...this.#unsettled.keys()];
  }

  // The first phase: promises.

  /** Starts an attempt to give each slot these owners in its next epoch. Skips slots that are unknown, or have one. */
  start(
    wanted: ReadonlyMap<number, Proposal>,
    out: ReplicaOut,
    { halves, takesTurns = false }: StartOptions = {},
  ): void {
    const { slots, confirmations } = this.#parts;
    const ballot = this.#nextBallot(wanted.keys());

    const alone: Attempt[] = [];
    const withOthers: Attempt[] = [];
    let previous: Proposal | undefined;
    for (const [slot, proposal] of wanted) {
      const base = slots.view(slot);
      if (!base || this.isOngoing(slot)) continue;

      const timeoutMs = this.#timeoutMsOf(slot);
      const attempt: Attempt = {
        slot,
        base,
        ballot,
        wanted: proposal,
        proposal: null,
        half: halves?.get(slot) ?? null,
        turnGiver: takesTurns ? seniorOf(base) : null,
        promises: new Map(),
        accepts: new Set(),
        abstentions: new Set(),
        timeoutMs,
        untilMs: out.now + timeoutMs,
      };
      this.#attempts.set(slot, attempt);

      // The second phase waits for these confirmations, so they run beside the first. Equal slots share one proposal.
      if (proposal !== previous) confirmations.introduce(slot, proposal, out);
      previous = proposal;

      if (this.#isAlone(attempt)) alone.push(attempt);
      else withOthers.push(attempt);
    }

    this.#decideAlone(alone, out);

    // An attempt that needs a turn asks only the senior for now.
    const firstAsked = (attempt: Attempt): readonly PeerId[] =>
      attempt.turnGiver ? [attempt.turnGiver] : this.#votersOf(attempt);
    for (const [owner, attempts] of byOwner(withOthers, firstAsked)) {
      this.#sendPrepare(owner, attempts, ballot, out);
    }
  }

  /**
   * A new ballot that beats all known promises in these slots: this peer's own, and those in the last words of others.
   */
  #nextBallot(wantedSlots: Iterable<number>): Ballot {
    const { slots, lastWords, ring } = this.#parts;

    for (const slot of wantedSlots) {
      const known = slots.get(slot);
      if (!known) continue;
      const ownCounter = known.promised?.counter ?? 0;
      const departedCounter = lastWords.remaining(slot, known.view)?.above?.counter ?? 0;
      this.#counter = Math.max(this.#counter, ownCounter, departedCounter);
    }
    this.#counter += 1;

    const { peer, incarnation } = ring.self;
    return { counter: this.#counter, peer, incarnation };
  }

  /** The timeout of each phase of the slot's next attempt. It grows with each failure, until it fits a slow network. */
  #timeoutMsOf(slot: number): number {
    const grownMs = patience(this.patienceMs(), this.failureCount(slot));
    const limitMs = Math.max(PATIENCE_MS_MAX, this.#parts.config.requestTimeoutMs);
    return Math.min(grownMs, limitMs);
  }

  /**
   * The owners to ask. The first attempt leaves out those whose runs have ended, if the rest are a majority: a request
   * for such an owner would search the ring for it, just when all peers are busy. After a failure, all owners are
   * asked.
   */
  #votersOf({ slot, base }: Attempt): readonly PeerId[] {
    const running = base.owners.filter(owner => !this.#hasEnded(owner));
    const isMajority = running.length >= this.#parts.placement.majority;
    return isMajority && this.failureCount(slot) === 0 ? running : base.owners;
  }

  #sendPrepare(owner: PeerId, attempts: readonly Attempt[], ballot: Ballot, out: ReplicaOut): void {
    const groups = new ViewGroups();
    for (const { slot, base } of attempts) groups.add(slot, base);

    const needingTurn = attempts.filter(({ turnGiver }) => turnGiver === owner);
    const timeoutMs = Math.max(0, ...needingTurn.map(attempt => attempt.timeoutMs));
    const message = {
      type: 'view.prepare',
      ballot,
      groups: groups.toMessage(),
      ...VIEW_PREPARE_FIELDS,
      ...(needingTurn.length > 0 && { turnMs: Math.ceil(TURN_PHASE_COUNT * timeoutMs) }),
    } as const;

    this.#ask(owner, attempts, message, out, answer => {
      if (answer?.type === 'view.prepareOk') this.#onPrepareOk(owner, ballot, answer, out);

      // A missing promise no longer matters to an attempt that has reached its second phase.
      const preparing = attempts.filter(({ proposal }) => !proposal);
      this.#recordAbstentions(owner, preparing, ({ promises }) => promises, out);
      this.#continueAfterTurn(owner, needingTurn, ballot, out);
    });
  }

  /** The request for the turn has ended. The senior's promise is the turn: with it, the other owners are asked. */
  #continueAfterTurn(
    senior: PeerId,
    asked: readonly Attempt[],
    ballot: Ballot,
    out: ReplicaOut,
  ): void {
    const granted: Attempt[] = [];
    for (const attempt of asked) {
      // If the senior's own cells were enough, the second phase has begun already.
      if (!this.#isCurrent(attempt) || attempt.proposal) continue;

      if (attempt.promises.size === 0) {
        this.#fail(attempt, out);
        continue;
      }

      attempt.turnGiver = null;
      attempt.untilMs = out.now + attempt.timeoutMs;
      granted.push(attempt);
    }

    for (const [owner, attempts] of byOwner(granted, one => this.#votersOf(one))) {
      if (owner !== senior) this.#sendPrepare(owner, attempts, ballot, out);
    }
  }

  #onPrepareOk(owner: PeerId, ballot: Ballot, answer: ViewPrepareOk, out: ReplicaOut): void {
    // An always-on peer adds its card, so that `#displacesAlwaysOn` knows that it is back.
    if (answer.card) this.#census?.onCard(owner, answer.card);
    this.#onRefusals(ballot, answer, out);

    const promised: Attempt[] = [];
    for (const { slots: runs, replicas, accepted } of answer.groups) {
      for (const slot of slotsOf(runs)) {
        const attempt = this.#currentAttempt(slot, ballot);
        if (!attempt || attempt.proposal) continue;

        for (const replica of replicas) {
          if (attempt.base.owners[replica] === owner) attempt.promises.set(replica, accepted);
        }
        promised.push(attempt);
      }
    }

    this.#proposeIfPromised(promised, ballot, out);
  }

  // The second phase: acceptances.

  /** Starts the second phase of those attempts that have enough promises. */
  #proposeIfPromised(attempts: readonly Attempt[], ballot: Ballot, out: ReplicaOut): void {
    const { slots, confirmations } = this.#parts;

    const ready: Attempt[] = [];
    const postponed: Attempt[] = [];
    for (const attempt of attempts) {
      if (attempt.proposal || !this.#isEnough(attempt, attempt.promises)) continue;

      // Invariant 2: a proposal that an owner has accepted goes before this peer's own.
      const inherited = highestAccepted(attempt.promises);

      // An outdated wish gives way to the same owners. That ends the epoch, and with it the offers behind the wish.
      if (this.#displacesAlwaysOn(attempt)) attempt.wanted = sameOwners(attempt.base);

      // This concerns a peer whose records of the slot were damaged, so that it has lost its promises. If no owner has
      // accepted anything, no view after `base` exists, and the peer has lost no promise of a later epoch. `noteLast`
      // notes that, and returns true if the note is new. It must be stored before the peer proposes. Without it, the
      // peer would count its new cell as damaged after a crash, and could not vote with it.
      if (!inherited && slots.noteLast(attempt.slot, attempt.base)) {
        postponed.push(attempt);
        continue;
      }

      attempt.proposal = inherited ?? attempt.wanted;
      attempt.turnGiver = null;
      this.#measurePhase(attempt, out.now);
      attempt.untilMs = out.now + attempt.timeoutMs;
      attempt.abstentions.clear();
      ready.push(attempt);
    }

    // The senior can use its half only if all other owners have confirmed it. A new owner that vanished before doing so
    // would block the senior, so the exchange of confirmations goes first. The attempt can time out during that wait.
    // If it has not, the second phase gets its whole timeout.
    const proposals = new Set(ready.flatMap(({ proposal }) => proposal ?? []));
    confirmations.whenIntroduced(proposals, () => {
      const current = ready.filter(attempt => this.#isCurrent(attempt));
      for (const attempt of current) attempt.untilMs = out.now + attempt.timeoutMs;
      this.#sendAccept(current, ballot, out);
    });

    // The postponed attempts start the write of their notes, and end like failed ones. The next attempts begin after
    // the pause, find the notes, and go on. They do not wait for that write.
    if (postponed.length > 0) slots.flush(out);
    for (const attempt of postponed) this.#fail(attempt, out);
  }

  /**
   * Whether the wanted view takes the majority from an always-on peer that has just promised. Such a wish dates from
   * its absence, and has waited for exactly this promise. It would hand all data to tabs that may close at any moment.
   */
  #displacesAlwaysOn({ base, wanted, promises }: Attempt): boolean {
    const isAlwaysOn = (peer: PeerId | undefined): boolean =>
      peer !== undefined && this.#census?.isAlwaysOn(peer) === true;
    const goesToTab = (replica: number): boolean =>
      isAlwaysOn(base.owners[replica]) && !isAlwaysOn(wanted.owners[replica]);

    const keptCount = wanted.owners.filter(isAlwaysOn).length;
    return keptCount < this.#parts.placement.majority && [...promises.keys()].some(goesToTab);
  }

  #sendAccept(ready: readonly Attempt[], ballot: Ballot, out: ReplicaOut): void {
    const self = this.#parts.ring.self.peer;

    for (const [owner, attempts] of byOwner(ready, one => this.#votersOf(one))) {
      const groups = new SlotGroups<{ view: View; proposal: Proposal }>();
      for (const { slot, base, proposal } of attempts) {
        if (!proposal) continue; // Only for the type: every attempt in this phase has one.
        if (givesCellsTo(self, base, proposal)) this.#unsettled.set(slot, base);
        const key = `${viewKey(base)} ${proposalKey(proposal)}`;
        groups.add(key, slot, { view: base, proposal });
      }

      const message = {
        type: 'view.accept',
        ballot,
        groups: groups.map((of, slots) => ({ slots, ...of })),
      } as const;
      this.#ask(owner, attempts, message, out, answer => {
        if (answer?.type === 'view.acceptOk') this.#onAcceptOk(owner, ballot, answer, out);
        this.#recordAbstentions(owner, attempts, ({ accepts }) => accepts, out);
      });

      const toCopy = attempts.filter(one => this.#copiesEarly(one, owner)).map(({ slot }) => slot);
      if (toCopy.length > 0) this.#parts.copyFrozen(owner, toCopy, out);
    }
  }

  /**
   * Whether to ask this owner for its data together with its acceptance. A new cell is normally filled after the view
   * is chosen. But people leave together: if this peer takes the cell of an owner that has said goodbye, the owner that
   * it needs as a source may be the next to go. Copying now saves a round trip, and is safe because a cell that has
   * accepted takes no more writes.
   */
  #copiesEarly({ slot, base, proposal }: Attempt, owner: PeerId): boolean {
    const { slots, ring, lastWords, placement } = this.#parts;
    const self = ring.self.peer;

    // With half of the cells, this peer's own overlap with every majority, and it needs no source.
    const cellCount = slots.get(slot)?.cells.size ?? 0;
    if (cellCount >= placement.recoveryQuorum) return false;

    // All owners are asked at once, so this peer must have the data already: as an owner, or in its standby copy.
    // Otherwise each of them would send all of it.
    const hasData = cellCount > 0 || this.#parts.standby?.()?.state?.isCurrent === true;
    if (!hasData) return false;

    const isSource = owner !== self && !lastWords.hasSaidGoodbye(owner);
    if (!isSource) return false;

    return base.owners.some(
      (former, replica) => proposal?.owners[replica] === self && lastWords.hasSaidGoodbye(former),
    );
  }

  #onAcceptOk(owner: PeerId, ballot: Ballot, answer: ViewAcceptOk, out: ReplicaOut): void {
    this.#onRefusals(ballot, answer, out);

    const accepted = new Set<Attempt>();
    for (const { slots: runs, replicas } of answer.groups) {
      for (const slot of slotsOf(runs)) {
        const attempt = this.#currentAttempt(slot, ballot);
        if (!attempt?.proposal) continue;

        for (const replica of replicas) {
          if (attempt.base.owners[replica] === owner) attempt.accepts.add(replica);
        }
        accepted.add(attempt);
      }
    }

    this.#chooseIfAccepted(accepted, out);
  }

  // The choice.

  /** Ends the attempts that have enough acceptances: at once with a majority, and after a write without one. */
  #chooseIfAccepted(attempts: Iterable<Attempt>, out: ReplicaOut): void {
    const byMajority: Attempt[] = [];
    const byRemaining: Attempt[] = [];
    for (const attempt of attempts) {
      if (attempt.accepts.size >= this.#parts.placement.majority) byMajority.push(attempt);
      else if (this.#isEnough(attempt, attempt.accepts)) byRemaining.push(attempt);
    }

    if (byMajority.length > 0) this.#adoptAndAnnounce(byMajority, out);
    this.#writeThenAnnounce(byRemaining, out);
  }

  /** The views of these attempts are chosen. Adopts them, and tells their old and new owners. */
  #adoptAndAnnounce(chosen: readonly Attempt[], out: ReplicaOut): void {
    const { slots, ring, placement, post, config } = this.#parts;

    // Each owner gets one message. One of its cells tells the router where to look for it.
    const notices = new Map<PeerId, { groups: ChosenGroups; slot: number; replica: number }>();
    for (const { slot, base, proposal } of chosen) {
      this.#attempts.delete(slot);
      this.#pauses.delete(slot);
      if (!proposal) continue; // Only for the type: every chosen attempt has one.

      const view = nextView(base, proposal);
      slots.adopt(slot, view, base);

      for (const owner of new Set([...base.owners, ...view.owners])) {
        // A message to a replaced owner whose run has ended would only search the ring for it.
        const hasLeft = this.#hasEnded(owner) && !view.owners.includes(owner);
        if (owner === ring.self.peer || hasLeft) continue;

        const groups = notices.get(owner)?.groups ?? new ChosenGroups();
        groups.add(slot, view, base);
        const replica = replicasOf(view, owner)[0] ?? replicasOf(base, owner)[0] ?? 0;
        notices.set(owner, { groups, slot, replica });
      }
    }
    slots.flush(out);

    for (const [owner, { groups, slot, replica }] of notices) {
      const near = placement.cell(slot, replica);
      post.ask(owner, near, groups.toMessage(), config.requestTimeoutMs, () => {
        // An owner that misses this message learns the view from the next peer that it talks to.
      });
    }
    this.#parts.wake(out);
  }

  // Choices without a majority.

  /** Whether these votes end a phase: they are a majority, or come from all remaining cells (invariant 3). */
  #isEnough(attempt: Attempt, votes: Votes): boolean {
    if (votes.size >= this.#parts.placement.majority) return true;

    const remaining = this.#remainingOf(attempt);
    if (!remaining) return false;

    // An owner that has left had promised a higher ballot, so it would have refused this one.
    if (compareBallots(attempt.ballot, remaining.above) < 0) return false;

    return remaining.replicas.every(replica => votes.has(replica));
  }

  /**
   * The cells that may choose without a majority: the senior's half, or all whose owners have not said goodbye. Null if
   * the attempt needs a majority.
   */
  #remainingOf({ slot, base, half }: Attempt): Remaining | null {
    if (half) return { replicas: half, above: null };
    return this.#parts.lastWords.remaining(slot, base);
  }

  /** Whether all remaining cells are this peer's own. They must also have their data, or they have no vote. */
  #isAlone(attempt: Attempt): boolean {
    const known = this.#parts.slots.get(attempt.slot);
    const remaining = known && this.#remainingOf(attempt);
    if (!remaining) return false;

    const holding = holdingReplicas(known);
    return remaining.replicas.every(replica => holding.includes(replica));
  }

  /** There is no other peer to ask, so this peer promises, accepts and chooses with one write, and without messages. */
  #decideAlone(attempts: readonly Attempt[], out: ReplicaOut): void {
    for (const attempt of attempts) {
      const known = this.#parts.slots.get(attempt.slot);
      if (!known) continue;

      // Invariant 2 holds here too: what this peer has accepted before may have been chosen.
      const proposal = known.accepted?.proposal ?? attempt.wanted;
      attempt.proposal = proposal;
      known.proposedMs = out.now;
      known.promised = attempt.ballot;
      known.accepted = { ballot: attempt.ballot, proposal };
    }

    this.#writeThenAnnounce(attempts, out);
  }

  /** Without a majority, a view counts as chosen once it is durable at this peer (invariant 4). */
  #writeThenAnnounce(accepted: readonly Attempt[], out: ReplicaOut): void {
    const { slots } = this.#parts;

    // A later answer or goodbye can bring an attempt here a second time.
    const toWrite = accepted.filter(attempt => !isBeingWritten(attempt));
    if (toWrite.length === 0) return;

    for (const attempt of toWrite) {
      const { slot, base, proposal } = attempt;
      attempt.untilMs = Infinity;
      if (proposal) slots.keepAhead(slot, nextView(base, proposal), base);
    }
    slots.flush(out);

    this.#parts.whenKept(() => {
      const written = toWrite.filter(attempt => this.#isCurrent(attempt));
      if (written.length > 0) this.#adoptAndAnnounce(written, out);
    });
  }

  /**
   * An owner has said goodbye, so the votes that an attempt already has may be enough. Waiting for its timeout would
   * take longer than the next owner needs to leave.
   */
  onLastWords(out: ReplicaOut): void {
    const byBallot = new Map<Ballot, Attempt[]>();
    for (const attempt of [...this.#attempts.values()]) {
      // The goodbye changes nothing for an attempt that still needs a majority.
      const remaining = this.#isObsolete(attempt) ? null : this.#remainingOf(attempt);
      if (!remaining || remaining.replicas.length >= this.#parts.placement.majority) continue;

      // A ballot below a promise of those who left is never enough. The next attempt, without a pause, has a higher
      // one.
      if (compareBallots(attempt.ballot, remaining.above) < 0) this.abandon(attempt.slot);
      else pushTo(byBallot, attempt.ballot, attempt);
    }

    // Each attempt is in one of the two phases, and the other call ignores it.
    for (const [ballot, attempts] of byBallot) {
      this.#chooseIfAccepted(attempts, out);
      this.#proposeIfPromised(attempts, ballot, out);
    }
  }

  /**
   * Lets the senior's half finish the attempts that are in their second phase: a new attempt would need two round trips
   * to propose the same. Returns their slots. The caller starts new attempts for the others.
   */
  finishWith(halves: ReadonlyMap<number, readonly number[]>, out: ReplicaOut): Set<number> {
    const attempts: Attempt[] = [];
    for (const [slot, half] of halves) {
      const attempt = this.#attempts.get(slot);
      if (!attempt?.proposal || this.#isObsolete(attempt)) continue;

      // All cells of the half must accept, and an attempt asks each cell only once.
      if (half.some(replica => attempt.abstentions.has(replica))) continue;

      attempt.half = half;
      attempts.push(attempt);
    }

    const unwritten = attempts.filter(attempt => !isBeingWritten(attempt));
    this.#chooseIfAccepted(unwritten, out);
    return new Set(attempts.map(({ slot }) => slot));
  }

  // Failures.

  /** Gives up the attempts that have timed out, and removes those whose slot has a new view. */
  expire(out: ReplicaOut): void {
    for (const attempt of [...this.#attempts.values()]) {
      if (attempt.untilMs <= out.now || this.#isObsolete(attempt)) this.#fail(attempt, out);
    }
  }

  /** Frees the slot for a new attempt at once: drops its attempt and its pause. A view that is being written stays. */
  abandon(slot: number): void {
    const attempt = this.#attempts.get(slot);
    if (attempt && !isBeingWritten(attempt)) this.#attempts.delete(slot);
    this.#pauses.delete(slot);
  }

  /** Handles the slots for which an owner gave no vote because it knows a higher ballot, or a newer view. */
  #onRefusals(
    ballot: Ballot,
    { refused, newer }: Pick<ViewPrepareOk, 'refused' | 'newer'>,
    out: ReplicaOut,
  ): void {
    const { slots, placement } = this.#parts;

    // A rival is at work. One refusal ends the attempt, even while its view is being written, so that the rival can
    // finish. The next ballot will be higher.
    for (const { slots: runs, promised } of refused) {
      this.#counter = Math.max(this.#counter, promised.counter);
      for (const slot of slotsOf(runs)) {
        const attempt = this.#currentAttempt(slot, ballot);
        if (!attempt) continue;
        this.#measurePhase(attempt, out.now);
        this.#fail(attempt, out, PAUSE_PHASE_COUNT * this.#phaseMs);
      }
    }

    // The epoch has been decided already. That is no failure: the caller plans again, from the new view.
    for (const { slots: runs, view } of newer) {
      const fitsNetwork = view.owners.length === placement.degree;
      for (const slot of slotsOf(runs)) {
        if (fitsNetwork) slots.adopt(slot, view, null);

        // The answer ends its own attempt, unless the view was not adopted. This only tidies up early: an obsolete
        // attempt of any ballot counts no votes and blocks no new one, and `expire` removes it at the next tick.
        const attempt = this.#attempts.get(slot);
        const isOfBallot = attempt && compareBallots(attempt.ballot, ballot) === 0;
        if (isOfBallot && this.#isObsolete(attempt)) this.#attempts.delete(slot);
      }
    }
    if (newer.length > 0) {
      slots.flush(out);
      this.#parts.wake(out);
    }
  }

  /**
   * The request to this owner has ended. Records which of its cells have not voted, and gives up the attempts that can
   * no longer succeed, instead of waiting for their timeouts.
   */
  #recordAbstentions(
    owner: PeerId,
    asked: readonly Attempt[],
    votesOf: (attempt: Attempt) => Votes,
    out: ReplicaOut,
  ): void {
    for (const attempt of asked) {
      if (!this.#isCurrent(attempt)) continue;

      const votes = votesOf(attempt);
      for (const replica of replicasOf(attempt.base, owner)) {
        if (!votes.has(replica)) attempt.abstentions.add(replica);
      }

      if (this.#isHopeless(attempt, votes)) this.#fail(attempt, out);
    }
  }

  /** Whether the current phase can get neither a majority nor the votes of all remaining cells. */
  #isHopeless(attempt: Attempt, votes: Votes): boolean {
    const { degree, majority } = this.#parts.placement;
    const { base, abstentions } = attempt;

    // While no cell has abstained, the attempt waits, even for owners whose runs have ended: a new attempt would need
    // the same votes. An attempt whose view is being written needs no more votes.
    if (abstentions.size === 0 || isBeingWritten(attempt)) return false;

    // Once a cell has abstained, owners whose runs have ended count as lost too. The cell may only have been learning,
    // and can soon vote. So a new attempt is faster than the timeout of the request to such an owner.
    const isLost = (owner: PeerId, replica: number): boolean =>
      abstentions.has(replica) || (!votes.has(replica) && this.#hasEnded(owner));
    const lostCount = base.owners.filter(isLost).length;
    if (degree - lostCount >= majority) return false;

    const remaining = this.#remainingOf(attempt);
    return !remaining || remaining.replicas.some(replica => abstentions.has(replica));
  }

  /**
   * Ends the attempt, and pauses its slot. `rivalMs`: the time that a competing proposer needs to finish its change.
   */
  #fail(attempt: Attempt, out: ReplicaOut, rivalMs = 0): void {
    const { slot, base } = attempt;
    this.#attempts.delete(slot);

    // Another proposer has succeeded, and the new epoch begins without failures.
    if (this.#isObsolete(attempt)) {
      this.#pauses.delete(slot);
      return;
    }

    // Two proposers can preempt each other for ever. So their pauses double until one has time for a whole change.
    const { pauseMs: leastMs } = this.#parts.config;
    const failureCount = this.failureCount(slot) + 1;
    const longestMs = leastMs * 2 ** PAUSE_GROWTH_MAX;
    const pauseMs = doubledMs(Math.max(leastMs, rivalMs), failureCount - 1, longestMs);

    const untilMs = this.#sharedPauses.endMs(pauseMs, out);
    this.#pauses.set(slot, { base, untilMs, failureCount });
    this.#parts.wake(out);
  }

  /** The slot's pause, unless it is from an earlier epoch. It may have run out. */
  #pauseOf(slot: number): Pause | null {
    const pause = this.#pauses.get(slot);
    return pause && isSameEpoch(pause.base, this.#parts.slots.view(slot)) ? pause : null;
  }

  // Helpers of all phases.

  /**
   * The slot's attempt, if it has this ballot and is not obsolete. An answer can arrive after its attempt has ended,
   * and must not count for the next one (invariant 1). An obsolete attempt is removed on the way.
   */
  #currentAttempt(slot: number, ballot: Ballot): Attempt | null {
    const attempt = this.#attempts.get(slot);
    if (!attempt || compareBallots(attempt.ballot, ballot) !== 0) return null;

    if (this.#isObsolete(attempt)) {
      this.#attempts.delete(slot);
      return null;
    }
    return attempt;
  }

  /** Whether the attempt is still running, after a wait for an answer or for the disk. */
  #isCurrent(attempt: Attempt): boolean {
    return this.#currentAttempt(attempt.slot, attempt.ballot) === attempt;
  }

  /** Whether the slot has a newer view than the one that the attempt was to replace. */
  #isObsolete(attempt: Attempt): boolean {
    return !isSameEpoch(attempt.base, this.#parts.slots.view(attempt.slot));
  }

  /** Whether the owner's run is over for certain. A mere suspicion does not count. */
  #hasEnded(owner: PeerId): boolean {
    return this.#census?.doubts.get(owner)?.hasEnded === true;
  }

  /** Records how long the attempt's current phase has taken. It began `timeoutMs` before its deadline. */
  #measurePhase({ untilMs, timeoutMs }: Attempt, nowMs: number): void {
    const tookMs = nowMs - untilMs + timeoutMs;
    this.#phaseMs = Math.max(PHASE_DECAY * this.#phaseMs, tookMs);
  }

  /** Sends one request about these attempts to an owner. `onAnswer` gets null if no answer comes in time. */
  #ask(
    owner: PeerId,
    attempts: readonly Attempt[],
    message: Parameters<ReplicaParts['post']['ask']>[2],
    out: ReplicaOut,
    onAnswer: (answer: ReplicaAnswer | null) => void,
  ): void {
    const { post, placement } = this.#parts;
    const first = attempts[0];
    if (!first) return;

    const timeoutMs = Math.max(...attempts.map(attempt => attempt.timeoutMs));
    const near = placement.cell(first.slot, replicasOf(first.base, owner)[0] ?? 0);
    post.ask(owner, near, message, timeoutMs, (answer: ReplicaRouted | null) => {
      onAnswer(answer as ReplicaAnswer | null);
      // The attempts may have reached their deadlines too. The next tick calls `expire`.
      if (!answer) this.#parts.wake(out);
    });
  }
}

/**
 * Whether the remaining cells have accepted the proposal, and its view is on its way to the disk. A restart would find
 * it there, so neither a timeout nor a missing vote ends the attempt any more.
 */
function isBeingWritten({ untilMs }: Attempt): boolean {
  return untilMs === Infinity;
}

/** Groups attempts by the owners that they ask, so that each owner gets one message. */
function byOwner(
  attempts: readonly Attempt[],
  ownersOf: (attempt: Attempt) => readonly PeerId[],
): Map<PeerId, Attempt[]> {
  const grouped = new Map<PeerId, Attempt[]>();
  for (const attempt of attempts) {
    for (const owner of new Set(ownersOf(attempt))) pushTo(grouped, owner, attempt);
  }
  return grouped;
}

/** Whether the proposal gives the peer cells that it does not own yet. */
function givesCellsTo(peer: PeerId, base: View, { owners }: Proposal): boolean {
  return owners.some((owner, replica) => owner === peer && base.owners[replica] !== peer);
}

/**
 * The proposal that was accepted with the highest ballot: only that one may have been chosen. Null if there is none.
 */
function highestAccepted(promises: ReadonlyMap<number, Accepted | null>): Proposal | null {
  let best: Accepted | null = null;
  for (const accepted of promises.values()) {
    if (accepted && (!best || compareBallots(accepted.ballot, best.ballot) > 0)) best = accepted;
  }
  return best?.proposal ?? null;
}
