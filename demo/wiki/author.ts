import type { Tabring } from 'tabring';
import { peerName } from 'tabring/elements';

const PLACE = 'tabring-wiki author';

/** The name last entered in this browser; empty for none. */
export function readAuthor(): string {
  try {
    return localStorage.getItem(PLACE) ?? '';
  } catch {
    return ''; // Storage is refused.
  }
}

export function writeAuthor(name: string): void {
  try {
    localStorage.setItem(PLACE, name);
  } catch {
    // Storage is refused: the name is asked for again.
  }
}

/** Without a name, the author is named after the tab's peer. */
export function authorName(ring: Tabring, name = readAuthor()): string {
  return name || peerName(ring.id);
}
