import type { Environment } from '../../index.ts';
import { CollectionError } from './errors.ts';

/** What the promise comes to, unless the signal fires before: then it rejects with `aborted`. */
export async function unlessAborted<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  if (!signal) return promise;
  let stop = (): void => {};
  const aborted = new Promise<never>((_, reject) => {
    stop = () =>
      reject(new CollectionError('aborted', 'the call was aborted', { cause: signal.reason }));
  });
  if (signal.aborted) stop();
  signal.addEventListener('abort', stop, { once: true });
  try {
    return await Promise.race([aborted, promise]);
  } finally {
    signal.removeEventListener('abort', stop);
  }
}

/** Whether a promise was fulfilled in time. Rejects as the promise does, and as `unlessAborted`. */
export async function within(
  environment: Environment,
  promise: Promise<unknown>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  let cancel = (): void => {};
  const late = new Promise<boolean>(resolve => {
    cancel = environment.after(timeoutMs, () => resolve(false));
  });
  try {
    return await unlessAborted(Promise.race([promise.then(() => true), late]), signal);
  } finally {
    cancel();
  }
}
