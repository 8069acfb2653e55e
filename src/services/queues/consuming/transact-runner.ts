import { renewals, WHOLE_ATTEMPT_COUNT } from '../../../kit/transactions.ts';
import { checkAwaited } from '../../../kit/unawaited.ts';
import { codeOf, hasLeft, isTransient, TabringError } from '../../../kit/errors.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { Transaction } from '../../../index.ts';
import { QueueError } from '../errors.ts';
import { FULL_WAIT_MS } from '../limits.ts';
import { toMessage } from '../rows.ts';
import { TransactionSends } from '../sending/transaction-sends.ts';
import type { TransactHandler } from '../types.ts';
import { handlerTimeout, overrunMsOf, reportSlow, SLOW_MS, USUAL_TIMEOUT_MS } from './attempt.ts';
import type { Item } from './item.ts';
import type { Lane } from './lane.ts';
import type { Plan } from './plan.ts';

const BATCH_COUNT_MAX = 1_000;
/**
 * The batch doubles while its handlers take less than this time, or than this many commits. The first read of a key
 * takes as long as a commit and later ones are free, so a batch must be able to outgrow the first reads of its keys.
 */
const BATCH_MS = 100;
const COMMITS_PER_BATCH = 16;
/** Handlers that never wait would keep the tab from voting and from sending heartbeats. It pauses after this time. */
const SLICE_MS = 100;
/** The lane's share of a transaction's 256 keys. */
const BATCH_ROWS_MAX = 64;
/** After a batch has exceeded a limit of transactions, this many do not grow. */
const STEADY_COUNT = 16;
/** Failed commits in a row after which the application is told. */
const REPORT_COUNT = 5;
/** How often a running handler's transaction gets its timeout anew. It divides `SLOW_MS`. */
const RENEW_MS = 10_000;
/** More segments than a transaction can have. */
const SEGMENTS_PER_REVISION = 1_000;

/** A message's attempt fails after this many conflicts, if their runs have also taken `USUAL_TIMEOUT_MS` together. */
const CONFLICT_COUNT = 3;

/** Ends a transaction whose message keeps conflicting. It is no `TabringError`, because a commit may repeat those. */
class Contended extends Error {}

/** One run of a batch's transaction. */
type Run = {
  readonly count: number;
  readonly startMs: number;
  /** The position of the handler that is running or has thrown; null before and after all. */
  index: number | null;
  isInHandler: boolean;
  /** The transaction has failed, so no further handler may start. */
  isOver: boolean;
  tookMs: number;
};

/**
 * Runs a lane's handlers in batches. Each batch is one transaction with its acknowledgement.
 *
 * A failure is counted only for the first message of a batch. After any other one, the messages before
 * it commit without it, and it runs again: it may have failed only because the batch was too large.
 *
 * Each run of a transaction has the whole timeout, so conflicts have a limit of their own. They first shrink the batch.
 * If its only message still conflicts, its attempt fails, and the messages of other keys go on.
 */
export class TransactRunner {
  readonly #lane: Lane;
  readonly #handler: TransactHandler;
  /** The timeout of a batch's transaction. */
  readonly #timeoutMs: number;
  /** Messages that are taken from the backlog, in order. */
  #held: Item[] = [];
  #size = 1;
  /** Limits the next batch only. */
  #cut = Infinity;
  #steadyCount = 0;
  #failureCount = 0;
  /** The runs of one message that have conflicted in its present attempt, in any transaction. */
  #conflicts: { readonly item: Item; readonly count: number; readonly forMs: number } | null = null;

  constructor(lane: Lane, handler: TransactHandler) {
    this.#lane = lane;
    this.#handler = handler;
    this.#timeoutMs = lane.settings.timeoutMs ?? USUAL_TIMEOUT_MS;
  }

  /** Resolves when the lane has ended, or is drained. */
  async run(): Promise<void> {
    const lane = this.#lane;
    while (!lane.tenure.isEnding) {
      const batch = lane.mayStart ? this.#nextBatch() : [];
      const [first] = batch;
      if (lane.backlog.outcomes.size > 0) await lane.flush();
      else if (!first) await lane.idle();
      if (!first || !lane.mayStart) continue;
      if (lane.isRisky(first)) await lane.runAlone(first, () => this.#runBatch([first]));
      else await this.#runBatch(batch);
    }
    await lane.flush();
  }

  #nextBatch(): Item[] {
    const lane = this.#lane;
    const count = Math.min(this.#size, this.#cut);
    const held = this.#held.filter(item => !item.hasEnded && !lane.backlog.endIfOver(item));
    while (held.length < count) {
      const item = lane.backlog.take();
      if (!item) break;
      held.push(item);
    }
    this.#held = held;
    this.#cut = Infinity;
    const risky = held.findIndex(item => lane.isRisky(item));
    return held.slice(0, risky < 0 ? count : Math.min(count, Math.max(1, risky)));
  }

  async #runBatch(batch: readonly Item[]): Promise<void> {
    const lane = this.#lane;
    const { environment } = lane.settings.ring;
    const startMs = environment.now();
    const runs: Run[] = [];
    const work = (tx: Transaction): Promise<Plan> => {
      const before = runs.at(-1);
      if (before && tx.attempt?.conflictCount) {
        renewals.get(tx)?.();
        if (before.count === 1) this.#countConflict(batch[0] as Item, before);
      }

      if (before && runs.length >= WHOLE_ATTEMPT_COUNT) this.#size = Math.ceil(before.count / 2);
      const plan = lane.newPlan(BATCH_ROWS_MAX);
      for (const item of batch.slice(0, this.#size)) {
        if (plan.hasRoom) plan.add(item, { type: 'done' });
      }
      const run: Run = {
        count: plan.items.length,
        startMs: environment.now(),
        index: null,
        isInHandler: false,
        isOver: false,
        tookMs: 0,
      };
      runs.push(run);
      return this.#runHandlers(tx, plan.write(tx), run);
    };
    try {
      const timeoutMs = this.#timeoutMs;
      const plan = await lane.commit(work, { ...lane.tenure.callOptions, timeoutMs });
      for (const item of plan.items) lane.backlog.endCommitted(item);
    } catch (error) {
      for (const run of runs) run.isOver = true;
      if (lane.tenure.signal.aborted || hasLeft(error)) throw error;
      return this.#onError(error, batch, runs.at(-1));
    }
    this.#failureCount = 0;
    const [first] = runs;
    const isSmooth = runs.length <= WHOLE_ATTEMPT_COUNT;
    if (first && isSmooth) this.#resize(first, (environment.now() - startMs) / runs.length);
  }

  /** Throws `Contended` at the limit. */
  #countConflict(item: Item, run: Run): void {
    const earlier = this.#conflicts?.item === item ? this.#conflicts : { count: 0, forMs: 0 };
    const count = earlier.count + 1;
    const forMs = earlier.forMs + this.#lane.settings.ring.environment.now() - run.startMs;
    this.#conflicts = { item, count, forMs };
    if (count < CONFLICT_COUNT || forMs < USUAL_TIMEOUT_MS) return;

    throw new Contended(
      `the handler's transaction conflicted ${count} times in a row, because other writes changed what it had read; shorten the handler, or use work`,
    );
  }

  #runHandlers(tx: Transaction, plan: Plan, run: Run): Promise<Plan> {
    const { ring, definition } = this.#lane.settings;
    // The lane is the sender, so that its numbers continue after a takeover.
    const { birth, revision } = this.#lane.tenure.head;
    let number = revision * SEGMENTS_PER_REVISION;
    const origin = { session: `l${birth}`, nextNumber: () => ++number, queue: definition.name };
    const sends = new TransactionSends(ring, tx, origin);
    const startMs = ring.environment.now();
    const stopRenewing = this.#keepOpen(tx, run);
    const running = sends.buffer(async () => {
      let sliceMs = startMs;
      for (const [index, item] of plan.items.entries()) {
        run.index = index;
        run.isInHandler = true;
        try {
          await this.#handler(toMessage(item.message, item.attempts + 1), tx);
          checkAwaited(tx);
        } finally {
          run.isInHandler = false;
          if (run.isOver) this.#lane.wakeup.notify();
        }
        if (ring.environment.now() - sliceMs >= SLICE_MS) {
          await sleep(ring.environment, 0);
          sliceMs = ring.environment.now();
        }
        if (run.isOver) return plan;
      }
      run.index = null;
      run.tookMs = ring.environment.now() - startMs;
      return plan;
    });
    return running.finally(stopRenewing);
  }

  /** Without `timeoutMs`, the time of a handler does not count against its transaction. Each read still has its timeout. */
  #keepOpen(tx: Transaction, run: Run): () => void {
    const { settings } = this.#lane;
    const { environment } = settings.ring;
    if (settings.timeoutMs !== null) return () => {};

    let handler = { index: run.index, forMs: 0 };
    const renew = (): void => {
      if (run.isOver) return;
      renewals.get(tx)?.();

      const forMs = (run.index === handler.index ? handler.forMs : 0) + RENEW_MS;
      handler = { index: run.index, forMs };
      if (forMs === SLOW_MS) reportSlow(settings, forMs);

      cancel = environment.after(RENEW_MS, renew);
    };
    let cancel = environment.after(RENEW_MS, renew);
    return () => cancel();
  }

  /** On slow links one read takes longer than `BATCH_MS`, so the time of the commit counts too. */
  #resize({ count, tookMs }: Run, totalMs: number): void {
    const allowedMs = Math.max(BATCH_MS, COMMITS_PER_BATCH * (totalMs - tookMs));
    const goalMs = Math.min(allowedMs, this.#timeoutMs / 8);
    if (tookMs > 4 * goalMs) this.#size = Math.ceil(count / 2);
    if (this.#steadyCount > 0) this.#steadyCount -= 1;
    else if (tookMs < goalMs && count >= this.#size) {
      this.#size = Math.min(2 * count, BATCH_COUNT_MAX);
    }
  }

  async #onError(error: unknown, batch: readonly Item[], run: Run | undefined): Promise<void> {
    const { settings, tenure } = this.#lane;
    const { environment } = settings.ring;
    const [first] = batch;
    if (!run && !isTransient(error)) throw error;
    if (!run || !first) return tenure.backOff(this.#failureCount++);
    if (error instanceof Contended) {
      return this.#fail(first, new TabringError('conflict', error.message));
    }

    const { count, index } = run;
    // A handler that waits for a read ends with the transaction. One that hangs does not.
    if (run.isInHandler) await sleep(environment, 0);
    const hangs = run.isInHandler;
    if (hangs) await this.#untilHandlerEnds(run);
    const isTooLarge = count > 1 && codeOf(error) === 'invalid-argument';
    if (isTransient(error) && !hangs) {
      this.#size = Math.ceil(count / 2);
      // A full partition does not empty by itself, unlike the other causes.
      if (error.code === 'busy' && this.#failureCount === REPORT_COUNT) settings.onError(error);
      await tenure.backOff(this.#failureCount++);
    } else if (isTooLarge || (count > 1 && index === null)) {
      this.#size = index === null ? Math.ceil(count / 2) : Math.max(1, index);
      this.#steadyCount = STEADY_COUNT;
    } else if (index) this.#cut = index;
    else if (error instanceof QueueError && error.code === 'busy') {
      await sleep(environment, FULL_WAIT_MS, tenure.signal); // The next queue is full.
    } else this.#fail(first, hangs ? handlerTimeout(this.#timeoutMs) : error);
  }

  /** A handler that has outlasted its transaction must not overlap with the lane's next one. */
  async #untilHandlerEnds(run: Run): Promise<void> {
    const { settings, tenure, wakeup } = this.#lane;
    const { environment } = settings.ring;
    const endMs = environment.now() + overrunMsOf(settings.timeoutMs);
    while (run.isInHandler && !tenure.signal.aborted && environment.now() < endMs) {
      await wakeup.waitAtMost(environment, Math.ceil(endMs - environment.now()));
    }
    tenure.signal.throwIfAborted();
  }

  #fail(item: Item, error: unknown): void {
    const { key } = item.message;
    this.#conflicts = null;
    this.#lane.backlog.fail(item, error);
    if (item.hasEnded) return;
    // The backlog has taken back the later messages of the key.
    const isBehind = (other: Item): boolean => key !== undefined && other.message.key === key;
    this.#held = this.#held.filter(other => other !== item && !isBehind(other));
  }
}
