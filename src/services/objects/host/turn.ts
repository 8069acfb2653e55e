import { TabringError, type PeerId } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { Deferred } from '../../../kit/waiting.ts';
import { toErrorData } from '../errors.ts';
import { refusal, type Answer, type Reason } from '../messages.ts';
import { locationOf, type Head, type Reply } from '../rows.ts';
import { Execution, type Invocation } from '../store/execution.ts';
import type { Workspace } from '../store/workspace.ts';
import type { Ref } from '../types.ts';
import { markTurn, type CallerRows } from './caller-rows.ts';

/** A turn takes no further call above these. One more call still fits into a transaction, as a rule. */
const KEYS_MAX = 170;
const BYTES_MAX = 512 * 1024;
const METHOD_MS_MAX = 250;

/**
 * A request that waits at a host. A turn may run several times, so `step` derives its progress
 * from stored rows, and changes the job only through `afterCommit`.
 */
export abstract class Job {
  readonly #answer = new Deferred<Answer>();
  readonly answer: Promise<Answer> = this.#answer.reached;
  /** Some of its calls are in a commit that succeeded, or whose outcome is unknown. */
  mayHaveRun = false;
  isDone = false;
  /** The error of a call that could not commit. The next turn stores it instead of running the call. */
  verdict: { readonly key: string; readonly reply: Reply } | null = null;
  /** The calls that it counts for the limit of waiting calls. */
  readonly callCount: number;
  readonly from: PeerId;
  readonly deadlineMs: number;

  constructor(from: PeerId, deadlineMs: number, callCount: number) {
    this.from = from;
    this.deadlineMs = deadlineMs;
    this.callCount = callCount;
  }

  finish(answer: Answer): void {
    this.isDone = true;
    this.#answer.reach(answer);
  }

  refuse(reason: Reason): void {
    this.finish(refusal(reason, this.mayHaveRun));
  }

  /** Starts the reads that `step` will need, so that those of all jobs share a round trip. */
  abstract prefetch(visit: Visit): Promise<unknown>;

  /** Runs as much as the turn has room for. */
  abstract step(visit: Visit): Promise<void>;
}

/** Ends a transaction that has writes of a call that failed. */
export class Abandoned extends Error {
  /** Applies the outcome. The core rethrows this error only after it has validated the reads. */
  readonly settle: () => void;

  constructor(settle: () => void) {
    super('the turn is abandoned');
    this.settle = settle;
  }
}

/** One run of the transaction that commits the turns of one or more objects. */
export class TurnAttempt {
  readonly workspace: Workspace;
  /** The calls that it has run. */
  readonly items: { readonly job: Job; readonly key: string }[] = [];
  readonly effects: (() => void)[] = [];
  /** It runs one call and reads nothing for others, so a failure is that call's. */
  readonly isSingle: boolean;
  /** It takes no further call. */
  isClosed = false;
  #keys = 0;
  #bytes = 0;
  #startMs: number | null = null;

  constructor(workspace: Workspace, isSingle: boolean) {
    this.workspace = workspace;
    this.isSingle = isSingle;
  }

  get hasRoom(): boolean {
    const nowMs = this.workspace.tab.environment.now();
    this.#startMs ??= nowMs;
    if (this.items.length === 0) return true;
    if (this.isClosed || this.isSingle) return false;
    const { keys, bytes } = this.workspace.cost;
    const isSmall = keys + this.#keys < KEYS_MAX && bytes + this.#bytes < BYTES_MAX;
    return isSmall && nowMs - this.#startMs < METHOD_MS_MAX;
  }

  /** Counts rows that a job reads or writes by itself. */
  count(keys: number, bytes: number): void {
    this.#keys += keys;
    this.#bytes += bytes;
  }

  /** Counts a key to read ahead, if that leaves room for calls. */
  mayPrefetch(): boolean {
    if (this.isSingle || this.#keys >= KEYS_MAX / 3) return false;
    this.#keys += 1;
    return true;
  }
}

/** The part of a turn that belongs to one object. */
export class Visit {
  readonly turn: TurnAttempt;
  readonly workspace: Workspace;
  readonly ref: Ref;
  readonly callers: CallerRows;
  /** A call has used `tx`, or wants to. */
  needsTransaction = false;
  /** The calls that this turn runs, by caller. */
  readonly calls: PeerId[] = [];

  constructor(turn: TurnAttempt, ref: Ref, callers: CallerRows) {
    this.turn = turn;
    this.workspace = turn.workspace;
    this.ref = ref;
    this.callers = callers;
  }

  /** The head with the changes so far. */
  get head(): Head {
    return this.workspace.head(this.ref) as Head;
  }

  /** Answers after the commit. Errors wait too: one from stale state would be a wrong answer. */
  answer(job: Job, answer: Answer): void {
    const finish = (): void =>
      job.finish({ ...answer, location: locationOf(this.workspace.head(this.ref)) });
    this.turn.effects.push(finish);
  }

  refuse(job: Job, reason: Reason): void {
    this.answer(job, refusal(reason, job.mayHaveRun));
  }

  /** Counts an item that runs no method. False if the turn has no room for it. */
  admit(job: Job, key: string): boolean {
    if (!this.turn.hasRoom) return false;
    this.turn.items.push({ job, key });
    markTurn(this.workspace, this.ref);
    return true;
  }

  /** Runs one call. Resolves to `later` if it must wait for another turn. */
  async run(job: Job, key: string, invocation: Invocation): Promise<Reply | 'later' | 'frozen'> {
    const { turn } = this;
    const isFirst = turn.items.length === 0;
    if (!turn.hasRoom) return 'later';
    turn.items.push({ job, key });
    const reply =
      job.verdict?.key === key
        ? job.verdict.reply
        : await this.#execute(job, key, invocation, isFirst);
    if (typeof reply === 'string') {
      turn.items.pop();
      return reply;
    }
    markTurn(this.workspace, this.ref);
    this.workspace.change(this.ref, { head: { stalls: 0 } });
    turn.count(0, sizeOf(reply));
    return reply;
  }

  /** Only the first call of a turn may use `tx`: if it throws, no other call is lost with it. */
  async #execute(
    job: Job,
    key: string,
    invocation: Invocation,
    isFirst: boolean,
  ): Promise<Reply | 'later' | 'frozen'> {
    const execution = new Execution(this.workspace, isFirst);
    const outcome = await execution.run(invocation);
    this.turn.isClosed ||= execution.hasUsedTransaction;
    this.needsTransaction ||= execution.hasUsedTransaction || outcome.type === 'needsTransaction';
    if (outcome.type === 'returned') return outcome.reply;
    if (outcome.type === 'needsTransaction') return 'later';
    if (outcome.type === 'frozen') {
      if (outcome.hasWritten) throw new Abandoned(() => job.refuse('frozen'));
      return 'frozen';
    }
    // The keys of other calls may be what has taken the transaction past its limit.
    const isRefusal =
      outcome.error instanceof TabringError && outcome.error.code === 'invalid-argument';
    if (isRefusal && !this.turn.isSingle) throw outcome.error;
    const reply = { error: toErrorData(outcome.error) };
    if (outcome.hasWritten) throw new Abandoned(() => (job.verdict = { key, reply }));
    return reply;
  }
}
