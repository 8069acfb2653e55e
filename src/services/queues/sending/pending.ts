import { leaveSignal } from '../../../kit/closing.ts';
import { codeOf } from '../../../kit/errors.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { Tabring } from '../../../index.ts';
import { checkCall, type Outgoing } from '../arguments.ts';
import { QueueError } from '../errors.ts';
import { PENDING_COUNT_MAX } from '../limits.ts';
import type { SendOptions } from '../types.ts';

const TIMEOUT_MS = 10_000;
/** Deadlines share one timer, which fires at most this often. */
const SWEEP_MS_MIN = 25;

/** A message whose caller waits for the result. */
export interface Pending<Result> extends Outgoing {
  readonly deadlineMs: number;
  /** True while a commit that contains the message may take effect. */
  isUnderWay: boolean;
  isSettled: boolean;
  /** The latest reason why the message could not be stored. */
  obstacle: unknown;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/** The error for a message that may or may not be stored. */
export function outcomeUnknown(cause: unknown): QueueError {
  const text = 'the message was not confirmed, and may or may not be stored';
  return new QueueError('outcome-unknown', text, { cause });
}

export function laneFull(queue: string): QueueError {
  const text = `a lane of the queue ${JSON.stringify(queue)} is full; the message was not stored`;
  return new QueueError('busy', text);
}

/** Lets callers that were just answered send again, so that their messages share the next commit. */
export async function gather(): Promise<void> {
  for (let i = 0; i < 8; i++) await Promise.resolve();
}

const byRing = new WeakMap<Tabring, PendingSends>();

/** All messages of a tab that wait to be stored. It limits their number, and ends them in time. */
export class PendingSends {
  readonly #ring: Tabring;
  readonly #all = new Set<Pending<never>>();
  #sweepMs = Infinity;
  #cancelSweep = (): void => undefined;

  static of(ring: Tabring): PendingSends {
    const sends = byRing.get(ring) ?? new PendingSends(ring);
    byRing.set(ring, sends);
    return sends;
  }

  constructor(ring: Tabring) {
    this.#ring = ring;
  }

  get isFull(): boolean {
    return this.#all.size >= PENDING_COUNT_MAX;
  }

  /** Passes the message to `enqueue`, and settles when it is answered or its time is up. */
  add<Result>(
    outgoing: Outgoing,
    options: SendOptions,
    enqueue: (pending: Pending<Result>) => void,
  ): Promise<Result> {
    checkCall(options);
    const { signal, timeoutMs = TIMEOUT_MS } = options;
    if (signal?.aborted) throw aborted(signal);
    leaveSignal(this.#ring).throwIfAborted();
    if (this.isFull) {
      const text = `${PENDING_COUNT_MAX} messages of this tab are waiting to be stored; await some of them first`;
      throw new QueueError('busy', text);
    }
    return new Promise((resolve, reject) => {
      const settle = <T>(answer: (value: T) => void, value: T): void => {
        pending.isSettled = true;
        stop?.();
        if (this.#all.delete(pending) && this.#all.size === 0) this.#sweepAt(Infinity);
        answer(value);
      };
      const pending: Pending<Result> = {
        ...outgoing,
        deadlineMs: this.#ring.environment.now() + timeoutMs,
        isUnderWay: false,
        isSettled: false,
        obstacle: undefined,
        resolve: result => settle(resolve, result),
        reject: error => settle(reject, error),
      };
      this.#all.add(pending);
      const stop = signal && onAbort(signal, () => pending.reject(aborted(signal)));
      if (pending.deadlineMs < this.#sweepMs) this.#sweepAt(pending.deadlineMs);
      enqueue(pending);
    });
  }

  #sweepAt(atMs: number): void {
    const { environment } = this.#ring;
    this.#cancelSweep();
    this.#sweepMs = atMs;
    if (atMs === Infinity) return;
    const delayMs = Math.max(SWEEP_MS_MIN, atMs - environment.now());
    this.#cancelSweep = environment.after(delayMs, () => this.#sweep());
  }

  #sweep(): void {
    const nowMs = this.#ring.environment.now();
    let nextMs = Infinity;
    for (const pending of this.#all) {
      if (pending.deadlineMs <= nowMs) pending.reject(lateError(pending));
      else nextMs = Math.min(nextMs, pending.deadlineMs);
    }
    this.#sweepAt(nextMs);
  }
}

function aborted({ reason }: AbortSignal): QueueError {
  return new QueueError('aborted', 'the call was aborted', { cause: reason });
}

function lateError({ isUnderWay, obstacle: cause }: Pending<never>): QueueError {
  if (isUnderWay) return outcomeUnknown(cause);
  const code = codeOf(cause);
  if (code === 'busy' || code === 'no-majority') {
    return new QueueError(code, (cause as Error).message, { cause });
  }
  return new QueueError('timeout', 'the message was not stored before the timeout', { cause });
}
