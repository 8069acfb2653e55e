import { deleteDB } from 'idb';
import { unlessAborted } from '../wait.ts';
import { withinDeadline } from './deadline.ts';

/**
 * The deletions of one logout. One that fails or is blocked must not keep the others from being requested, because the
 * browser carries out a blocked one later, also after this page has closed. So failures are only collected.
 */
export class Deletions {
  /** Fires when it is clear that another tab blocks the rest. Its reason is the error. */
  readonly blocked: AbortSignal;
  readonly failures: unknown[] = [];

  constructor(blocked: AbortSignal) {
    this.blocked = blocked;
  }

  /** Never rejects. */
  async attempt(work: Promise<unknown>): Promise<void> {
    await work.catch((error: unknown) => this.failures.push(error));
  }

  /** Requests the deletion at once, and resolves when it is done or given up. */
  deleteDatabase(name: string): Promise<void> {
    const deleted = withinDeadline(`deleting ${name}, which a tab may keep open`, deleteDB(name));
    return this.attempt(unlessAborted(deleted, this.blocked, reason => reason));
  }
}
