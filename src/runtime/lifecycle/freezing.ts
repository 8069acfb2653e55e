/*
 * Chromium holds back a frozen page's timers and the events of IndexedDB, but still delivers its broadcast messages. So
 * code can run in such a page. It must not begin what it cannot finish, or tell other tabs that the page is at work.
 */

/** Resolves when the page resumes; null while it is not frozen. */
let resumed: Promise<void> | null = null;
let isWatching = false;
const listeners = new Set<() => void>();

/** A page learns of a freeze only by its event, so call this before it can matter. */
export function watchFreezing(): void {
  if (isWatching || typeof document === 'undefined') return;
  isWatching = true;

  document.addEventListener('freeze', () => {
    resumed ??= new Promise(resolve => {
      const resume = (): void => {
        resumed = null;
        resolve();
      };
      document.addEventListener('resume', resume, { once: true });
    });
    for (const listener of listeners) listener();
  });
}

export function isFrozen(): boolean {
  return resumed !== null;
}

/** Callers continue in the order of their calls. */
export function whenResumed(): Promise<void> {
  return resumed ?? Promise.resolve();
}

/** Calls back at each freeze, in the order of these calls. Returns an unsubscribe function. */
export function onFreeze(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
