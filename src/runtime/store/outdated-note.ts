import { tryStorage } from '../web-storage.ts';

/** The notes that this page has written. It may join again, as a component does that is mounted twice. */
const own = new Set<string>();

/** See `Tab.noteOutdated`. */
export function noteOutdated(network: string, versions: string): boolean {
  const key = keyOf(network);
  const isNews = tryStorage(() => {
    if (sessionStorage.getItem(key) === versions) return own.has(key + versions);
    sessionStorage.setItem(key, versions);
    own.add(key + versions);
    return true;
  });
  if (isNews !== null) return isNews;

  // Without storage, any reload may have been the answer to this news.
  const [navigation] = performance.getEntriesByType('navigation');
  return (navigation as PerformanceNavigationTiming | undefined)?.type !== 'reload';
}

export function clearOutdatedNote(network: string): void {
  tryStorage(() => sessionStorage.removeItem(keyOf(network)));
}

function keyOf(network: string): string {
  return `tabring-outdated:${network}`;
}
