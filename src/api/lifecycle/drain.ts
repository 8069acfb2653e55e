import type { Session } from '../../runtime/session-contract.ts';
import { deadlineClock, pause } from '../../runtime/wait.ts';
import type { Calls } from '../calls/calls.ts';

/** How long new calls are held back while earlier ones end. It is short, because their timeouts run meanwhile. */
const DRAIN_MS_MAX = 2_000;

/** How long decided commits get to reach all their replicas. Other peers finish what is left, but more slowly. */
const SETTLE_MS_MAX = 500;

const POLL_MS = 10;

/**
 * Waits before a planned restart, until that would leave no write or message of this tab with an unknown outcome.
 * Returns false if some have not ended in time. The caller holds new calls back meanwhile.
 */
export async function drain(calls: Calls, session: Session | null): Promise<boolean> {
  const { environment } = calls;
  const sinceMs = environment.now();

  for (;;) {
    await pause(environment, POLL_MS);

    const waitedMs = environment.now() - sinceMs;
    const manager = session?.driver?.peer.transactions?.manager;
    const isSettled = !manager?.owedCount(deadlineClock(environment).now());
    if (calls.unrepeatableCount === 0 && (isSettled || waitedMs >= SETTLE_MS_MAX)) return true;
    if (waitedMs >= DRAIN_MS_MAX) return false;
  }
}
