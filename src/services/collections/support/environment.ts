import type { Environment } from '../../../index.ts';
import { codeOf, hasLeft, retryReasonOf } from '../../../kit/errors.ts';
import { guarded } from '../../../kit/listeners.ts';
import { checks, isMistake } from '../model/errors.ts';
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

/** Options of the objects that work in the background. */
export interface BackgroundOptions {
  /** Gets the errors that belong to no call, such as that of a listener. Default: `ring.environment.reportError`. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The store's clock and randomness. Collections use no others, so that a simulation can repeat them. */
export function environmentOf(
  store?: PartitionStore,
  { onError }: BackgroundOptions = {},
): Environment {
  checks.optional('function', { onError });
  const environment = store?.environment ?? GLOBALS;
  return onError ? { ...environment, reportError: guarded(environment, onError) } : environment;
}

/** Reports an error of background work, unless the work is retried or the ring has been left. */
export function reportLasting(environment: Environment, error: unknown): void {
  if (retryReasonOf(codeOf(error)) === undefined) environment.reportError(error);
}

/** Nothing will ever be read again. */
export function isFinal(error: unknown): boolean {
  return hasLeft(error) || isMistake(error);
}

/** Implements `observe` on `listen`: calls back with the state at once, and after each change. */
export function observeState<State>(
  source: { listen(listener: () => void): () => void },
  reporter: Pick<Environment, 'reportError'>,
  observer: (state: State) => void,
  read: () => State,
): () => void {
  checks.type('observer', observer, 'function');
  const tell = guarded(reporter, () => observer(read()));
  const stop = source.listen(tell);
  tell();
  return stop;
}
