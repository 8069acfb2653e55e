import type { Environment } from '../../index.ts';
import type { PartitionStore } from './store.ts';

/** For a store without an environment of its own. */
const GLOBALS: Environment = {
  now: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
  timeout: delayMs => AbortSignal.timeout(delayMs),
  random: () => Math.random(),
  randomBytes: bytes => crypto.getRandomValues(bytes),
  reportError: error => reportError(error),
  external: work => work,
};

/** The store's clock and randomness. Collections use no others, so that a simulation can repeat them. */
export function environmentOf(store: PartitionStore | undefined): Environment {
  return store?.environment ?? GLOBALS;
}

/** A name that no other tab draws. */
export function randomHex(environment: Environment, byteCount: number): string {
  const bytes = environment.randomBytes(new Uint8Array(byteCount));
  return Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join('');
}

export function sleep(environment: Environment, delayMs: number): Promise<void> {
  return new Promise(resolve => environment.after(delayMs, resolve));
}
