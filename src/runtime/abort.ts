/** The callbacks that wait for each signal. */
const waiting = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls back once when the signal fires, or at once if it has fired. Returns an unsubscribe function.
 *
 * All callbacks of a signal share one listener. A service waits for many things under the one signal of its lifetime,
 * and Node takes more than ten listeners for a leak.
 */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (!signal || signal.aborted) return () => {};
  const callbacks = waiting.get(signal) ?? new Set();
  if (callbacks.size === 0) signal.addEventListener('abort', notify, { once: true });
  const entry = (): void => callback();
  waiting.set(signal, callbacks.add(entry));
  return () => {
    if (callbacks.delete(entry) && callbacks.size === 0) {
      signal.removeEventListener('abort', notify);
    }
  };
}

/** Resolves when the signal has fired. */
export function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise(resolve => onAbort(signal, resolve));
}

function notify(this: AbortSignal): void {
  const callbacks = waiting.get(this);
  for (const callback of callbacks ?? []) {
    callbacks?.delete(callback);
    callback();
  }
}
