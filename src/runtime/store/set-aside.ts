import type { PeerId } from '../../core/kernel/machine.ts';
import { tryStorage } from '../web-storage.ts';

/**
 * Marks a store of a network that this browser has left for a new one, because the other peers were away. Its peer
 * waits for them beside the pages' own peers. No page uses such a store for its own peer if there is another one. If
 * the browser refuses to keep the mark, a page may start with such a store, and wait once more.
 */
export function setAside(network: string, peer: PeerId): void {
  tryStorage(() => localStorage.setItem(nameOf(network, peer), ''));
}

export function isSetAside(network: string, peer: PeerId): boolean {
  return tryStorage(() => localStorage.getItem(nameOf(network, peer))) !== null;
}

/** The stores that this page has retired, in case the browser refuses to keep the mark. */
const retired = new Set<string>();

/** Marks a store whose data its network's heir may lack. No page runs its peer again, but it can be exported. */
export function retire(network: string, peer: PeerId): void {
  retired.add(nameOf(network, peer));
  tryStorage(() => localStorage.setItem(nameOf(network, peer), 'retired'));
}

export type Retirement = 'merged' | 'restored';

/** The networks whose pages have not been told yet that a merge or a restore has retired a store, and which it was. */
const untold = new Map<string, Retirement>();
const listeners = new Set<() => void>();

export function noteRetired(network: string, cause: Retirement): void {
  // A merge may have dropped changes unasked, so a restore does not hide it.
  if (untold.get(network) !== 'merged') untold.set(network, cause);
  for (const listener of listeners) listener();
}

/** Calls back once for the stores that merges and restores have retired in this page, also before this call. */
export function onRetired(network: string, tell: (cause: Retirement) => void): () => void {
  const listener = (): void => {
    const cause = untold.get(network);
    untold.delete(network);
    if (cause) tell(cause);
  };
  listeners.add(listener);
  listener();
  return () => void listeners.delete(listener);
}

export function isRetired(network: string, peer: PeerId): boolean {
  const name = nameOf(network, peer);
  return retired.has(name) || tryStorage(() => localStorage.getItem(name)) === 'retired';
}

/** Removes the mark, because the store is gone or belongs to the pages' network again. */
export function takeBack(network: string, peer: PeerId): void {
  tryStorage(() => localStorage.removeItem(nameOf(network, peer)));
}

function nameOf(network: string, peer: PeerId): string {
  return `tabring/aside/${peer}/${network}`;
}
