import * as v from 'valibot';
import { hasLeft, isRetryable } from '../../../kit/errors.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { asService } from '../../../kit/transactions.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { ObservedRowChange, Priority, Transaction } from '../../../index.ts';
import { SHAPE_KEY } from '../definition.ts';
import { SEGMENT_BYTES_MAX } from '../limits.ts';
import { damaged, JOB_PREFIX } from '../rows.ts';
import type { Sender } from '../sending/sender.ts';
import { TransactionSends } from '../sending/transaction-sends.ts';
import { Wakeup } from '../support/wakeup.ts';
import { advance, dueMsOf, isAhead, jobSchema, type Job } from './job.ts';

/** Other tabs leave an occurrence to the first lane's consumer for one to two times this long. */
const STANDBY_MS = 5_000;
/** Timers stand still while a device sleeps, so a long wait is checked at this interval. */
const TIMER_MS_MAX = 30_000;
/** The pause after a try, which ends when the job's row changes. */
const REST_MS = 2_000;
const FAILED_REST_MS = 600_000;
/** Two tabs that disagree about the time must not move a job back and forth without a pause. */
const REWIND_REST_MS = 60_000;
const COMMIT_COUNT_MAX = 200;

export interface TimekeeperPorts {
  readonly sender: Sender;
  readonly signal: AbortSignal;
  readonly priority: Priority;
  /** Whether this tab consumes the queue's first lane. */
  isFirst(): boolean;
  readonly onError: (error: unknown) => void;
}

/** `restUntilMs` is on this tab's monotonic clock. */
type Entry = { readonly job: Job; restUntilMs: number };

/**
 * Sends the messages of a queue's repeating jobs. Every consumer has one. An occurrence is sent by the transaction
 * that moves its job past it, so it is sent once however many tabs try.
 */
export class Timekeeper {
  readonly #ports: TimekeeperPorts;
  /** By sort key. */
  readonly #entries = new Map<string, Entry>();
  /** When this tab last tried to move each job back, on its monotonic clock. */
  readonly #rewoundMs = new Map<string, number>();
  readonly #wakeup = new Wakeup();
  readonly #standbyMs: number;

  constructor(ports: TimekeeperPorts) {
    this.#ports = ports;
    this.#standbyMs = STANDBY_MS * (1 + ports.sender.definition.ring.environment.random());
  }

  /** Resolves after the signal has fired. */
  async run(): Promise<void> {
    const { sender, signal } = this.#ports;
    const { ring, control } = sender.definition;
    if (signal.aborted) return;
    ring.partition(control).observe({ prefix: JOB_PREFIX }, rows => this.#onRows(rows), { signal });
    onAbort(signal, () => this.#wakeup.notify());
    onAbort(
      signal,
      sharedTime(ring).on('step', () => this.#wakeup.notify()),
    );
    while (!signal.aborted) {
      const waits = [...this.#entries].map(([sortKey, entry]) => {
        return { sortKey, entry, waitMs: this.#waitMs(sortKey, entry) };
      });
      const [first] = waits.sort((a, b) => a.waitMs - b.waitMs);
      if (!first) await this.#wakeup.wait();
      else if (first.waitMs <= 0) await this.#send(first.sortKey, first.entry);
      else await this.#wakeup.waitAtMost(ring.environment, Math.min(first.waitMs, TIMER_MS_MAX));
    }
  }

  #onRows(changes: readonly ObservedRowChange[]): void {
    for (const { sortKey, value } of changes) {
      this.#entries.delete(sortKey);
      if (value === undefined) this.#rewoundMs.delete(sortKey);
      if (v.is(jobSchema, value)) this.#entries.set(sortKey, { job: value, restUntilMs: 0 });
      else if (value !== undefined) this.#ports.onError(damaged(sortKey));
    }
    this.#wakeup.notify();
  }

  #waitMs(sortKey: string, { job, restUntilMs }: Entry): number {
    const { ring } = this.#ports.sender.definition;
    const restMs = restUntilMs - ring.environment.now();
    if (restMs > 0) return Math.max(1, restMs);
    const nowMs = sharedTime(ring).now();
    const leftMs = dueMsOf(job, nowMs) - nowMs;
    if (leftMs > 0) return Math.max(1, leftMs);
    if (isAhead(job, nowMs)) {
      const endMs = (this.#rewoundMs.get(sortKey) ?? -Infinity) + REWIND_REST_MS;
      return Math.ceil(endMs - ring.environment.now());
    }
    return this.#ports.isFirst() ? leftMs : Math.min(Math.ceil(leftMs + this.#standbyMs), REST_MS);
  }

  async #send(sortKey: string, entry: Entry): Promise<void> {
    const { sender, signal, priority, onError } = this.#ports;
    const { ring } = sender.definition;
    let restMs = REST_MS;
    if (isAhead(entry.job, sharedTime(ring).now())) {
      this.#rewoundMs.set(sortKey, ring.environment.now());
    }
    try {
      await asService(ring).transaction(tx => this.#advance(tx, sortKey), { signal, priority });
    } catch (error) {
      if (hasLeft(error)) throw error;
      // After an unknown outcome the next try reads the job's row, which tells.
      if (!isRetryable(error) && !signal.aborted) {
        onError(error);
        restMs = FAILED_REST_MS;
      }
    }
    entry.restUntilMs = ring.environment.now() + restMs;
  }

  async #advance(tx: Transaction, sortKey: string): Promise<void> {
    const { sender } = this.#ports;
    const { ring, control } = sender.definition;
    // The other side may send the same occurrences.
    if (ring.lineage.isContinuation) return;
    const rows = tx.partition(control);
    // Without its shape the queue is being deleted.
    const [found, shape] = await Promise.all([rows.get(sortKey), rows.get(SHAPE_KEY)]);
    await sharedTime(ring).ready();
    const nowMs = Math.floor(sharedTime(ring).now());
    if (shape === undefined || !v.is(jobSchema, found) || dueMsOf(found, nowMs) > nowMs) return;
    const { body, key } = found;
    const content = { body, subject: sortKey.slice(JOB_PREFIX.length), ...(key !== '' && { key }) };
    const bytes = sizeOf({ ...content, atMs: nowMs });
    // One segment fits into any lane that is not full.
    const countMax = Math.min(Math.floor(SEGMENT_BYTES_MAX / bytes), COMMIT_COUNT_MAX);
    const { job, timesMs } = advance(found, { nowMs, countMax });
    rows.put(sortKey, job);
    const sends = TransactionSends.of(ring, tx);
    await sends.buffer(async () => {
      for (const atMs of timesMs) {
        sends.add(sender, { message: { ...content, atMs }, bytes, isDroppable: false });
      }
    });
  }
}
