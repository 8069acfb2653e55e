import { CallQueue, type CallEnd, type CallQueueOptions, type QueuedCall } from './call-queue.ts';
import { Pace, type Measured, type PaceConfig } from './pace.ts';

/** `'background'` is for bulk work that must not delay the tab's other calls. */
export type Priority = 'normal' | 'background';

/** The state of one queue of calls. */
export interface QueueLoad {
  /** Number of calls that wait for their turn. */
  readonly waiting: number;
  /** Number of calls in progress. */
  readonly running: number;
  /** How long the oldest waiting call has waited; 0 if none waits. */
  readonly oldestWaitMs: number;
  /** Number of calls that have started so far. */
  readonly started: number;
  /** Total time that those calls waited before they started. */
  readonly totalWaitMs: number;
}

type Lane = { readonly queue: CallQueue; started: number; totalWaitMs: number };

/**
 * The calls of one kind, in one queue for each priority. Normal calls never wait for the groups and rests of
 * background calls; background calls slow down while normal ones wait.
 *
 * Invariant: all open calls with one key are in one queue, so they begin in the order in which they were made.
 */
export class CallLanes {
  readonly #pace: Pace;
  readonly #lanes: Readonly<Record<Priority, Lane>>;
  /** Normal first: it gets the first turn whenever there is room. */
  readonly #queues: readonly CallQueue[];
  /** The lane of each key with open calls, and their number. */
  readonly #keys = new Map<string, { readonly lane: Lane; count: number }>();
  readonly #keyOfCall = new Map<number, string>();

  /** `share` applies to the background queue only. */
  constructor(config: PaceConfig | undefined, { share, ...options }: CallQueueOptions) {
    const pace = new Pace(config);
    const normal = new CallQueue({ ...options, pace });
    const mustYield = (): boolean => normal.waitingCount > 0;
    const background = new CallQueue({ ...options, pace, mustYield, share });
    const laneOf = (queue: CallQueue): Lane => ({ queue, started: 0, totalWaitMs: 0 });
    this.#pace = pace;
    this.#queues = [normal, background];
    this.#lanes = { normal: laneOf(normal), background: laneOf(background) };
  }

  get waitingCount(): number {
    return this.#queues.reduce((sum, { waitingCount }) => sum + waitingCount, 0);
  }

  /** Counts a call that was answered without entering a queue. */
  count(priority: Priority): void {
    this.#lanes[priority].started += 1;
  }

  load(priority: Priority, nowMs: number): QueueLoad {
    const { queue, started, totalWaitMs } = this.#lanes[priority];
    const { waitingCount: waiting, begunCount: running, oldestMs } = queue;
    return { waiting, running, oldestWaitMs: nowMs - (oldestMs ?? nowMs), started, totalWaitMs };
  }

  isWaiting(call: number): boolean {
    return this.#queues.some(queue => queue.isWaiting(call));
  }

  enter(of: QueuedCall, priority: Priority, nowMs: number): void {
    const lane = this.#claim(of, this.#lanes[priority]);
    const begin: QueuedCall['begin'] = waitedMs => {
      lane.started += 1;
      lane.totalWaitMs += waitedMs;
      of.begin(waitedMs);
    };
    const giveUp: QueuedCall['giveUp'] = waited => {
      this.#release(of.call);
      of.giveUp(waited);
    };
    lane.queue.enter({ ...of, begin, giveUp }, nowMs);
  }

  /** Removes a waiting call. False when it is under way, or over. */
  withdraw(call: number): boolean {
    const wasWaiting = this.#queues.some(queue => queue.withdraw(call));
    if (wasWaiting) this.#release(call);
    return wasWaiting;
  }

  end(call: number, how: CallEnd, nowMs: number): void {
    this.#release(call);
    for (const queue of this.#queues) queue.end(call, how, nowMs);
  }

  onProgress(nowMs: number): void {
    for (const queue of this.#queues) queue.onProgress(nowMs);
  }

  /** Records how long a call took. */
  measure(what: Measured, tookMs: number, nowMs: number): void {
    this.#pace.measure(what, tookMs, this.waitingCount > 0, nowMs);
    if (what === 'arrival') for (const queue of this.#queues) queue.onArrived(nowMs);
  }

  /** Gives up calls that have waited for too long, and begins those whose turn it is. */
  expire(nowMs: number): void {
    for (const queue of this.#queues) queue.expire(nowMs);
  }

  /** The lane of the key's open calls, or else the wanted one. */
  #claim({ call, key }: QueuedCall, wanted: Lane): Lane {
    if (key === null) return wanted;
    const open = this.#keys.get(key) ?? { lane: wanted, count: 0 };
    open.count += 1;
    this.#keys.set(key, open);
    this.#keyOfCall.set(call, key);
    return open.lane;
  }

  #release(call: number): void {
    const key = this.#keyOfCall.get(call);
    if (key === undefined) return;
    this.#keyOfCall.delete(call);
    const open = this.#keys.get(key);
    if (!open) return;

    open.count -= 1;
    if (open.count === 0) this.#keys.delete(key);
  }
}
