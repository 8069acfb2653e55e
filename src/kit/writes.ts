import {
  BY_LIBRARY,
  writesOf,
  type OpenWrites,
  type Unsent,
} from '../api/lifecycle/open-writes.ts';
import type { CallOptions } from '../index.ts';

export {
  beginWrite,
  countWrites,
  hasWrites,
  isByLibrary,
  trackWrite,
  writesEnded,
  writesOf,
  type Unsent,
} from '../api/lifecycle/open-writes.ts';
export {
  beforeLogout,
  findHeldWork,
  holdEdits,
  notePrefixesOf,
  notesOf,
  saveHeldEdits,
  type EditOwner,
} from '../runtime/store/held-edits.ts';
export { downloadTests, guardUnload } from '../api/lifecycle/unload-guard.ts';

/** A loop of writes counts as finished after a pause of this length. Its reads between two writes take less. */
const QUIET_MS = 1_000;

/** How long a removed component may keep writing. A forgotten timer must not keep a peer in the page for ever. */
const LAST_WRITES_MS = 60_000;

/** By the name of an outbox, what closes the handle that stays open only to send it. */
const senders = /* @__PURE__ */ new Map<string, () => void>();

/** The options for a public write that a service makes in the background. It delays neither `close` nor an unload. */
export function byLibrary(options: CallOptions = {}): CallOptions {
  return Object.assign({ [BY_LIBRARY]: true }, options);
}

/**
 * Closes what a removed component has used, once its writes have paused. The component's code may still be in a loop of
 * awaited writes, and closing would end that loop halfway. A ring or a client then stays open while it has edits or files to send.
 * Returns a function that ends the wait for the writes.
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
    if (isOpen) afterEdits(writes, close);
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
  return () => {
    closeNow();
    if (writes?.parent && writes.files) close(); // The next handle of the files takes their uploads over.
  };
}

/** One handle for each outbox is enough. Otherwise a page would gain one with each change of its route while offline. */
function afterEdits(writes: OpenWrites | undefined, close: () => void): void {
  const unsent = unsentOf(writes);
  if (!unsent) return close();
  const { sharedName } = unsent;
  if (sharedName !== null) {
    senders.get(sharedName)?.();
    senders.set(sharedName, close);
  }
  void unsent.sent(false).then(() => {
    if (sharedName !== null && senders.get(sharedName) === close) senders.delete(sharedName);
    afterEdits(writes, close);
  });
}

/** The edits that the owner has still to send, or else the files. */
export function unsentOf(writes: OpenWrites | undefined): Unsent | undefined {
  return [writes?.unsent, writes?.files].find(each => each?.has(false));
}
