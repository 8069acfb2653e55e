import type { Environment } from '../platform/environment.ts';

/**
 * Fires after a whole period of `timeoutMs` in which `movedCount` has stayed the same. A first download of a vault can
 * take minutes on a slow line.
 */
export function joinDeadline(
  environment: Pick<Environment, 'timeout'>,
  timeoutMs: number,
  movedCount: () => number,
): AbortSignal {
  const deadline = new AbortController();
  const wait = (before: number): void => {
    const period = environment.timeout(timeoutMs);
    const onEnd = (): void =>
      movedCount() === before ? deadline.abort(period.reason) : wait(movedCount());
    period.addEventListener('abort', onEnd, { once: true });
  };
  wait(movedCount());
  return deadline.signal;
}
