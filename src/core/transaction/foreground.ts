import type { Plan } from '../replication/locks/plan.ts';

/** A plan with more items is bulk work: no person waits for each of them. */
const FOREGROUND_ITEMS_MAX = 16;

/** For this long after its last transaction another peer counts as active. */
const ACTIVE_MS = 2_000;

/**
 * Tells a peer whether others have foreground work, so that its bulk work leaves time for them. Participants see the
 * small transactions of all managers, and report them with their votes on large ones.
 */
export class Foreground {
  /** When this peer last took part in a small transaction of each of the two latest managers. */
  #seen: readonly { readonly manager: string; readonly atMs: number }[] = [];
  #reportedMs = -Infinity;

  /** This peer takes part in a transaction. */
  onPrepare(plan: Plan, nowMs: number): void {
    if (isBulk(plan)) return;
    const manager = plan.by.peer;
    const other = this.#seen.find(one => one.manager !== manager);
    this.#seen = [{ manager, atMs: nowMs }, ...(other ? [other] : [])];
  }

  /** Whether a vote on this plan reports the foreground work of others. */
  hasOthers(plan: Plan, nowMs: number): boolean {
    if (!isBulk(plan)) return false;
    return this.#seen.some(one => one.manager !== plan.by.peer && nowMs - one.atMs < ACTIVE_MS);
  }

  /** Whether this peer has lately taken part in a small transaction of any manager. */
  isActive(nowMs: number): boolean {
    return this.#seen.some(({ atMs }) => nowMs - atMs < ACTIVE_MS);
  }

  /** A vote has reported foreground work. */
  onReport(nowMs: number): void {
    this.#reportedMs = nowMs;
  }

  /** Whether this peer's bulk work should rest between its groups. */
  areOthersActive(nowMs: number): boolean {
    return nowMs - this.#reportedMs < ACTIVE_MS;
  }
}

function isBulk({ items }: Plan): boolean {
  return items.reduce((sum, { rowCount = 1 }) => sum + rowCount, 0) > FOREGROUND_ITEMS_MAX;
}
