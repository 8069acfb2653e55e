import { readlinkSync, rmSync, statSync, utimesSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/*
 * Chromium locks its profile with a link to `HOST-PID`. It clears the lock of a dead process itself, but never that of
 * another host, and each new container has another host name. So a running command shows that it is alive: it keeps
 * changing the folder's time of modification. That works across containers, and on a full disk.
 */

const LOCK = 'SingletonLock';
const BEAT_MS = 1_000;
const WATCHED_BEAT_COUNT = 8;

/** Removes the lock of another host, unless a command there is alive. Then the browser refuses to start. */
export async function clearStaleLock(data: string, report: (line: string) => void): Promise<void> {
  const holder = holderOf(data);
  const host = holder?.replace(/-\d+$/, '');
  if (host === undefined || host === hostname()) return;
  const { mtimeMs } = statSync(data);
  for (let beat = 0; beat < WATCHED_BEAT_COUNT; beat++) {
    await sleep(BEAT_MS);
    if (statSync(data).mtimeMs !== mtimeMs) return;
  }
  if (holderOf(data) !== holder) return;
  rmSync(join(data, LOCK), { force: true });
  report(`removed the lock of the host "${host}", which no longer uses the data folder`);
}

/** Shows that the folder is in use. Returns a function that stops it. */
export function showAlive(data: string): () => void {
  const timer = setInterval(() => {
    try {
      utimesSync(data, new Date(), new Date());
    } catch {
      // Only the folder's owner may set its times. The browser's own lock on its database still holds.
    }
  }, BEAT_MS);
  return () => clearInterval(timer);
}

function holderOf(data: string): string | undefined {
  try {
    return readlinkSync(join(data, LOCK));
  } catch {
    return undefined; // No lock, or a system on which the browser locks in another way.
  }
}
