import type { TabringError } from '../core/kernel/errors.ts';
import type { Clock } from './clock.ts';
import { webRtcPart } from './link/web-rtc.ts';
import { Part } from './part.ts';

export const upkeepPart = new Part(() => import('../core/peer/upkeep.ts'));

const RETRY_MS = 5_000;

/**
 * Loads the code that a peer needs later, while the page's server can still be reached. Reports the first failure, and
 * tries again until `signal` fires.
 */
export function loadLateParts(
  clock: Clock,
  signal: AbortSignal,
  onProblem?: (error: TabringError) => void,
): void {
  if (signal.aborted) return;
  Promise.all([upkeepPart.load(), webRtcPart.load()]).catch((error: unknown) => {
    if (signal.aborted) return;
    onProblem?.(error as TabringError);
    clock.after(RETRY_MS, () => loadLateParts(clock, signal));
  });
}
