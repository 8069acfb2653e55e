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
  onPrepare(manager: string, itemCount: number, nowMs: number): void {
    if (itemCount > FOREGROUND_ITEMS_MAX) return;
    const other = this.#seen.find(one => one.manager !== manager);
    this.#seen = [{ manager, atMs: nowMs }, ...(other ? [other] : [])];
  }

  /** Whether a vote for this manager reports the foreground work of others. */
  hasOthers(manager: string, itemCount: number, nowMs: number): boolean {
    if (itemCount <= FOREGROUND_ITEMS_MAX) return false;
    return this.#seen.some(one => one.manager !== manager && nowMs - one.atMs < ACTIVE_MS);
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
