import { tryStorage } from '../web-storage.ts';
import { storagePrefixOf } from './layer-storage.ts';

/** A peer of this browser has seen that an always-on peer has lost writes. */
export type RollbackNote = {
  readonly peer: string;
  readonly alwaysOn: string;
  /** When the always-on peer first started from the earlier state. */
  readonly runMs: number;
  /** When this browser noticed it. */
  readonly atMs: number;
  /** Whether the peer's store was set aside, with these writes in it. */
  readonly isKept: boolean;
};

/** The notes of this page, by network, in case the browser refuses to keep them. */
const unstored = new Map<string, RollbackNote>();
const listeners = new Set<() => void>();

/** The note stays until a page of this browser has reported it to the network. */
export function noteRollback(network: string, note: RollbackNote): void {
  unstored.set(network, note);
  tryStorage(() => localStorage.setItem(keyOf(network), JSON.stringify(note)));
  for (const listener of listeners) listener();
}

export function readRollback(network: string): RollbackNote | null {
  const stored = (): RollbackNote | null =>
    JSON.parse(localStorage.getItem(keyOf(network)) ?? 'null') as RollbackNote | null;
  return unstored.get(network) ?? tryStorage(stored);
}

export function clearRollback(network: string): void {
  unstored.delete(network);
  tryStorage(() => localStorage.removeItem(keyOf(network)));
}

/** Calls back after each new note of this page. Returns a function that stops it. */
export function onRollback(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function keyOf(network: string): string {
  return `${storagePrefixOf(network)}rollback`;
}
