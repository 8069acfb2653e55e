import { onAbort } from '../../runtime/abort.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../../runtime/clock.ts';
import { CALL_TIMEOUT_MS, checkTimeout } from '../arguments.ts';
import type { CallOptions } from '../options.ts';
import { afterStandstill, NO_PROGRESS } from '../lifecycle/progress.ts';
import { deadlineClock } from '../../runtime/wait.ts';

/** The peer itself reports a timeout. If it is too busy to do so, the page ends the call this much later. */
const GRACE_MS = 250;

/** Cancellation and timeout of one call. */
export type GivingUp = {
  /** Rejects with `aborted`, `timeout` or the error given to `reject`; never resolves. */
  readonly givenUp: Promise<never>;
  readonly timeoutMs: number;
  /** The rest of the call's timeout, which does not run while the call waits in line. */
  readonly leftMs: number;
  readonly reject: (error: TabringError) => void;
  /** Stops the clock while the call waits in line; the returned function starts it again. */
  readonly hold: () => () => void;
  /** Starts the timeout again. */
  readonly renew: () => void;
  readonly dispose: () => void;
};

export function aborted(signal: AbortSignal | undefined): TabringError {
  return new TabringError('aborted', 'the call was aborted', { cause: signal?.reason });
}

/** Returns the call's timeout. Throws `invalid-argument`, or `aborted` if the signal has already fired. */
export function checkCall({ timeoutMs, signal }: CallOptions, defaultMs = CALL_TIMEOUT_MS): number {
  const checkedMs = checkTimeout(timeoutMs, defaultMs);
  if (signal?.aborted) throw aborted(signal);
  return checkedMs;
}

/**
 * Rejects when the signal fires, or a little after the operation should have timed out by itself. Time spent waiting
 * in line behind other calls does not count towards the timeout. The timeout starts again if there was `progress`.
 */
export function giveUpAfter(
  timeoutMs: number,
  signal: AbortSignal | undefined,
  environment: Clock,
  progress = NO_PROGRESS,
): GivingUp {
  const clock = deadlineClock(environment);
  let rejectNow: (error: TabringError) => void = () => undefined;
  const givenUp = new Promise<never>((_, reject) => (rejectNow = reject));
  givenUp.catch(() => undefined); // It may reject when no call awaits it any more.
  const stopListening = onAbort(signal, () => rejectNow(aborted(signal)));

  let leftMs = timeoutMs;
  let runsSinceMs = clock.now();
  let holdCount = 0;
  const run = (): (() => void) => {
    runsSinceMs = clock.now();
    return afterStandstill(clock, leftMs + GRACE_MS, progress, () =>
      rejectNow(new TabringError('timeout', `the call timed out after ${timeoutMs} ms`)),
    );
  };
  const left = (): number => (holdCount > 0 ? leftMs : leftMs - (clock.now() - runsSinceMs));
  let cancel = run();
  let isOver = false;
  return {
    givenUp,
    timeoutMs,
    get leftMs() {
      return left();
    },
    reject: rejectNow,
    hold: () => {
      if (holdCount === 0) {
        leftMs = left();
        cancel();
      }
      holdCount += 1;
      let isHeld = true;
      return () => {
        if (!isHeld) return;
        isHeld = false;
        holdCount -= 1;
        if (holdCount === 0 && !isOver) cancel = run();
      };
    },
    renew: () => {
      leftMs = timeoutMs;
      if (holdCount > 0 || isOver) return;
      cancel();
      cancel = run();
    },
    dispose: () => {
      isOver = true;
      stopListening();
      cancel();
    },
  };
}
