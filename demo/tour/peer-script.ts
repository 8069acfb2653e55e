/*
 * The only script of an added peer's iframe. The page imports it dynamically, which makes it a file of its own in a
 * build, and reads its address.
 */
import { Tabring, type JoinOptions } from 'tabring';
import type * as Collections from 'tabring/collections';

export const SCRIPT_URL = import.meta.url;

export interface PeerWindow extends Window {
  joinRing(options: JoinOptions): Promise<Tabring>;
  loadCollections(): Promise<typeof Collections>;
}

function joinRing(options: JoinOptions): Promise<Tabring> {
  // An iframe shares the tab's session storage, where the library notes which peer the tab runs after a reload.
  Object.defineProperty(window, 'sessionStorage', { value: null });
  return Tabring.join(options);
}

Object.assign(window, { joinRing, loadCollections: () => import('tabring/collections') });
