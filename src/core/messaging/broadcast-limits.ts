import { remember } from '../kernel/machine.ts';
import type { BroadcastDelegate } from './broadcast-message.ts';

type Broadcast = Pick<BroadcastDelegate, 'origin' | 'number'>;

/** Maximum number of entries in each table; the oldest is forgotten first. */
const ENTRY_COUNT_MAX = 4_096;

/**
 * Limits what a peer sends for one broadcast, across all its jobs. While the ring is being repaired, peers disagree
 * about its branches, and tasks can travel in circles. Each lap would start new jobs with retries of their own.
 */
export class BroadcastLimits {
  readonly #retryCountMax: number;
  readonly #retryCounts = new Map<string, number>();
  readonly #given = new Map<string, true>();

  constructor(retryCountMax: number) {
    this.#retryCountMax = retryCountMax;
  }

  /** Counts a retry, or returns false if this peer has none left for the broadcast. */
  admitRetry(broadcast: Broadcast): boolean {
    const name = nameOf(broadcast);
    const count = this.#retryCounts.get(name) ?? 0;
    remember(this.#retryCounts, name, count + 1, ENTRY_COUNT_MAX);
    return count < this.#retryCountMax;
  }

  /** Records a task, or returns false if this peer has already given the same one in the same attempt. */
  admitTask(
    task: Broadcast & Pick<BroadcastDelegate, 'attempt' | 'isAgain' | 'at' | 'lo' | 'hi'>,
  ): boolean {
    // A task with an upper bound is smaller than the task it comes from, so it cannot come back.
    if (task.hi !== null) return true;
    const name = `${task.attempt} ${task.isAgain} ${task.at} ${task.lo} ${nameOf(task)}`;
    if (this.#given.has(name)) return false;
    remember(this.#given, name, true, ENTRY_COUNT_MAX);
    return true;
  }
}

function nameOf({ origin, number }: Broadcast): string {
  return `${number} ${origin.incarnation} ${origin.peer}`;
}
