import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);

/** How many cores are idle on average during the next `periodMs`. */
export async function idleCores(periodMs: number): Promise<number> {
  const [before, startMs] = [idleMs(), performance.now()];
  await sleep(periodMs);
  return (idleMs() - before) / (performance.now() - startMs);
}
