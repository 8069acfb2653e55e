import { tryStorage } from '../web-storage.ts';
import { storagePrefixOf } from './layer-storage.ts';

/*
 * A mark in local storage says that this browser has a store of the network. A browser that runs short of space can evict
 * IndexedDB and keep local storage. Without the mark, the next visit would look like the first.
 */

export function hasStoreMark(network: string): boolean {
  return tryStorage(() => localStorage.getItem(keyOf(network)) !== null) ?? false;
}

export function setStoreMark(network: string): void {
  tryStorage(() => localStorage.setItem(keyOf(network), ''));
}

/** Call it before a store is deleted on purpose, and when its loss has been reported. */
export function clearStoreMark(network: string): void {
  tryStorage(() => localStorage.removeItem(keyOf(network)));
}

/** `Tabring.forget` removes all keys with this prefix. */
function keyOf(network: string): string {
  return `${storagePrefixOf(network)}stored`;
}
