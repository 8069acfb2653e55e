import * as v from 'valibot';
import { TabringError } from '../../core/kernel/errors.ts';
import { storagePrefixOf } from '../store/layer-storage.ts';
import { storeError } from '../store/peer-database.ts';
import { tryStorage } from '../web-storage.ts';

const remembered = v.object({
  /** The ids of the network's keys so far. The last one opens the stores. */
  ids: v.pipe(v.array(v.string()), v.minLength(1)),
  /** Their roots in hex, sealed with that last key. Null after an import or a restore, until the vault has confirmed it. */
  roots: v.nullable(v.string()),
});

export type Remembered = v.InferOutput<typeof remembered>;

/** Which key opens a browser's stores of one network. Null stands for the first key, from which the name is derived. */
export interface KeyMemory {
  remembered: Remembered | null;
}

/** In local storage, where `Tabring.forget` deletes it after the stores. Setting it throws `store-failed` or `store-full`. */
export function pageKeyMemory(network: string): KeyMemory {
  const name = keyMemoryNameOf(network);
  return {
    get remembered() {
      return tryStorage(() =>
        v.parse(remembered, JSON.parse(localStorage.getItem(name) ?? ''), { abortEarly: true }),
      );
    },
    set remembered(value) {
      try {
        localStorage.setItem(name, JSON.stringify(value));
      } catch (error) {
        throw storeError(error, 'this browser cannot remember the changed secret');
      }
    },
  };
}

export function keyMemoryNameOf(network: string): string {
  return `${storagePrefixOf(network)}keys`;
}

/** `unproven`: only the vault can tell whether the key may open the stores. */
export type Standing = 'current' | 'superseded' | 'unproven';

type Key = { readonly keyId: string; readonly isChanged: boolean };

export function standingOf({ keyId, isChanged }: Key, memory: KeyMemory): Standing {
  const ids = memory.remembered?.ids;
  if (!ids) return isChanged ? 'unproven' : 'current';
  if (ids.at(-1) === keyId) return 'current';
  return !isChanged || ids.includes(keyId) ? 'superseded' : 'unproven';
}

export function secretChanged(): TabringError {
  return new TabringError(
    'secret-changed',
    "the network's secret has been changed: use the new one",
  );
}

export function secretUnknown(cause: string): TabringError {
  return new TabringError('secret-unknown', `the secret is not confirmed: ${cause}`);
}
