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

/** Removes the mark, because the store is gone or belongs to the pages' network again. */
export function takeBack(network: string, peer: PeerId): void {
  tryStorage(() => localStorage.removeItem(nameOf(network, peer)));
}

function nameOf(network: string, peer: PeerId): string {
  return `tabring/aside/${peer}/${network}`;
}
