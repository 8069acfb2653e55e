import { tryStorage } from './web-storage.ts';

/*
 * A second way for a notice that no page may miss. Chromium drops the broadcast messages of a page that is paused, as in
 * the debugger, but keeps its `storage` events. The key is removed at once, so the notice leaves no trace.
 */

/** Tells the other pages of this origin. */
export function postStoredNotice(name: string, text: string): void {
  tryStorage(() => {
    localStorage.setItem(name, text);
    localStorage.removeItem(name);
  });
}

/** Calls back with the text of each notice of this name. Returns an unsubscribe function. A worker gets none. */
export function watchStoredNotices(name: string, listener: (text: string) => void): () => void {
  if (typeof window === 'undefined') return () => {};

  const hear = ({ key, newValue }: StorageEvent): void => {
    if (key === name && newValue !== null) listener(newValue);
  };
  window.addEventListener('storage', hear);
  return () => window.removeEventListener('storage', hear);
}
