import { readdirSync, readFileSync } from 'node:fs';

/** `/proc` counts in hundredths of a second, whatever the kernel's own clock does. */
const TICK_MS = 10;

type Process = { readonly parent: number; readonly tookMs: number };

/** Null for a process that has ended just now. */
function readProcess(pid: number): Process | null {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // Behind the name, which may hold anything: state, parent, and ten more before the times.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    const [parent, user, system] = [1, 11, 12].map(at => Number(fields[at]));
    return { parent: parent ?? 0, tookMs: TICK_MS * ((user ?? 0) + (system ?? 0)) };
  } catch {
    return null;
  }
}

/**
 * Processor time that a process and all that it has started have taken so far, in milliseconds. Linux only:
 * throws where there is no `/proc`.
 */
export function processorMs(root: number): number {
  const processes = new Map<number, Process>();
  for (const name of readdirSync('/proc')) {
    const found = /^\d+$/.test(name) ? readProcess(Number(name)) : null;
    if (found) processes.set(Number(name), found);
  }
  const isOfRoot = (pid: number): boolean => {
    for (let at = pid; at > 1; at = processes.get(at)?.parent ?? 0) if (at === root) return true;
    return false;
  };
  let sumMs = 0;
  for (const [pid, { tookMs }] of processes) if (isOfRoot(pid)) sumMs += tookMs;
  return sumMs;
}
