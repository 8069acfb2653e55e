import type { Environment } from '../platform/environment.ts';

/** Fires at the end of the first period of `timeoutMs` in which `progress` has not changed. */
export function timeoutUnlessMoving(
  environment: Pick<Environment, 'timeout'>,
  timeoutMs: number,
  progress: () => number | null,
): AbortSignal {
  const controller = new AbortController();
  const wait = (before: number | null): void => {
    const period = environment.timeout(timeoutMs);
    period.addEventListener('abort', () => {
      const now = progress();
      if (now === null || now === before) controller.abort(period.reason);
      else wait(now);
    });
  };
  wait(null);
  return controller.signal;
}
