import { distance, inClosedOpen, inOpenOpen, toId, type Id } from '../kernel/identifier.ts';
import type { PeerId, PeerRef } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery } from '../routing/router.ts';
import { AnswerSum, type MergeAnswers } from './answer-sum.ts';
import { BroadcastLimits } from './broadcast-limits.ts';
import type { BroadcastDelegate, BroadcastDone, Interval, Question } from './broadcast-message.ts';
import { isLibraryName, type Budgets } from './budgets.ts';
import { joinIntervals } from './join-intervals.ts';
import type {
  HandlerOutcome,
  MessagingOut,
  MessagingParts,
  OnResult,
} from './messaging-contract.ts';
import { originOf } from './origin.ts';
import { OwnAnswers, type OnQuestion } from './own-answers.ts';
import { Repeats, type RepeatsConfig } from './repeats.ts';

export type BroadcastConfig = {
  /** Maximum number of jobs at a time, of all broadcasts; further ones are dropped. */
  readonly jobCountMax: number;
  /** The share of the remaining time within which a delegate must report. */
  readonly delegateShare: number;
  /** The share of the remaining time after which a delegate's part is given to another peer. */
  readonly patienceShare: number;
  /** Maximum number of parts of one broadcast that this peer gives to another peer. */
  readonly retryCountMax: number;
  /** Whether this peer has an application to receive broadcasts: if not, it only passes them on. */
  readonly isAttended: boolean;
  /** Combines answers to questions. */
  readonly merge: MergeAnswers;
  /** By default, each question is emitted for the application. */
  readonly onQuestion?: OnQuestion;
};

export const BROADCAST_CONFIG: BroadcastConfig = {
  jobCountMax: 1_024,
  delegateShare: 0.8,
  patienceShare: 0.9,
  retryCountMax: 16,
  isAttended: true,
  merge: () => null,
};

/** With less time left than this no part is given to another peer. */
const RETRY_MS_MIN = 300;

/**
 * The share of its time after which a peer reports without the missing answers: a handler that hangs would use
 * up all the time, and timers may fire late.
 */
const ANSWER_SHARE = 0.85;

/** The fields that all tasks of a job have in common. */
type Content = Pick<BroadcastDelegate, 'origin' | 'number' | 'payload' | 'attempt'>;

/** The part of the circle that a task covers; see the message. */
type Part = Pick<BroadcastDelegate, 'at' | 'lo' | 'hi'>;

type Piece = {
  readonly part: Part;
  /** Null when the task is routed to the peer that stands there now. */
  readonly to: PeerId | null;
};

function pieceOf(
  { peer, position }: PeerRef,
  { lo, hi }: Omit<Part, 'at'>,
  to: PeerId | null = peer,
): Piece {
  return { part: { at: position, lo, hi }, to };
}

type Task = Piece & {
  readonly dueMs: number;
};

/** A task that this peer was given, or its own broadcast. */
type Job = {
  /** The peer that gave the task, and its number there. */
  readonly name: string;
  readonly content: Content;
  readonly hops: number;
  readonly deadlineMs: number;
  readonly isAgain: boolean;
  readonly tasks: Map<number, Task>;
  readonly unreached: Interval[];
  readonly report: (job: Job) => void;
  /** Null unless it is a question. */
  readonly answers: AnswerSum | null;
  /** The latest repetition of a routed task, which gets the report. */
  delivery: Delivery<BroadcastDelegate> | null;
  reached: number;
  isDone: boolean;
};

type NewJob = Pick<Job, 'name' | 'content' | 'hops' | 'deadlineMs' | 'isAgain' | 'report'> & {
  readonly question: Question | undefined;
};

/**
 * Reaches every peer of the ring with one message each, by delegation of intervals: a peer gives each peer that
 * it knows in its interval the part up to the next one. (El-Ansary, Alima, Brand and Haridi 2003; Ghodsi 2006,
 * chapter 5.) That is right on the core ring, where every peer knows the next one. A peer in a branch is the
 * successor of no peer, or only of others in its branch: the peer that it follows passes the broadcast to it. A
 * finger in a branch knows the core ring only from the root of the branch on, so it asks its successor to cover
 * the core ring back to it: the request goes up the branch, and from its root back, one by one. Followers tell
 * with each `ring.fix` whether they are in a branch; for some seconds after a change that may be wrong. A peer
 * that is reached both ways costs one message more.
 *
 * A delegate reports once its own delegates have. If it is suspected, its link is gone or it does not report in
 * time, its part is routed to the peer that stands in its place. In a ring whose pointers are right every peer
 * is reached exactly once. Under churn it is best effort with repair: delivered at most once to any run of a
 * peer; a peer that is a member throughout and that some peer with a part around it can route to is reached;
 * one that joins meanwhile may not be. Parts that no peer took over in time are reported. `reached` counts each
 * peer once as long as no part was given twice; otherwise it may be off by the peers that were reached both
 * ways. `BroadcastLimits` keeps tasks from circling and retries from multiplying.
 *
 * A question is a broadcast whose reports carry answers, merged at each peer on their way. Each peer's answer
 * is in the result at most once, even if parts were given twice: see `OwnAnswers`.
 */
export class Broadcast {
  readonly #ring: RingState;
  readonly #parts: MessagingParts;
  readonly #config: BroadcastConfig;
  readonly #delivered: Repeats;
  readonly #limits: BroadcastLimits;
  readonly #budgets: Budgets;
  /** Null before the first question. */
  #own: OwnAnswers | null = null;
  readonly #jobs = new Map<string, Job>();
  readonly #jobOfTask = new Map<number, Job>();
  /** Drawn at random at the first task: late reports for a former run of this peer match no task. */
  #nextTask = 0;

  constructor(
    parts: MessagingParts,
    budgets: Budgets,
    config: BroadcastConfig,
    repeats: RepeatsConfig,
  ) {
    this.#ring = parts.ring;
    this.#parts = parts;
    this.#budgets = budgets;
    this.#config = config;
    this.#delivered = new Repeats(repeats);
    this.#limits = new BroadcastLimits(config.retryCountMax);
  }

  get jobCount(): number {
    return this.#jobs.size;
  }

  start(
    { payload, number, handler }: Pick<Content, 'payload' | 'number'> & { handler?: string },
    timeoutMs: number,
    onResult: OnResult,
    out: MessagingOut,
  ): void {
    const { self } = this.#ring;
    if (!this.#hasRoom()) {
      return onResult({ type: 'mailFailed', reason: 'busy', text: '' });
    }
    this.#delivered.note(self.peer, self.incarnation, number); // In case it ever comes back to this peer.
    const question = handler === undefined ? undefined : { handler, path: [], instead: [] };
    const job = this.#newJob(out, {
      name: `own ${number}`,
      content: { origin: self, number, payload },
      hops: 0,
      deadlineMs: out.now + timeoutMs,
      isAgain: false,
      question,
      report: ({ reached, unreached, answers }) => {
        const { merged, failures } = answers?.report ?? {};
        const told = merged && failures && { answers: merged, failures };
        onResult({ type: 'spread', reached, unreached, ...told });
      },
    });
    this.#answer(job, true, out);
    const part = { at: self.position, lo: null, hi: self.position };
    this.#split(job, part, { giver: null, isFirst: true }, out);
  }

  /** Takes a handler's answer to a question. */
  reply(token: number, outcome: HandlerOutcome, out: MessagingOut): void {
    this.#own?.reply(token, outcome, out);
  }

  onDelegate(from: PeerId, message: BroadcastDelegate, out: MessagingOut): void {
    this.#accept(from, message, null, out);
  }

  /** A task whose peer was gone, routed to the position of that peer. */
  onDelivery(delivery: Delivery<BroadcastDelegate>, out: MessagingOut): void {
    this.#accept(originOf(delivery, this.#ring), delivery.payload, delivery, out);
  }

  onDone(from: PeerId, done: BroadcastDone, out: MessagingOut): void {
    const job = this.#jobOfTask.get(done.task);
    if (job?.tasks.get(done.task)?.to !== from) return out.count('broadcast.strangeDone');
    this.#onReport(job, done, out);
  }

  /** A peer is suspected, or its link is gone: gives its tasks to other peers. */
  onLost(peer: PeerId, out: MessagingOut): void {
    for (const [number, job] of [...this.#jobOfTask]) {
      if (job.tasks.get(number)?.to === peer) this.#passOn(job, number, out);
    }
  }

  onTimer(out: MessagingOut): void {
    for (const [name, job] of [...this.#jobs]) {
      if (job.deadlineMs <= out.now) this.#conclude(job, out);
      if (job.deadlineMs <= out.now) this.#jobs.delete(name);
      for (const [number, task] of [...job.tasks]) {
        if (task.dueMs <= out.now) this.#passOn(job, number, out);
      }
    }
    this.#setTimer(out);
  }

  #accept(
    giver: PeerId,
    message: BroadcastDelegate,
    delivery: Delivery<BroadcastDelegate> | null,
    out: MessagingOut,
  ): void {
    const name = `${message.task} ${giver}`;
    const known = this.#jobs.get(name);
    if (known) {
      out.count('broadcast.repeatedTask');
      known.delivery = delivery;
      if (known.isDone) known.report(known);
      return;
    }
    if (!this.#hasRoom()) return out.count('broadcast.refused');
    const { origin, number, payload, hops, isAgain, task, question } = message;
    const isFree = origin.peer === this.#ring.self.peer || isLibraryName(question?.handler);
    const isAdmitted =
      isFree || this.#budgets.admitBroadcast(origin, number, payload.length, out.now);
    // The origin waits for its timeout. A relay must not: its table of jobs would fill up.
    if (!isAdmitted && giver === origin.peer) return out.count('broadcast.overBudget');
    const attempt = delivery ? this.#nextNumber(out) : message.attempt;
    const job = this.#newJob(out, {
      name,
      content: { origin, number, payload, ...(attempt !== undefined && { attempt }) },
      hops,
      deadlineMs: out.now + message.withinMs * (question ? ANSWER_SHARE : 1),
      isAgain,
      question,
      report: ({ reached, unreached, delivery, answers }) => {
        const told = answers && { answers: answers.report };
        const done: BroadcastDone = { type: 'broadcast.done', task, reached, unreached, ...told };
        if (!delivery) return out.send(giver, done);
        const { trail, request } = delivery;
        this.#parts.router.answer({ trail, request, payload: done });
      },
    });
    job.delivery = delivery;
    this.#begin(job, message, { giver, isAdmitted }, out);
  }

  /** A broadcast that is not admitted is only passed on. */
  #begin(
    job: Job,
    message: BroadcastDelegate,
    { giver, isAdmitted }: { giver: PeerId; isAdmitted: boolean },
    out: MessagingOut,
  ): void {
    const { self } = this.#ring;
    const { origin, number, payload } = job.content;
    const { at, lo, hi } = message;
    if (this.#ring.standing === 'handedOver' && hi !== null) {
      // A peer that has left no longer knows which peers stand behind its place.
      job.unreached.push(intervalOf({ at, lo, hi }));
      return this.#conclude(job, out);
    }
    const { isAgain } = job;
    const isInside = at === self.position || inClosedOpen(self.position, at, hi ?? at);
    // No peer stands there any more, or the one that does is known already: the sender's view is outdated. The
    // peers before that place, if they belong to the part, still have to be told.
    const isEmpty = hi === null && lo === null && at !== self.position;
    if (!isInside || isEmpty) return this.#conclude(job, out);
    const isOwn = origin.peer === self.peer;
    const standing = isOwn
      ? 'repeat'
      : this.#delivered.note(origin.peer, origin.incarnation, number);
    const isFirst = standing === 'new';
    if (!isFirst) out.count('broadcast.repeat');
    let isCounted = isFirst || isAgain;
    if (!isAdmitted) isCounted = false;
    else if (job.answers) isCounted = this.#answer(job, isFirst, out) || isFirst;
    else if (isFirst) {
      out.emit({ type: 'message.broadcast', from: origin, payload, hops: job.hops });
    }
    if (!isOwn && isCounted && this.#config.isAttended) job.reached += 1;
    this.#split(job, { at: self.position, lo, hi }, { giver, isFirst: isFirst || isAgain }, out);
  }

  /** Asks the application for an answer, unless that is already being returned another way. */
  #answer(job: Job, isNew: boolean, out: MessagingOut): boolean {
    const { answers, content, deadlineMs: untilMs } = job;
    const { origin, number, payload } = content;
    if (!answers || !this.#config.isAttended) return false;
    const name = `${number} ${origin.incarnation} ${origin.peer}`;
    let isBegun = false; // Until then parts of the job may still be given to others.
    answers.isAwaited = true;
    const onOutcome = (outcome: HandlerOutcome): void => {
      if (job.isDone) return;
      answers.addOwn(this.#ring.self.peer, outcome);
      if (isBegun) this.#concludeIfDone(job, out);
    };
    const asked = { name, from: origin.peer, payload, untilMs, isNew };
    this.#own ??= new OwnAnswers(this.#config.jobCountMax, this.#config.onQuestion);
    const isWanted = this.#own.want(asked, answers.question, onOutcome, out);
    if (!isWanted) answers.isAwaited = false;
    isBegun = true;
    return isWanted;
  }

  /** Gives each known peer in the part the piece up to the next one, and the peers of branches their own. */
  #split(
    job: Job,
    { lo, hi }: Part,
    { giver, isFirst }: { giver: PeerId | null; isFirst: boolean },
    out: MessagingOut,
  ): void {
    const { self, succ, branchHeight } = this.#ring;
    const isCore = branchHeight === 0;
    // From a branch the message enters the core ring further on: the peers in between are reached from there.
    const skipped = hi === null ? lo : (lo ?? self.position);
    const pieces: Piece[] = [];
    if (hi !== null) pieces.push(...this.#pieces(hi, isCore ? null : skipped));
    const isWithPiece = pieces.some(({ part }) => part.lo !== null);
    // A part that the successor gave to this peer is not given back to it.
    const isGiven = isWithPiece || (hi === null && giver === succ.peer);
    if (!isCore && skipped !== null && !isGiven && this.#isUsable(succ.peer)) {
      pieces.push(pieceOf(succ, { lo: skipped, hi: null }));
    }
    if (isCore && lo !== null) pieces.push(...this.#back(lo));
    else if (this.#ring.isSelf(succ)) pieces.push(...this.#back(self.position));
    if (isFirst) pieces.push(...this.#branches(giver));
    const { content, isAgain } = job;
    for (const piece of pieces) {
      if (this.#limits.admitTask({ ...content, ...piece.part, isAgain })) {
        this.#give(job, { ...piece, isAgain }, out);
      } else out.count('broadcast.givenBefore');
    }
    this.#concludeIfDone(job, out);
  }

  /** `skipped`: the successor also covers the core ring from there up to itself. */
  #pieces(hi: Id, skipped: Id | null): Piece[] {
    const { self, succ, successors } = this.#ring;
    const known = new Map<PeerId, PeerRef>();
    for (const ref of [...successors, ...this.#parts.shortcuts()]) {
      const isInside = inOpenOpen(ref.position, self.position, hi);
      // Other peers may reach a successor that this one cannot; no other peer is before it.
      const isTaken = this.#isUsable(ref.peer) || ref.peer === succ.peer;
      if (isInside && isTaken) known.set(ref.peer, ref);
    }
    const refs = [...known.values()].sort((a, b) => this.#distance(a) - this.#distance(b));
    return refs.map((ref, i) => {
      const lo = ref.peer === succ.peer ? skipped : null;
      const part = { lo, hi: refs[i + 1]?.position ?? hi };
      return pieceOf(ref, part, this.#isUsable(ref.peer) ? ref.peer : null);
    });
  }

  /** The core ring before this peer, back to a bound: one step; the next peer goes on from there. */
  #back(lo: Id): Piece[] {
    const { self, succ, pred, predList } = this.#ring;
    // A peer that was alone and has no successor yet knows only the peers that have joined before it.
    const isOnlyBehind = this.#ring.isSelf(succ);
    const known = new Map(isOnlyBehind ? [...predList, [pred.peer, pred] as const] : predList);
    const refs = [...known.values()]
      .filter(ref => isOnlyBehind || this.#ring.isOnCore(ref.peer))
      .filter(ref => !this.#ring.isSelf(ref) && this.#isUsable(ref.peer))
      .filter(ref => inOpenOpen(ref.position, lo, self.position))
      .sort((a, b) => this.#distance(a) - this.#distance(b));
    return refs.map((ref, i) => pieceOf(ref, { lo: refs[i - 1]?.position ?? lo, hi: null }));
  }

  /** The followers of this peer that are not on the core ring; each covers its own followers. */
  #branches(giver: PeerId | null): Piece[] {
    return [...this.#ring.predList.values()]
      .filter(ref => !this.#ring.isOnCore(ref.peer) && this.#isUsable(ref.peer))
      .filter(ref => ref.peer !== giver)
      .map(ref => pieceOf(ref, { lo: null, hi: null }));
  }

  #give(
    job: Job,
    { part, to, isAgain }: { part: Part; to: PeerId | null; isAgain: boolean },
    out: MessagingOut,
  ): void {
    const leftMs = job.deadlineMs - out.now;
    const number = this.#nextNumber(out);
    const { delegateShare, patienceShare } = this.#config;
    const dueMs = out.now + leftMs * patienceShare;
    job.tasks.set(number, { part, to, dueMs });
    this.#jobOfTask.set(number, job);
    const question = job.answers?.questionOf(number);
    const message: BroadcastDelegate = {
      type: 'broadcast.delegate',
      ...job.content,
      ...part,
      task: number,
      withinMs: leftMs * delegateShare,
      hops: job.hops + 1,
      isAgain,
      ...(question && { question }),
    };
    if (to !== null) return out.send(to, message);
    this.#parts.router.request(part.at, message, { timeoutMs: leftMs * patienceShare }, answer => {
      if (!job.tasks.has(number)) return;
      if (answer?.type !== 'broadcast.done' || answer.task !== number) {
        return this.#passOn(job, number, out);
      }
      this.#onReport(job, answer, out);
    });
  }

  #onReport(
    job: Job,
    { task, reached, unreached, answers }: BroadcastDone,
    out: MessagingOut,
  ): void {
    this.#close(job, task);
    job.reached += reached;
    if (answers) job.answers?.add(answers);
    for (const { from, to } of unreached) this.#retry(job, { at: from, lo: null, hi: to }, out);
    this.#concludeIfDone(job, out);
  }

  /** The peer that had this task does not report: gives the task to another peer. */
  #passOn(job: Job, number: number, out: MessagingOut): void {
    const task = job.tasks.get(number);
    if (!task) return;
    this.#close(job, number);
    job.answers?.lose(number);
    out.count('broadcast.passedOn');
    this.#retry(job, task.part, out);
    this.#concludeIfDone(job, out);
  }

  #retry(job: Job, part: Part, out: MessagingOut): void {
    const leftMs = job.deadlineMs - out.now;
    if (leftMs < RETRY_MS_MIN || !this.#limits.admitRetry(job.content)) {
      job.unreached.push(intervalOf(part));
      return;
    }
    this.#give(job, { part, to: null, isAgain: true }, out);
  }

  #concludeIfDone(job: Job, out: MessagingOut): void {
    if (job.tasks.size === 0 && !job.answers?.isAwaited) this.#conclude(job, out);
    else this.#setTimer(out);
  }

  #conclude(job: Job, out: MessagingOut): void {
    if (job.isDone) return;
    job.isDone = true;
    if (job.answers?.isAwaited) job.answers.addOwn(this.#ring.self.peer, null);
    for (const [number, { part }] of [...job.tasks]) {
      this.#close(job, number);
      job.answers?.lose(number);
      job.unreached.push(intervalOf(part));
    }
    const merged = joinIntervals(job.unreached, this.#ring.self.position);
    job.unreached.splice(0, job.unreached.length, ...merged);
    job.report(job);
    // The result of a task that came over a link is sent once; that of a routed one may be requested again.
    if (!job.delivery) this.#jobs.delete(job.name);
    this.#setTimer(out);
  }

  /** Finished jobs are kept only for repeated requests: they make room for new ones. */
  #hasRoom(): boolean {
    if (this.#jobs.size < this.#config.jobCountMax) return true;
    for (const [name, { isDone }] of this.#jobs) if (isDone) return this.#jobs.delete(name);
    return false;
  }

  /** The next number for a task, or for this peer's run of one. */
  #nextNumber(out: MessagingOut): number {
    if (this.#nextTask === 0) this.#nextTask = 1 + Math.floor(out.random() * 2 ** 48);
    return this.#nextTask++;
  }

  #close(job: Job, number: number): void {
    job.tasks.delete(number);
    this.#jobOfTask.delete(number);
  }

  #newJob(out: MessagingOut, { question, ...fields }: NewJob): Job {
    const path = question && [...question.path, this.#nextNumber(out)];
    const answers = path && new AnswerSum({ ...question, path }, this.#config.merge);
    const job: Job = {
      ...fields,
      answers: answers ?? null,
      tasks: new Map(),
      unreached: [],
      delivery: null,
      reached: 0,
      isDone: false,
    };
    this.#jobs.set(job.name, job);
    return job;
  }

  #isUsable(peer: PeerId): boolean {
    return this.#parts.links.isOpen(peer) && !this.#parts.detector.isSuspected(peer);
  }

  #distance({ position }: PeerRef): number {
    return distance(this.#ring.self.position, position);
  }

  #setTimer(out: MessagingOut): void {
    let dueMs = Infinity;
    for (const { deadlineMs, tasks } of this.#jobs.values()) {
      dueMs = Math.min(dueMs, deadlineMs);
      for (const task of tasks.values()) dueMs = Math.min(dueMs, task.dueMs);
    }
    if (dueMs === Infinity) out.clearTimer('broadcast.jobs');
    else out.setTimer('broadcast.jobs', Math.max(0, dueMs - out.now));
  }
}

/** The interval that a part covers; a peer in a branch stands for itself. */
function intervalOf({ at, hi }: Part): Interval {
  return { from: at, to: hi ?? toId(at + 1) };
}
