import type { Environment } from '../../../index.ts';

/** Wraps a caller's listener, so that an error in it is reported and does not interrupt the relay. */
export function guarded<Arguments extends unknown[]>(
  environment: Environment,
  listener: ((...values: Arguments) => void) | undefined,
): (...values: Arguments) => void {
  return (...values) => {
    try {
      listener?.(...values);
    } catch (error) {
      environment.reportError(error);
    }
  };
}
