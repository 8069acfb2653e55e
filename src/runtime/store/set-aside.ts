import type { PeerId } from '../../core/kernel/machine.ts';

/**
 * Marks a store of a network that this browser has left for a new one, because the other peers were away. Its peer
 * waits for them beside the pages' own peers. No page uses such a store for its own peer if there is another one. If
 * the browser refuses to keep the mark, a page may start with such a store, and wait once more.
 */
export function setAside(network: string, peer: PeerId): void {
  try {
    localStorage.setItem(nameOf(network, peer), '');
  } catch {
    // Full or refused.
  }
}

export function isSetAside(network: string, peer: PeerId): boolean {
  try {
    return localStorage.getItem(nameOf(network, peer)) !== null;
  } catch {
    return false;
  }
}

/** Removes the mark, because the store is gone or belongs to the pages' network again. */
export function takeBack(network: string, peer: PeerId): void {
  try {
    localStorage.removeItem(nameOf(network, peer));
  } catch {
    // There was no mark.
  }
}

function nameOf(network: string, peer: PeerId): string {
  return `tabring/aside/${peer}/${network}`;
}
