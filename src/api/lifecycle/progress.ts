/* A default timeout starts again while data moves, because a transfer takes as long as its size and the line need. */

import type { Clock } from '../../runtime/clock.ts';
import type { Environment } from '../platform/environment.ts';

/** A registered symbol, because a service may come from another bundle than its ring. */
const PROGRESS = Symbol.for('tabring/progress');

/** Returns another value after a transfer has moved. */
export type Progress = () => number | string | null;

/** For a timeout that the caller has set. */
export const NO_PROGRESS: Progress = () => null;

/** Lets services follow the transfers of `owner`, which is a ring or a client. */
export function setProgress(owner: object, progress: Progress): void {
  Object.defineProperty(owner, PROGRESS, { value: progress });
}

export function progressOf(owner: object): Progress {
  return (Reflect.get(owner, PROGRESS) as Progress | undefined) ?? NO_PROGRESS;
}

/** Calls `onLate` at the end of the first period of `timeoutMs` without progress. Returns a function that cancels it. */
export function afterStandstill(
  clock: Pick<Clock, 'after'>,
  timeoutMs: number,
  progress: Progress,
  onLate: () => void,
): () => void {
  let cancel: () => void;
  const wait = (): void => {
    const before = progress();
    cancel = clock.after(timeoutMs, () => (progress() === before ? onLate() : wait()));
  };
  wait();
  return () => cancel();
}

/** The same as a signal. Like `AbortSignal.timeout`, it need not be stopped. */
export function timeoutUnlessMoving(
  environment: Pick<Environment, 'timeout'>,
  timeoutMs: number,
  progress: Progress,
): AbortSignal {
  const controller = new AbortController();
  let period: AbortSignal;
  const after: Clock['after'] = (delayMs, callback) => {
    period = environment.timeout(delayMs);
    period.addEventListener('abort', callback);
    return () => {};
  };
  afterStandstill({ after }, timeoutMs, progress, () => controller.abort(period.reason));
  return controller.signal;
}
