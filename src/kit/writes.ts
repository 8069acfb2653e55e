import { BY_LIBRARY, writesOf } from '../api/lifecycle/open-writes.ts';
import type { CallOptions } from '../index.ts';

export {
  beginWrite,
  countWrites,
  isByLibrary,
  trackWrite,
  writesEnded,
  writesOf,
} from '../api/lifecycle/open-writes.ts';
export { downloadTests, guardUnload } from '../api/lifecycle/unload-guard.ts';

/** A loop of writes counts as finished after a pause of this length. Its reads between two writes take less. */
const QUIET_MS = 1_000;

/** How long a removed component may keep writing. A forgotten timer must not keep a peer in the page for ever. */
const LAST_WRITES_MS = 60_000;

/** The options for a public write that a service makes in the background. It delays neither `close` nor an unload. */
export function byLibrary(options: CallOptions = {}): CallOptions {
  return Object.assign({ [BY_LIBRARY]: true }, options);
}

/**
 * Closes what a removed component has used, once its writes have paused. The component's code may still be in a loop of
 * awaited writes, and closing would end that loop halfway. Returns a function that closes at once.
 */
export function afterWrites(
  handle: (object & { readonly files?: object }) | undefined,
  close: () => void,
): () => void {
  const writes = writesOf(handle) ?? writesOf(handle?.files);
  const untilMs = performance.now() + LAST_WRITES_MS;
  let isOpen = true;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const closeNow = (): void => {
    clearTimeout(timer);
    if (isOpen) close();
    isOpen = false;
  };
  const check = (): void => {
    const nowMs = performance.now();
    const busyMs = writes?.ends.size ? nowMs : (writes?.endedMs ?? -Infinity);
    const leftMs = Math.min(busyMs + QUIET_MS, untilMs) - nowMs;
    if (leftMs > 0) timer = setTimeout(check, leftMs);
    else closeNow();
  };
  check();
  return closeNow;
}
