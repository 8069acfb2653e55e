import { BY_LIBRARY, writesEnded, writesOf } from '../api/lifecycle/open-writes.ts';
import type { CallOptions } from '../index.ts';

export {
  beginWrite,
  isByLibrary,
  setWrites,
  trackWrite,
  writesOf,
  type OpenWrites,
} from '../api/lifecycle/open-writes.ts';
export { downloadTests, guardUnload } from '../api/lifecycle/unload-guard.ts';

/** How long the writes of an unmounted component may take: the default timeout of `ring.close`. */
const LAST_WRITES_MS = 10_000;

/** The options for a public write that a service makes in the background. It delays neither `close` nor an unload. */
export function byLibrary(options: CallOptions = {}): CallOptions {
  return Object.assign({ [BY_LIBRARY]: true }, options);
}

/**
 * For a hook that closes a client, files or an app on them. That ends their calls, so the open writes go first. Returns a
 * function that closes at once.
 */
export function afterWrites(
  handle: (object & { readonly files?: object }) | undefined,
  close: () => void,
): () => void {
  const writes = writesOf(handle) ?? writesOf(handle?.files);
  let isOpen = true;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const closeNow = (): void => {
    clearTimeout(timer);
    if (isOpen) close();
    isOpen = false;
  };
  if (writes?.ends.size) {
    timer = setTimeout(closeNow, LAST_WRITES_MS);
    void writesEnded(writes).then(closeNow);
  } else closeNow();
  return closeNow;
}
