import { Alarm } from '../kernel/alarm.ts';
import type { LateCode } from '../kernel/late.ts';
import type { Change, PeerId, PeerRef } from '../kernel/machine.ts';
import { UsualTime } from '../kernel/usual-time.ts';
import { lineageOf } from '../replication/lineage/lineage-tag.ts';
import { isReunionKey } from '../replication/lineage/origins-key.ts';
import { PART_PREFIX } from '../replication/locks/part-prefix.ts';
import type { Part } from '../replication/locks/lock-table.ts';
import type { SettledOf } from '../replication/locks/settled.ts';
import type { Cell } from '../replication/views/placement.ts';
import { OwnerPost } from '../replication/views/owner-post.ts';
import {
  textOf,
  URGENT_ATTEMPT,
  type Outcome,
  type Plan,
  type TransactionId,
  type Vote,
} from '../replication/locks/plan.ts';
import type { ItemWriter, NameRouter, Whereabouts } from '../replication/replica-contract.ts';
import type { RegisterClient } from '../replication/content/register-client.ts';
import type { ReplicaParts } from '../replication/replica-parts.ts';
import type { ViewFinder } from '../replication/views/view-finder.ts';
import type { Delivery, From } from '../routing/router.ts';
import { TransactionClient } from './client.ts';
import { Foreground } from './foreground.ts';
import { Forgetting } from './forgetting.ts';
import { Acceptor } from './acceptor.ts';
import type { FormerLeader } from './former/leader.ts';
import { CASE_PREFIX, ReplicatedManager } from './former/replicated-manager.ts';
import type { LeadResult } from './ballots.ts';
import { HeldRequests } from './held-requests.ts';
import { Leader } from './leader.ts';
import { SettledLedger, onlyOf } from './ledger.ts';
import { TransactionManager } from './manager.ts';
import { Orphans } from './orphans.ts';
import { Participant } from './participant.ts';
import { onReserve } from './reserver.ts';
import { Settler } from './settler.ts';
import { outcomeAgreed } from './tally.ts';
import {
  TRANSACTION_CONFIG,
  type OutcomeResult,
  type TransactionConfig,
  type TransactionOut,
  type TransactionParts,
} from './transaction-contract.ts';
import {
  AGREED_ITEMS_MIN,
  type TransactionAgreed,
  type TransactionAnswer,
  type TransactionDecide,
  type TransactionKnown,
  type TransactionAccept,
  type TransactionClaim,
  type TransactionPrepare,
  type TransactionRequest,
  type TransactionRouted,
} from './transaction-message.ts';
import {
  CASES_LOST_KEY,
  LOST_PART,
  ofNetwork,
  type TransactionRecords,
} from './transaction-records.ts';
import { TurnClient } from './turns/turn-client.ts';
import { TurnServer } from './turns/turn-server.ts';

/**
 * A peer's part in transactions: the roles of the commit protocol, side by side, and what happens between them. The
 * manager (TM) runs this peer's own transactions, the participant (TP) locks and changes the items that this peer
 * holds, and where participants do not agree at once, the cells of a transaction's home accept the outcome.
 */
export class Transactions {
  readonly manager: TransactionManager;
  readonly client: TransactionClient;
  readonly turns: TurnClient;
  readonly foreground = new Foreground();
  readonly #parts: TransactionParts;
  readonly #participant: Participant;
  readonly #turnServer: TurnServer;
  readonly #held: HeldRequests;
  readonly #acceptor: Acceptor;
  readonly #orphans: Orphans;
  /** Ends transactions that stores of release 0.1.0 have left open. */
  readonly #former: ReplicatedManager;
  readonly #settler: Settler;
  readonly #leader: Leader;
  readonly #forgetting: Forgetting;
  readonly #ledger: SettledLedger;
  readonly #out: TransactionOut;
  /** The next check of work in progress. */
  readonly #alarm = new Alarm('transaction.tick');
  #pauses: { readonly dueMs: number; readonly go: () => void }[] = [];

  constructor(
    by: {
      readonly replicas: ReplicaParts;
      readonly finder: ViewFinder;
      readonly register: RegisterClient;
      readonly router: NameRouter<TransactionRequest, TransactionRouted>;
      readonly whereabouts: Whereabouts;
      readonly upkeep: LateCode<{ readonly FormerLeader: typeof FormerLeader }>;
      readonly takeBackVotes?: (id: TransactionId) => boolean;
      readonly wallMs?: () => number;
    },
    records: TransactionRecords,
    out: TransactionOut,
    config: TransactionConfig = TRANSACTION_CONFIG,
  ) {
    const { replicas, finder, router, whereabouts } = by;
    this.#out = out;
    const { terms } = replicas.ring;
    if (!terms) throw new Error('invariant broken: a peer with replicas knows the terms');
    const { cases, strangeKeys } = ofNetwork(records, lineageOf(terms));
    this.#ledger = new SettledLedger(records.settled);
    for (const { id, plan, outcome } of records.parts) {
      if (outcome) this.#ledger.noteOutcome(id, outcome, plan);
    }
    // Former runs of this peer cannot end their transactions any more, so this run does.
    const { peer, incarnation } = replicas.ring.self;
    this.#ledger.meet({ manager: peer, incarnation });
    this.#parts = {
      replicas,
      finder,
      router,
      post: new OwnerPost(router, replicas.placement, whereabouts),
      ledger: this.#ledger,
      config,
      usual: new UsualTime(),
      knowsTurns: peer => !whereabouts.lacksTurns?.(peer),
      wallMs: by.wallMs ?? (() => out.now),
      tell: (to, payload) => this.#tell(to, payload),
      noteSettled: of => this.#noteSettled(of),
      wake: inMs => this.#wake(inMs),
      after: (delayMs, go) => {
        this.#pauses.push({ dueMs: out.now + delayMs, go });
        this.#wake(delayMs);
      },
    };
    this.turns = new TurnClient(this.#parts, out);
    this.#turnServer = new TurnServer(this.#parts, out);
    this.#leader = new Leader(this.#parts);
    this.#settler = new Settler(this.#parts);
    this.#forgetting = new Forgetting(this.#parts, () => this.manager.floor);
    this.manager = new TransactionManager(this.#parts, {
      leader: this.#leader,
      settler: this.#settler,
      forgetting: this.#forgetting,
    });
    this.#participant = new Participant(this.#parts, records.lostParts, {
      voted: (id, plan, votes) => this.#vote(id, plan, votes),
      isInTurn: (...item) => this.#turnServer.admits(...item),
      refused: prepare => this.#turnServer.onRefused(prepare),
      takeBack: id => by.takeBackVotes?.(id) ?? false,
      moved: (id, plan, newer) => {
        const moved = { type: 'transaction.moved', id, newer: newer.toMessage() } as const;
        this.#tell(plan.by, moved);
      },
    });
    this.#held = new HeldRequests(replicas);
    this.#acceptor = new Acceptor(this.#parts, id => this.#participant.endOf(id));
    const formerLeader = by.upkeep.map(code => new code.FormerLeader(this.#parts));
    this.#orphans = new Orphans(this.#parts, {
      orphaned: (id, plan) => {
        if (plan.home !== undefined) return this.#lead(id, plan);
        formerLeader.value?.lead(id, plan, out, result => this.#onLeadEnd(id, plan, result));
      },
      untold: (id, plan, outcome) => this.#onLed(id, plan, outcome),
      decided: (id, outcome) => this.#onOutcome({ id, outcome }),
      settled: id => this.#onOver(id),
    });
    this.#former = new ReplicatedManager(
      this.#parts,
      formerLeader,
      { cases, lost: records.lostCases, areCasesLost: records.areCasesLost },
      {
        onLed: (id, plan, outcome) => this.#onLed(id, plan, outcome),
        onSettled: id => this.#noteSettled(onlyOf(id)),
      },
    );
    const changes = strangeKeys.map((key): Change => ({
      table: 'transactions',
      key,
      value: undefined,
    }));
    // The next run must know of the lost cases, too.
    if (records.areCasesLost) {
      changes.push({ table: 'transactions', key: CASES_LOST_KEY, value: true });
    }
    for (const id of records.lostParts) {
      const value = this.#ledger.isSettled(id) ? undefined : LOST_PART;
      changes.push({ table: 'transactions', key: PART_PREFIX + textOf(id), value });
    }
    // Cells that lack items or locks are marked before the damaged records are replaced: else the next run would trust
    // these cells.
    replicas.slots.flush(out);
    if (changes.length > 0) out.persist(changes, 'strict');
    this.client = new TransactionClient(this.#parts, {
      manager: this.manager,
      register: by.register,
      turns: this.turns,
    });
    this.#wake(0);
  }

  /** Whether no other peer may need this one for a transaction. */
  get isIdle(): boolean {
    return (
      this.manager.isIdle &&
      this.#forgetting.isIdle &&
      this.#settler.size === 0 &&
      this.#former.size === 0 &&
      !this.#participant.isBusy
    );
  }

  /** Keys of all its records in the store, after writing pending changes. */
  keys(): string[] {
    this.#flush();
    const parts = [...this.#parts.replicas.locks.all()].map(({ id }) => PART_PREFIX + textOf(id));
    const cases = [...this.#former.all()].map(({ id }) => CASE_PREFIX + textOf(id));
    return [...parts, ...cases, ...this.#ledger.keys];
  }

  /**
   * Whether other peers would miss information if this one left for good: votes that it has accepted, and outcomes that
   * it has to tell. Its locks went with its cells, and outcomes that another peer tells are known without it.
   */
  get isNeeded(): boolean {
    const isTelling = this.#settler.size > 0 || !this.#forgetting.isIdle;
    return this.manager.openCount > 0 || isTelling || this.#former.isNeeded;
  }

  /**
   * Describes what is not settled and forgotten here. Leaves out cases whose records were damaged: other participants
   * report them, and if there are none, no peer can ever tell that they are over.
   */
  leftovers(): string[] {
    const parts = [...this.#parts.replicas.locks.all()].map(({ id, locked, outcome }) => {
      const state = outcome ? 'decided' : `${locked.size} locks`;
      return `has a part in ${textOf(id)}: ${state}`;
    });
    const cases = [...this.#former.all()].flatMap(({ id, outcome, isLost }) => {
      return isLost ? [] : `manages ${textOf(id)}: ${outcome ? 'decided' : 'open'}`;
    });
    const own = this.manager.isIdle ? [] : ['has transactions of its own that are not settled'];
    return [...own, ...parts, ...cases];
  }

  /** Writes one item if it is unchanged since it was read. */
  readonly write: ItemWriter = (items, deadlineMs, onDone) => {
    // Every commit of a collection has a read lock on the note of the last merge.
    const attempt = items.some(({ key }) => isReunionKey(key)) ? URGENT_ATTEMPT : 0;
    this.manager.commit({ items, attempt, deadlineMs }, this.#out, result => {
      const version = result.type === 'committed' ? (result.versions[0] ?? null) : null;
      onDone(version ? 'written' : result.type === 'conflict' ? 'changed' : 'failed');
    });
  };

  /** Asks how a transaction of any peer ended, as far as its managers still know. */
  outcome(
    id: TransactionId,
    managers: readonly PeerId[],
    onAnswer: (result: OutcomeResult) => void,
  ): void {
    const own = this.#ledger.wasCommitted(id) ?? wasCommitted(this.#endOf(id));
    if (own !== undefined) return onAnswer(asResult(own));
    const { post, config } = this.#parts;
    const left = [...managers, id.manager];
    const next = (): void => {
      const manager = left.shift();
      if (manager === undefined) return onAnswer({ type: 'outcome', outcome: 'unknown' });
      post.askByName(manager, { type: 'transaction.ask', id }, config.requestTimeoutMs, answer => {
        const told = answer ? outcomeIn(answer) : undefined;
        if (told === undefined) next();
        else onAnswer(asResult(told));
      });
    };
    next();
  }

  /** The settled transactions, for the answer to a learner. Null if they need several messages. */
  knownEnds(): SettledOf[] | null {
    const { runs, next } = this.#ledger.runsAfter(null);
    return next === null ? runs : null;
  }

  noteEnds(runs: readonly SettledOf[]): void {
    for (const of of runs) this.#noteSettled(of);
  }

  /** Asks a peer which transactions are settled; it may be the only one that knows of some. */
  learnEnds(
    source: PeerId,
    near: Cell,
    timeoutMs: number,
    onDone: (isDone: boolean) => void,
  ): void {
    const { post } = this.#parts;
    const ask = (after: string | null): void => {
      post.ask(source, near, { type: 'transaction.runs', after }, timeoutMs, answer => {
        if (answer?.type !== 'transaction.runsOk') return onDone(false);
        this.noteEnds(answer.runs);
        const { next } = answer;
        if (next !== null && (after === null || next > after)) ask(next);
        else onDone(true);
      });
    };
    ask(null);
  }

  /** The linked peer is in this run now: its former runs end no transactions any more. */
  onLinkUp(manager: PeerId, incarnation: number): void {
    this.#parts.ledger.meet({ manager, incarnation });
  }

  /** Locks may have come with the data of a slot: schedules the check for orphans. */
  onReplicasChanged(): void {
    if (this.#participant.isBusy) this.#wake(this.#parts.config.suspectMs);
  }

  /** Views or cell states have changed: answers the requests that have waited for that. */
  onSlotsChanged(): void {
    this.#held.release();
  }

  onDelivery(delivery: Delivery<TransactionRouted>): void {
    const { payload, trail } = delivery;
    const out = this.#out;
    const by = trail[0] ?? this.#self;
    switch (payload.type) {
      case 'transaction.prepare': {
        const { id, floor } = payload;
        const { manager, incarnation } = id;
        if (floor > 1) this.#noteSettled({ manager, incarnation, floor, settled: [] });
        this.#needSlots(payload.plan);
        this.foreground.onPrepare(payload.plan, out.now);
        return this.#onPrepare(payload);
      }
      case 'transaction.reserve':
        return this.#answer(delivery, onReserve(this.#parts.replicas, payload, out.now));
      case 'transaction.vote':
        if (payload.hasOthers) this.foreground.onReport(out.now);
        return this.manager.onVotes(payload, by, out);
      case 'transaction.moved':
        return this.manager.onMoved(payload, by, out);
      case 'transaction.askTurn':
        return this.#turnServer.onAsk(payload);
      case 'transaction.turn':
        return this.turns.onAnswer(payload, by);
      case 'transaction.withdraw':
        return this.#participant.onWithdraw(payload, out);
      case 'transaction.claim':
      case 'transaction.accept':
        return this.#onBallot(payload, delivery);
      case 'transaction.lead':
        return this.#answer(delivery, this.#former.onLead(payload, out));
      case 'transaction.propose':
        return this.#answer(delivery, this.#former.onPropose(payload, out));
      case 'transaction.resolve':
        return this.#answer(delivery, this.#onResolve(payload.id, payload.plan));
      case 'transaction.ask':
        return this.#answer(delivery, this.#onAsk(payload.id));
      case 'transaction.known':
        return this.#answer(delivery, this.#onKnown(payload));
      case 'transaction.decide':
        return this.#onDecide(payload, delivery);
      case 'transaction.agreed':
        return this.#onAgreed(payload, delivery);
      case 'transaction.runs': {
        const runs = this.#ledger.runsAfter(payload.after);
        return this.#answer(delivery, { type: 'transaction.runsOk', ...runs });
      }
      case 'transaction.forget':
        this.#noteSettled(payload.of);
        return this.#answer(delivery, { type: 'transaction.forgetOk' });
      default:
        return out.count('transaction.strangeDelivery'); // An answer to no open request.
    }
  }

  onTimer(): void {
    const out = this.#out;
    this.#alarm.reset();
    this.#participant.refuseUnstored(out); // First, so that this step has sent no vote yet.
    const due = this.#pauses.filter(({ dueMs }) => dueMs <= out.now);
    this.#pauses = this.#pauses.filter(({ dueMs }) => dueMs > out.now);
    for (const { go } of due) go();
    this.#turnServer.advance();
    this.turns.advance();
    this.manager.advance(out);
    this.#orphans.advance(out);
    this.#former.advance(out);
    this.#settler.advance(out);
    this.#forgetting.advance(out);
    this.#flush();
    for (const { dueMs } of this.#pauses) this.#wake(Math.max(0, dueMs - out.now));
    const hasTurns = !this.turns.isIdle || !this.#turnServer.isIdle;
    if (!this.isIdle || hasTurns) this.#wake(this.#parts.config.tickMs);
  }

  #wake(inMs: number): void {
    this.#alarm.setIn(inMs, this.#out);
  }

  get #self(): PeerId {
    return this.#parts.replicas.ring.self.peer;
  }

  /** Active cells vote now, and the others when their view change is over. */
  #onPrepare(prepare: TransactionPrepare): void {
    this.#participant.onPrepare(prepare, this.#out);
    this.#held.hold(textOf(prepare.id), prepare.plan, () => this.#onPrepare(prepare));
    this.#wake(this.#parts.config.suspectMs);
  }

  /** An answer without any cell would only make the leader pause, so it waits for the end of the view change. */
  #onBallot(request: TransactionClaim | TransactionAccept, from: From): void {
    const answer =
      request.type === 'transaction.claim'
        ? this.#acceptor.onClaim(request, this.#out)
        : this.#acceptor.onAccept(request, this.#out);
    const isEmpty =
      (answer?.type === 'transaction.claimOk' && answer.cells.length === 0) ||
      (answer?.type === 'transaction.acceptOk' && answer.replicas.length === 0);
    const name = `${from.trail[0] ?? ''} ${from.request}`;
    if (isEmpty && this.#held.hold(name, request.plan, () => this.#onBallot(request, from))) return;
    const isPromise =
      answer?.type === 'transaction.claimOk' || answer?.type === 'transaction.acceptOk';
    this.#answer(from, isPromise ? { ...answer, id: request.id } : answer);
  }

  /** Slots whose other owners have closed their tabs are taken over as soon as a transaction uses them. */
  #needSlots({ items }: Plan): void {
    const { lastWords, placement, need } = this.#parts.replicas;
    if (lastWords.isEmpty) return;
    for (const { key } of items) need(placement.slotOf(key), this.#out);
  }

  /** Writes what the answer promises before sending it. */
  #answer(from: From, payload: TransactionAnswer | null): void {
    this.#flush();
    const { trail, request } = from;
    if (payload) this.#parts.router.answer({ trail, request, payload });
  }

  /** Sends to this peer itself as an answer, which waits for the disk as messages to others do. */
  #tell({ peer, position }: PeerRef, payload: TransactionRequest): void {
    const { router } = this.#parts;
    if (peer === this.#self) router.answer({ trail: [], request: null, payload });
    else router.send(position, payload, peer);
  }

  /** Makes the votes durable with one write, then sends them. */
  #vote(id: TransactionId, plan: Plan, votes: readonly Vote[]): void {
    const { by } = plan;
    this.#flush();
    const hasOthers = this.foreground.hasOthers(plan, this.#out.now);
    const short = plan.items.length >= AGREED_ITEMS_MIN && { takesAgreed: true as const };
    const vote = { type: 'transaction.vote' as const, id, votes: [...votes], ...short };
    this.#tell(by, { ...vote, ...(hasOthers && { hasOthers }) });
  }

  /** A participant has old locks of a transaction. */
  #onResolve(id: TransactionId, plan: Plan): TransactionAnswer {
    if (plan.home === undefined) return this.#former.onResolve(id, plan, this.#out);
    if (this.#ledger.isSettled(id) || this.manager.hasSettled(id)) {
      return { type: 'transaction.settled' };
    }
    const outcome = this.#endOf(id);
    // A former run of this peer began it, and cannot end it any more.
    if (!outcome && this.#ledger.isFormer(id)) this.#lead(id, plan);
    return { type: 'transaction.resolveOk', outcome };
  }

  /** A peer asks for the outcome. */
  #onAsk(id: TransactionId): TransactionAnswer {
    const wasCommitted = this.#ledger.wasCommitted(id);
    const known = wasCommitted !== null && { wasCommitted };
    if (this.#ledger.isSettled(id)) return { type: 'transaction.settled', ...known };
    return { type: 'transaction.resolveOk', outcome: this.#endOf(id), ...known };
  }

  #endOf(id: TransactionId): Outcome | null {
    const end =
      this.#settler.outcome(id) ?? this.#former.outcome(id) ?? this.#participant.endOf(id);
    return end === 'lost' ? null : end;
  }

  #onKnown(known: TransactionKnown): TransactionAnswer {
    if (this.#ledger.isSettled(known.id)) return { type: 'transaction.settled' };
    return this.#participant.onKnown(known);
  }

  #onDecide(decide: TransactionDecide, from: From): void {
    const isSettled = this.#ledger.isSettled(decide.id);
    this.#answer(from, isSettled ? { type: 'transaction.settled' } : this.#onOutcome(decide));
  }

  /** Without the plan nothing is acknowledged, so the manager sends the whole outcome next. */
  #onAgreed({ id, counters }: TransactionAgreed, from: From): void {
    const plan = this.#parts.replicas.locks.get(id)?.plan;
    const outcome = plan && outcomeAgreed(id, plan, counters);
    if (outcome) this.#onDecide({ type: 'transaction.decide', id, outcome }, from);
    else this.#answer(from, { type: 'transaction.decideOk', done: [] });
  }

  /** The outcome is known here: passes it to all three roles. */
  #onOutcome(decide: Pick<TransactionDecide, 'id' | 'outcome' | 'plan'>): TransactionAnswer {
    const out = this.#out;
    const { id, outcome, plan = this.#parts.replicas.locks.get(id)?.plan } = decide;
    this.#ledger.noteOutcome(id, outcome, plan);
    const done = this.#participant.onDecide(decide, out);
    if (outcome.isCommitted) this.#turnServer.onCommitted(id.manager);
    this.#former.onDecided(id, outcome, out);
    if (id.manager === this.#self) this.manager.onDecided(id, outcome, out);
    this.#flush();
    return done;
  }

  /** Ends a transaction in place of the manager's run that began it. */
  #lead(id: TransactionId, plan: Plan): void {
    this.#leader.lead({ id, plan }, this.#out, result => this.#onLeadEnd(id, plan, result));
  }

  #onLeadEnd(id: TransactionId, plan: Plan, result: LeadResult): void {
    if (result.type === 'settled') this.#noteSettled(onlyOf(id));
    if (result.type === 'decided') this.#onLed(id, plan, result.outcome);
  }

  /** This peer has ended a transaction of another manager. */
  #onLed(id: TransactionId, plan: Plan, outcome: Outcome): void {
    const out = this.#out;
    this.#ledger.noteOutcome(id, outcome, plan);
    this.#former.onDecided(id, outcome, out);
    this.#flush();
    this.#settler.start({ id, plan, outcome }, out, {
      onSettled: told => {
        const of = onlyOf(id);
        this.#noteSettled(of);
        for (const peer of told) {
          const message = { type: 'transaction.forget', of } as const;
          this.#parts.post.askByName(peer, message, this.#parts.config.requestTimeoutMs, () => {
            // A peer that misses this message asks by itself later.
          });
        }
      },
    });
  }

  /** Drops settled transactions, and remembers that they are settled. */
  #noteSettled(of: SettledOf): void {
    if (!this.#ledger.note(of)) return;
    // This arrives with every transaction, so only those of that manager are checked.
    const isOver = (id: TransactionId): boolean =>
      id.manager === of.manager && id.incarnation === of.incarnation && this.#ledger.isSettled(id);
    for (const { id } of this.#former.all()) if (isOver(id)) this.#former.forget(id);
    for (const part of this.#parts.replicas.locks.all()) {
      if (isOver(part.id)) this.#forget(part);
    }
    if (of.manager === this.#self) this.manager.onSettledNews();
    this.#wake(this.#parts.config.quietMs);
  }

  /** The transaction is settled. If that was known already, only its locks are left to drop. */
  #onOver(id: TransactionId): void {
    this.#noteSettled(onlyOf(id));
    const part = this.#parts.replicas.locks.get(id);
    if (part) this.#forget(part);
  }

  #forget(part: Part): void {
    this.#participant.forget(part, this.#out);
    this.#orphans.forget(part.id);
    this.#leader.forget(part.id);
  }

  #flush(): void {
    const out = this.#out;
    // Written together with the deletions that depend on it, or before them.
    const changes = this.#ledger.takeChanges();
    if (changes.length > 0) out.persist(changes, 'relaxed');
    this.#parts.replicas.locks.flush(out);
    this.#former.flush(out);
  }
}

/** Whether the transaction was committed, if the answer says so. */
function outcomeIn(answer: TransactionRouted): boolean | undefined {
  if (answer.type === 'transaction.settled') return answer.wasCommitted;
  if (answer.type !== 'transaction.resolveOk') return undefined;
  return answer.wasCommitted ?? wasCommitted(answer.outcome);
}

/** Undefined also if the abort is only presumed, or if only some of the writes were committed. */
function wasCommitted(outcome: Outcome | null): boolean | undefined {
  return outcome?.isPresumed || outcome?.isPartial ? undefined : outcome?.isCommitted;
}

function asResult(isCommitted: boolean): OutcomeResult {
  return { type: 'outcome', outcome: isCommitted ? 'committed' : 'aborted' };
}
