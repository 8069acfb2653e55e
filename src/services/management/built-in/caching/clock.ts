import type { Environment } from '../../../../index.ts';

/** The two clocks may differ by this much between readings without a sleep. */
const JITTER_MS = 50;

/** A clock that never runs backwards. Unlike `performance.now()` on some systems, it goes on while the machine sleeps. */
export function clockThroughSleep(environment: Pick<Environment, 'now' | 'wallMs'>): () => number {
  let offsetMs = environment.wallMs() - environment.now();
  let sleptMs = 0;
  return () => {
    const nowMs = environment.now();
    const jumpMs = environment.wallMs() - nowMs - offsetMs;
    offsetMs += jumpMs;
    if (jumpMs > JITTER_MS) sleptMs += jumpMs;
    return nowMs + sleptMs;
  };
}
