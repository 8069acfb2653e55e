import type { Clock } from '../clock.ts';
import type { Candidate, Election } from './election.ts';
import type { HeldLock, TabLocks } from './tab-locks.ts';
import { pause, throwIfAborted, unlessAborted } from '../wait.ts';

export type ElectionLocks = Pick<TabLocks, 'request' | 'requestFounder' | 'others'>;

/** Pause between releasing the lock, for a page with a store or one that joins, and requesting it again. */
const YIELD_MS = 20;

/**
 * An election by Web Locks: the page that has the founder's lock is elected. Exact: the browser grants the lock to
 * one page at a time, and to the next one as soon as the last is gone.
 *
 * A page with a store shows this by another lock. A page without one waits for pages that were opened at the same
 * moment before it founds, and gives way to those with a store.
 */
export class LockElection implements Election {
  readonly #locks: ElectionLocks;
  readonly #clock: Clock;
  readonly #collectMs: number;
  #founder: HeldLock | null = null;
  #startedAtMs = 0;

  constructor(options: { locks: ElectionLocks; clock: Clock; collectMs: number }) {
    this.#locks = options.locks;
    this.#clock = options.clock;
    this.#collectMs = options.collectMs;
  }

  async stand({ holdsStore, signal }: Candidate): Promise<'elected' | 'again'> {
    if (this.#founder !== null) return 'elected';
    this.#startedAtMs = this.#clock.now();
    // Requested in this order, so that a page that sees the first lock knows that the second one follows.
    const holder = holdsStore ? this.#locks.request('holder') : null;
    const founder = this.#locks.requestFounder();
    let isElected = false;
    try {
      await unlessAborted(founder.granted, signal);
      // One query for both roles, because a joiner that becomes a member is never without a lock.
      isElected = (await this.#locks.others('member', 'joiner')).length === 0;
      throwIfAborted(signal);
      if (isElected) this.#founder = founder;
    } finally {
      holder?.release();
      if (this.#founder !== founder) founder.release();
    }
    if (!isElected) await pause(this.#clock, YIELD_MS, signal);
    return isElected ? 'elected' : 'again';
  }

  async confirm({ holdsStore, signal }: Candidate): Promise<boolean> {
    if (holdsStore) return true;
    const restMs = this.#startedAtMs + this.#collectMs - this.#clock.now();
    if (restMs > 0) await pause(this.#clock, restMs, signal);
    if ((await this.#locks.others('holder')).length === 0) return true;
    this.release();
    await pause(this.#clock, YIELD_MS, signal);
    return false;
  }

  release(): void {
    this.#founder?.release();
    this.#founder = null;
  }

  close(): void {
    this.release();
  }
}
