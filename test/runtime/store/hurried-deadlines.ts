import { pageClock } from '../../../src/runtime/clock.ts';
import type { Stubs } from '../../support/stubs.ts';

/** Makes the storage's deadlines pass in one second instead of twenty. A worker keeps their time, not `setTimeout`. */
export function hurryDeadlines(stubs: Stubs): void {
  const clock = pageClock();
  const after = clock.after.bind(clock);
  stubs.replace(clock, 'after', (delayMs, callback) => after(delayMs / 20, callback));
}
