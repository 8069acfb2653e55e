import { setTimeout as sleep } from 'node:timers/promises';

/** Resolves to true when the promise has settled, either way, or to false after the timeout. */
export async function settlesWithin(
  timeoutMs: number,
  promise: Promise<unknown>,
): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<boolean>(resolve => (timer = setTimeout(resolve, timeoutMs, false)));
  try {
    return await Promise.race([Promise.allSettled([promise]).then(() => true), late]);
  } finally {
    clearTimeout(timer);
  }
}

/** Ends early when the signal fires. */
export async function pause(waitMs: number, signal: AbortSignal): Promise<void> {
  await sleep(waitMs, undefined, { signal }).catch(() => {});
}
