import { readFileSync } from 'node:fs';
import { untilTrue } from '../../src/testing/waiting.ts';

export { untilTrue, within } from '../../src/testing/waiting.ts';

/** Whether a process is at work. One that has ended and whose parent has not noticed is not. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch {
    return false;
  }
  if (process.platform !== 'linux') return true;
  try {
    // The state follows the name, which is in brackets and may contain anything.
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2)[0] !== 'Z';
  } catch {
    return false;
  }
}

/** Waits until none of the processes is alive; returns those that are when the time is over. */
export async function untilEnded(pids: readonly number[], timeoutMs: number): Promise<number[]> {
  return untilTrue(
    () => pids.filter(isAlive),
    left => left.length === 0,
    timeoutMs,
  );
}
