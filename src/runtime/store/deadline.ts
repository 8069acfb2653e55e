import { TabringError } from '../../core/kernel/errors.ts';
import { runningClock } from '../running-clock.ts';

/** Timeout for the browser's storage, which answers within milliseconds or, with a faulty disk, perhaps never. */
const STORAGE_MS_MAX = 20_000;

/**
 * Waits for an answer of the browser's storage: rejects with `TabringError` `store-failed` at the timeout. `late`
 * undoes the effect of a result that comes after that.
 */
export function withinDeadline<T>(
  what: string,
  answer: Promise<T>,
  late: (value: T) => void = () => {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    let isLate = false;
    const cancel = runningClock.after(STORAGE_MS_MAX, () => {
      isLate = true;
      const text = `${what}: the browser's storage did not answer within ${STORAGE_MS_MAX} ms`;
      reject(new TabringError('store-failed', text));
    });
    const inTime = (value: T): void => {
      cancel();
      if (isLate) late(value);
      else resolve(value);
    };
    const failed = (reason: unknown): void => {
      cancel();
      reject(reason);
    };
    answer.then(inTime, failed);
  });
}
