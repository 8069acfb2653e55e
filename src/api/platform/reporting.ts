import { TabringError } from '../../core/kernel/errors.ts';
import type { Environment } from './environment.ts';

/** The environment that a ring gives its services: what they report also becomes a `problem` of the ring. */
export function withProblems(
  environment: Environment,
  onProblem: (error: TabringError) => void,
): Environment {
  let isReporting = false;
  return {
    ...environment,
    reportError(cause) {
      environment.reportError(cause);
      if (isReporting) return; // A listener of `problem` has passed the error back.
      isReporting = true;
      const message = cause instanceof Error ? cause.message : 'background work failed';
      onProblem(new TabringError('background-failed', message, { cause }));
      isReporting = false;
    },
  };
}
