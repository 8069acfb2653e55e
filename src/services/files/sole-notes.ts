import type { Tabring } from '../../index.ts';
import { beforeLogout, notePrefixesOf, notesOf } from '../../kit/writes.ts';
import type { SoleNotes } from './keeping/port.ts';

/** The notes in local storage for which `Tabring.forget` refuses. Only for a ring that has a `storagePrefix`. */
export function soleNotesOf(ring: Tabring, onError: (error: unknown) => void): SoleNotes {
  const { own } = notePrefixesOf(ring, 'files', 'disk');

  return {
    isNetworkShared: () =>
      ring.vaultFiles !== null ||
      ring.snapshot().links.some(({ kind }) => kind !== 'local' && kind !== 'memory'),
    hasVault: () => ring.vaultFiles !== null,
    beforeLogout: review => beforeLogout(ring, review),
    ids: () => notesOf(ring, 'files'),
    has: id => localStorage.getItem(own + id) !== null,
    add(id) {
      try {
        localStorage.setItem(own + id, '');
      } catch (error) {
        onError(error); // The file is stored, so a full local storage does not fail its `add`.
      }
    },
    delete: id => localStorage.removeItem(own + id),
  };
}
