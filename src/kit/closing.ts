import { asyncDispose, type Closable, type Closing } from '../api/lifecycle/closing.ts';
import type { Environment } from '../index.ts';

export { asyncDispose, onLeave, type Closable, type Closing } from '../api/lifecycle/closing.ts';

/** The result of a `close` that waits for this work, if any. A failure is reported, because few callers await it. */
export function closing(reporter: Pick<Environment, 'reportError'>, work?: unknown): Closing {
  const done = Promise.resolve(work).then(
    () => undefined,
    (error: unknown) => reporter.reportError(error),
  );
  return done as Closing;
}

/** The base of a class that holds resources. */
export abstract class Resource implements Closable {
  abstract close(): Closing;

  /** Calls `close`, for `await using`. */
  [asyncDispose](): Promise<void> {
    return this.close();
  }
}
