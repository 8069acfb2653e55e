import type { Clock } from '../../clock.ts';
import { pause } from '../../wait.ts';

/**
 * Runs each step in a task of its own. A phone takes many seconds for a large log. In one task it would not renew its claim,
 * and would lose the term.
 */
export async function inTasks<T>(clock: Clock, steps: Generator<void, T>): Promise<T> {
  for (; ; await pause(clock, 0)) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
