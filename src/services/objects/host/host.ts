import { hasLeft, isTransient } from '../../../kit/errors.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { PeerId } from '../../../index.ts';
import { Recent } from '../../../kit/recent.ts';
import { toErrorData } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { refusal, type Answer, type ClaimRequest, type Request } from '../messages.ts';
import { byName, keyOf, refOf } from '../refs.ts';
import { locationOf, type Head } from '../rows.ts';
import type { HostedObject } from '../space-types.ts';
import { findHead, rowsOf } from '../store/directory.ts';
import { checkWritable, isHost, reportUnexpected, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import type { Activations } from './activations.ts';
import { BatchJob } from './batch-job.ts';
import { claim, release } from './claim.ts';
import { TurnCommit } from './commit-turn.ts';
import { Hosted } from './hosted.ts';
import { needsSweep, SweepJob } from './sweep-job.ts';
import type { Job } from './turn.ts';
import { isTimerDue, listSegments, WakeJob } from './wake-job.ts';

const HOSTED_COUNT_MAX = 10_000;
/** Objects gather while one shared transaction is under way, for twice as long as the last one took. */
const GATHER_MS_MIN = 250;
const GATHER_MS_MAX = 1_000;
/** A pause for a rival lasts for so many turns: it needs an answer, two reads and a commit. */
const PAUSE_TURNS = 4;
const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 1_000;
/** Two hosts may wait for each other's pause. */
const PAUSE_WAIT_MS_MAX = 200;
const SWEEP_RETRY_MS = 10_000;

/** Queues the requests for the objects of this tab, and decides which share a transaction. */
export class Host {
  objectsPerCommit = 32;
  readonly #tab: Tab;
  readonly #activations: Activations;
  readonly #all = new Recent<string, Hosted>(
    HOSTED_COUNT_MAX,
    one => one.isIdle && !one.head?.isStanding,
  );
  readonly #ready = new Set<Hosted>();
  #gatherMs = GATHER_MS_MIN;
  #isSharing = false;
  #isScheduled = false;

  constructor(tab: Tab, activations: Activations) {
    this.#tab = tab;
    this.#activations = activations;
  }

  /** Never rejects. */
  async handle(
    request: Exclude<Request, { kind: 'keeper' }>,
    from: PeerId,
    deadlineMs: number,
  ): Promise<Answer> {
    try {
      const ref: Ref = refOf(byName(request));
      if (this.#tab.signal.aborted) return refusal('vacant');
      if (request.kind === 'pause') return await this.#pauseForRival(ref);
      checkWritable(this.#tab);
      if (request.kind === 'claim') return await this.#claim(ref, request);
      if (request.kind === 'batch') {
        return this.#submit(ref, new BatchJob(request, from, deadlineMs));
      }
      const atRest = request.upTo.length === 0 && (await this.#ping(ref));
      if (atRest) return atRest;
      const segments = await listSegments(this.#tab, ref, request.upTo);
      return this.#submit(ref, new WakeJob(segments, from, deadlineMs));
    } catch (error) {
      if (isTransient(error) || hasLeft(error) || this.#tab.signal.aborted) {
        return refusal('failing');
      }
      return { kind: 'failed', error: toErrorData(error), mayHaveRun: false };
    }
  }

  list(): HostedObject[] {
    return [...this.#all.values()].flatMap(({ ref, head: last, waitingCalls: waiting, calls }) => {
      const head = last && (this.#tab.copies.head(ref)?.head ?? last);
      if (!head || !isHost(this.#tab, head) || head.status === 'deleted') return [];
      const { epoch, isPinned } = head;
      return { ref: { ...ref }, epoch, isPinned, waiting, calls: Object.fromEntries(calls) };
    });
  }

  /** Gives up the objects that this tab can no longer run, and restarts those of a replaced class. */
  async review(): Promise<void> {
    const tab = this.#tab;
    const releases = [...this.#all.values()].map(async hosted => {
      const { ref, head } = hosted;
      if (!head) return;
      this.#activations.update(ref, head);
      if (!tab.signal.aborted && tab.classes.runnable(ref.type, head.oldestVersion)) return;
      hosted.head = null;
      // Only a standing object needs a host before its next call.
      if (head.isStanding) await release(tab, ref).catch(error => reportUnexpected(tab, error));
    });
    await Promise.all(releases);
  }

  /** In another lineage this tab hosts nothing. */
  forget(): void {
    this.#activations.stopAll();
    for (const hosted of this.#all.values()) hosted.head = null;
  }

  async close(): Promise<void> {
    this.#activations.stopAll();
    for (const hosted of [...this.#all.values()]) this.#queue(hosted);
    await this.review();
  }

  #hostedOf(ref: Ref): Hosted {
    return this.#all.useOrAdd(keyOf(ref), () => new Hosted(ref));
  }

  async #claim(ref: Ref, request: ClaimRequest): Promise<Answer> {
    const info = this.#tab.classes.offered(ref.type);
    if (!info) return refusal('vacant');
    const head = await claim(this.#tab, request, info);
    if (isHost(this.#tab, head)) this.#hostedOf(ref).head = head;
    this.#activations.update(ref, head);
    return { kind: 'done', location: locationOf(head) };
  }

  /** Answers a wake without a turn if nothing is due, so that a tab at rest commits nothing. */
  async #ping(ref: Ref): Promise<Answer | null> {
    const tab = this.#tab;
    const last = this.#all.use(keyOf(ref))?.head;
    if (!last || isTimerDue(last, tab.time.now())) return null;
    const head = await findHead(tab, ref, rowsOf(tab, ref, { priority: 'background' }));
    if (head?.stamp !== last.stamp) return null;
    if (tab.classes.runnable(ref.type)?.version !== head.hostVersion) return null;
    this.#activations.update(ref, head);
    return { kind: 'done', location: locationOf(head) };
  }

  #submit(ref: Ref, job: Job): Promise<Answer> | Answer {
    const hosted = this.#hostedOf(ref);
    if (hosted.waitingCalls + job.callCount > LIMITS.waitingCalls) return refusal('busy');
    hosted.jobs.push(job);
    this.#queue(hosted);
    return job.answer;
  }

  async #pauseForRival(ref: Ref): Promise<Answer> {
    const { environment, signal } = this.#tab;
    const hosted = this.#all.use(keyOf(ref));
    if (!hosted?.head) return refusal('moved');
    await new Promise<void>(resolve => {
      const cancel = environment.after(PAUSE_WAIT_MS_MAX, resolve);
      hosted.pauses.push(() => {
        cancel();
        resolve();
        const wantedMs = Math.max(PAUSE_MS_MIN, PAUSE_TURNS * hosted.lastTurnMs);
        this.#tab.copies.doubt(ref);
        return sleep(environment, Math.min(wantedMs, PAUSE_MS_MAX), signal);
      });
      this.#queue(hosted);
    });
    return { kind: 'done' };
  }

  /** Decides what an object does next, unless it is in a turn or a pause. */
  #queue(hosted: Hosted): void {
    if (hosted.isBusy) return;
    const nowMs = this.#tab.environment.now();
    for (const job of hosted.jobs) {
      if (this.#tab.signal.aborted) job.refuse('vacant');
      else if (job.deadlineMs <= nowMs) job.refuse('failing');
    }
    hosted.jobs = hosted.jobs.filter(job => !job.isDone);
    if (hosted.jobs.length === 0) {
      this.#ready.delete(hosted);
      if (hosted.pauses.length > 0) void this.#rest(hosted);
      else if (!hosted.head) this.#all.delete(keyOf(hosted.ref));
      return;
    }
    this.#ready.add(hosted);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    inMicrotask(() => {
      this.#isScheduled = false;
      const group: Hosted[] = [];
      for (const hosted of this.#ready) {
        if (hosted.isAlone || hosted.singleTurns > 0 || this.objectsPerCommit === 1) {
          void this.#commit([hosted]);
        } else if (!this.#isSharing && group.length < this.objectsPerCommit) group.push(hosted);
      }
      if (group.length > 0) void this.#commitShared(group);
    });
  }

  async #commitShared(group: readonly Hosted[]): Promise<void> {
    const { environment, signal } = this.#tab;
    const startMs = environment.now();
    this.#isSharing = true;
    let cancel = (): void => undefined;
    const late = new Promise<void>(
      resolve => (cancel = environment.after(this.#gatherMs, resolve)),
    );
    const committed = this.#commit(group).then(() => {
      // A slow method or a failure says nothing about the next commit.
      if (group.some(({ isAlone }) => isAlone)) return;
      const wantedMs = Math.ceil(2 * (environment.now() - startMs));
      this.#gatherMs = Math.min(Math.max(GATHER_MS_MIN, wantedMs), GATHER_MS_MAX);
    });
    await Promise.race([committed, late]);
    cancel();
    // The callers that were just answered may join. Else two halves of the objects take turns for ever.
    if (new Set([...group, ...this.#ready]).size > 1) await sleep(environment, 0, signal);
    this.#isSharing = false;
    this.#schedule();
  }

  async #commit(group: readonly Hosted[]): Promise<void> {
    for (const hosted of group) {
      this.#ready.delete(hosted);
      hosted.isBusy = true;
    }
    await new TurnCommit(this.#tab, group).run();
    for (const hosted of group) {
      this.#activations.update(hosted.ref, hosted.head);
      if (hosted.head) this.#planSweep(hosted, hosted.head);
      void this.#rest(hosted);
    }
  }

  async #rest(hosted: Hosted): Promise<void> {
    hosted.isBusy = true;
    if (hosted.pauses.length > 0) await Promise.all(hosted.pauses.splice(0).map(pause => pause()));
    hosted.isBusy = false;
    this.#queue(hosted);
  }

  #planSweep(hosted: Hosted, head: Head): void {
    const tab = this.#tab;
    if (tab.environment.now() < hosted.sweepAfterMs) return;
    if (!needsSweep(head, tab.time.now())) return;
    hosted.sweepAfterMs = Infinity;
    const allowAfter = (delayMs: number): void =>
      void (hosted.sweepAfterMs = tab.environment.now() + delayMs);
    hosted.pauses.push(async () => {
      try {
        const job = await SweepJob.plan(tab, hosted.ref, head);
        hosted.jobs.push(job);
        void job.answer.then(({ kind }) => allowAfter(kind === 'done' ? 0 : SWEEP_RETRY_MS));
      } catch (error) {
        allowAfter(SWEEP_RETRY_MS);
        reportUnexpected(tab, error);
      }
    });
  }
}
