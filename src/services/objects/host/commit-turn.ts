import { hasLeft, isTransient, mayTakeEffect } from '../../../kit/errors.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import { TabringError } from '../../../index.ts';
import { hasCode, ObjectsError, toErrorData } from '../errors.ts';
import type { Head } from '../rows.ts';
import { RingDelayError } from '../store/execution.ts';
import { transact, type Workspace } from '../store/workspace.ts';
import { checkWritable, isHost, type Tab } from '../tab.ts';
import { CallerRows } from './caller-rows.ts';
import { take, takesWithCall } from './claim.ts';
import type { Hosted } from './hosted.ts';
import { Abandoned, TurnAttempt, Visit, type Job } from './turn.ts';

/** An object whose methods took longer delays no other object's next turn. */
const SLOW_MS = 100;
/** After so many failures the callers are told, so that they can look for another host. */
const FAILURES_MAX = 3;

/**
 * Runs the waiting jobs of some objects in one transaction, and answers after its commit.
 *
 * After an unknown outcome the jobs simply run again. Both commits check the same head, so at
 * most one succeeds, and the callers' rows show what the first one has done.
 */
export class TurnCommit {
  readonly #tab: Tab;
  readonly #group: readonly Hosted[];
  /** The latest run of the transaction. */
  #turn: TurnAttempt | null = null;
  #lastJob: Job | null = null;
  #hasAssumed = false;

  constructor(tab: Tab, group: readonly Hosted[]) {
    this.#tab = tab;
    this.#group = group;
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const startMs = this.#tab.environment.now();
    try {
      const { result: turn } = await transact(this.#tab, workspace => this.#work(workspace), {});
      for (const { job } of turn.items) job.mayHaveRun = true;
      for (const effect of turn.effects) effect();
      for (const hosted of this.#group) hosted.lastTurnMs = this.#tab.environment.now() - startMs;
    } catch (error) {
      this.#onFailure(error);
    }
  }

  async #work(workspace: Workspace): Promise<TurnAttempt> {
    const tab = this.#tab;
    const turn = new TurnAttempt(
      workspace,
      this.#group.some(({ singleTurns }) => singleTurns > 0),
    );
    this.#turn = turn;
    this.#lastJob = null;
    checkWritable(tab);
    for (const { ref } of this.#group) {
      const known = tab.copies.head(ref);
      if (!known?.version || !isHost(tab, known.head)) continue;
      if (known.head.lineage !== tab.ring.lineage.id) continue;
      workspace.assume(ref, known);
      this.#hasAssumed = true;
    }
    const visits = await Promise.all(this.#group.map(hosted => this.#prepare(turn, hosted)));
    await tab.time.ready();
    for (const { hosted, visit, jobs } of visits) await this.#serve(hosted, visit, jobs);
    return turn;
  }

  /** Reads what the object's jobs need. Refuses them if this tab is not its host. */
  async #prepare(
    turn: TurnAttempt,
    hosted: Hosted,
  ): Promise<{ hosted: Hosted; visit: Visit; jobs: readonly Job[] }> {
    const tab = this.#tab;
    const { workspace } = turn;
    const { ref, memory } = hosted;
    const visit = new Visit(turn, ref, new CallerRows(workspace, ref, memory));
    const head = await workspace.open(ref, true);
    const jobs = hosted.jobs.filter(job => !job.isDone);
    const isCalledHere = jobs.some(job => job.from === tab.ring.id && job.callCount > 0);
    const taker = head && !isHost(tab, head) && isCalledHere && takesWithCall(tab, ref, head);
    if (taker) await take(workspace, ref, taker, false);
    if (!head || !isHost(tab, workspace.head(ref)) || !(await this.#upgrade(turn, hosted))) {
      for (const job of jobs) visit.refuse(job, head?.holder === tab.ring.id ? 'vacant' : 'moved');
      turn.effects.push(() => {
        // A claim of this tab may have committed after the head was read.
        if (!head || (hosted.head?.epoch ?? 0) <= head.epoch) hosted.head = null;
      });
      return { hosted, visit, jobs: [] };
    }
    memory.check(head);
    await Promise.all([workspace.state(ref), ...jobs.map(job => job.prefetch(visit))]);
    turn.effects.push(() => this.#onCommitted(hosted, visit));
    return { hosted, visit, jobs };
  }

  /** Follows a class that was replaced in this tab. Returns false if it cannot run the object. */
  async #upgrade(
    { workspace, effects }: TurnAttempt,
    { ref, head: last }: Hosted,
  ): Promise<boolean> {
    const head = workspace.head(ref) as Head;
    const info = this.#tab.classes.runnable(ref.type, head.oldestVersion);
    if (!info || info.version === head.hostVersion) return info !== undefined;
    try {
      if (head.status === 'live') await workspace.enliven(ref, info);
    } catch (error) {
      if (!hasCode(error, 'migration-failed')) throw error;
      if (last) effects.push(() => this.#tab.reportError(error));
      return false;
    }
    workspace.change(ref, { head: { hostVersion: info.version } });
    return true;
  }

  async #serve(hosted: Hosted, visit: Visit, jobs: readonly Job[]): Promise<void> {
    const { environment } = this.#tab;
    const startMs = environment.now();
    let isServed = false;
    for (const job of jobs) {
      if (!visit.turn.hasRoom) break;
      isServed = true;
      this.#lastJob = job;
      await job.step(visit);
    }
    if (isServed) hosted.isAlone = visit.needsTransaction || environment.now() - startMs > SLOW_MS;
  }

  #onCommitted(hosted: Hosted, visit: Visit): void {
    const served = new Set(visit.turn.items.map(({ job }) => job));
    // Jobs that had their share go last, so that one which needs `tx` becomes the first.
    hosted.jobs.sort((a, b) => Number(served.has(a)) - Number(served.has(b)));
    hosted.head = visit.head;
    hosted.failures = 0;
    hosted.singleTurns = Math.max(0, hosted.singleTurns - 1);
    visit.callers.remember(visit.head);
    for (const peer of visit.calls) hosted.calls.set(peer, (hosted.calls.get(peer) ?? 0) + 1);
  }

  #onFailure(error: unknown): void {
    if (error instanceof Abandoned) return error.settle();
    const items = this.#turn?.items ?? [];
    if (mayTakeEffect(error)) for (const { job } of items) job.mayHaveRun = true;
    for (const hosted of this.#group) {
      this.#tab.copies.doubt(hosted.ref);
      hosted.isAlone = true;
    }
    const [hosted, other] = this.#group;
    // A cached head was stale: the next turn reads it.
    const isStale = this.#hasAssumed && error instanceof TabringError && error.code === 'conflict';
    if (!hosted || other || isStale) return;
    hosted.failures += 1;
    if (hasLeft(error)) return hosted.jobs.forEach(job => job.refuse('vacant'));
    // A full partition and a method with too many reads fail like the ring does, but every time.
    const isSuspect =
      error instanceof RingDelayError || (isTransient(error) && error.code === 'busy');
    if (!isTransient(error) || (isSuspect && hosted.failures >= FAILURES_MAX)) {
      return this.#blame(hosted, error);
    }
    if (hosted.failures >= FAILURES_MAX) hosted.jobs.forEach(job => job.refuse('failing'));
    const { environment, signal } = this.#tab;
    hosted.pauses.push(() =>
      sleep(environment, backoffMs(environment, hosted.failures - 1), signal),
    );
  }

  /** The turn cannot commit. Finds the call that is the cause, and makes the error its reply. */
  #blame(hosted: Hosted, cause: unknown): void {
    const items = this.#turn?.items ?? [];
    if (!this.#turn?.isSingle) {
      hosted.singleTurns = items.length + 1;
      return;
    }
    const error = toErrorData(cause instanceof TabringError ? fromCore(cause) : cause);
    const [only] = items;
    if (only && only.job.verdict?.key !== only.key) {
      only.job.verdict = { key: only.key, reply: { error } };
      return;
    }
    for (const job of this.#lastJob ? [this.#lastJob] : hosted.jobs) {
      job.finish({ kind: 'failed', error, mayHaveRun: job.mayHaveRun });
    }
  }
}

function fromCore({ code, message }: TabringError): ObjectsError {
  return new ObjectsError(
    code === 'busy' || code === 'timeout' ? code : 'invalid-argument',
    message,
  );
}
