import type { Tabring, TabringError } from '../index.ts';
import { forgottenError } from '../runtime/store/logouts.ts';
import { onLeave } from './closing.ts';

/* What shows data must drop it after a logout. After any other end of the ring, the last rows stay. */

const errors = /* @__PURE__ */ new WeakMap<Tabring, TabringError | null>();

/** The error `forgotten` if `Tabring.forget` has ended the ring, as the same object each time; null otherwise. */
export function logoutOf(ring: Tabring | null | undefined): TabringError | null {
  if (ring?.status !== 'left') return null;

  if (!errors.has(ring)) {
    errors.set(ring, ring.snapshot().endedBy === 'forgotten' ? forgottenError() : null);
  }
  return errors.get(ring) ?? null;
}

/** Calls back when `Tabring.forget` ends the ring, or at once if it has. Returns a function that cancels this. */
export function onLogout(
  ring: Tabring | null | undefined,
  callback: (error: TabringError) => void,
): () => void {
  const check = (): void => {
    const error = logoutOf(ring);
    if (error) callback(error);
  };
  if (ring && ring.status !== 'left') return onLeave(ring, check);

  check();
  return () => {};
}
