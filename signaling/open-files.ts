import { readFileSync } from 'node:fs';

/** Left for the process itself, the database's connections, and the files of the vaults' requests under way. */
const RESERVED_COUNT = 192;

/** The number of open files that the system leaves for connections and downloads. Only Linux tells its limit. */
export function freeFileCount(): number {
  let limits: string;
  try {
    limits = readFileSync('/proc/self/limits', 'latin1');
  } catch {
    return Infinity; // Another system, or no file can be opened just now.
  }

  const limit = Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? Infinity);
  return Math.max(limit - RESERVED_COUNT, Math.floor(limit / 2));
}
