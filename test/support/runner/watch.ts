import { watch } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT } from './files.ts';

/** An editor or a formatter writes several times for one change. */
const SETTLE_MS = 200;

/** Calls `run` now, and again after every change in the folders. It never ends. */
export async function watchFolders(
  folders: readonly string[],
  run: () => Promise<void>,
): Promise<never> {
  let onChange = (): void => {};
  for (const folder of folders) watch(join(ROOT, folder), { recursive: true }, () => onChange());
  for (;;) {
    // A change during a run starts the next one.
    const changed = new Promise<void>(resolve => (onChange = resolve));
    await run();
    console.log(`\nWaiting for a change in ${folders.join(' or ')}.`);
    await changed;
    await sleep(SETTLE_MS);
  }
}
