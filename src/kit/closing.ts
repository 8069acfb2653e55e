import { asyncDispose, onLeave, type Closable, type Closing } from '../api/lifecycle/closing.ts';
import { TabringError } from '../core/kernel/errors.ts';
import type { Environment, Tabring } from '../index.ts';

export { asyncDispose, onLeave, type Closable, type Closing } from '../api/lifecycle/closing.ts';

/** The result of a `close` that waits for this work, if any. A failure is reported, because few callers await it. */
export function closing(reporter: Pick<Environment, 'reportError'>, work?: unknown): Closing {
  const done = Promise.resolve(work).then(
    () => undefined,
    (error: unknown) => reporter.reportError(error),
  );
  return done as Closing;
}

const leaveSignals = new WeakMap<Tabring, AbortSignal>();

/** Fires when the ring is left, with the error `left`. It ends the waits of a service that has no `close`. */
export function leaveSignal(ring: Tabring): AbortSignal {
  const known = leaveSignals.get(ring);
  if (known) return known;
  const controller = new AbortController();
  const abort = (): void =>
    controller.abort(new TabringError('left', 'the peer has left the ring'));
  if (ring.status === 'left') abort();
  else onLeave(ring, abort);
  leaveSignals.set(ring, controller.signal);
  return controller.signal;
}

/** The base of a class whose objects an application may keep in reactive state. */
export abstract class Handle {
  /** With a tag of its own, Vue does not wrap this object in a proxy, which would lack its private fields. */
  get [Symbol.toStringTag](): string {
    return 'Handle';
  }
}

/** The base of a class that holds resources. */
export abstract class Resource extends Handle implements Closable {
  abstract close(): Closing;

  /** Calls `close`, for `await using`. */
  [asyncDispose](): Promise<void> {
    return this.close();
  }
}
