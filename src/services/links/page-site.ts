import type { Tabring } from '../../index.ts';
import { imported } from '../../kit/errors.ts';
import { writesOf } from '../../kit/writes.ts';
import type { Counts, Site } from './site.ts';

/** How often the outbox of an open group is counted. */
const COUNT_MS = 1_000;

/** The event `storage` reaches only other pages. This one tells the other lists of the page that has written. */
const STORED = 'tabring-links-stored';

const environment: Site['environment'] = {
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
  randomBytes: bytes => crypto.getRandomValues(bytes),
  reportError: error => reportError(error),
};

const PAGE_SITE: Site = {
  environment,
  storage: {
    getItem: key => localStorage.getItem(key),
    setItem(key, value) {
      localStorage.setItem(key, value);
      queueMicrotask(() => window.dispatchEvent(new window.Event(STORED)));
    },
  },
  onStored(key, listener) {
    const ended = new window.AbortController();
    const onStorage = (event: StorageEvent): void => {
      if (event.key === key || event.key === null) listener();
    };
    window.addEventListener('storage', onStorage, { signal: ended.signal });
    window.addEventListener(STORED, listener, { signal: ended.signal });
    return () => ended.abort();
  },
  onReturn(listener) {
    const ended = new window.AbortController();
    const onVisibility = (): void => {
      if (!document.hidden) listener();
    };
    window.addEventListener('online', listener, { signal: ended.signal });
    document.addEventListener('visibilitychange', onVisibility, { signal: ended.signal });
    return () => ended.abort();
  },
  watchCounts,
  rings: async () => (await imported(import('./page-rings.ts'))).PAGE_RINGS,
};

/** A server that renders the page has no list. It stores nothing, because all visitors share its modules. */
const SERVER_SITE: Site = {
  ...PAGE_SITE,
  environment: { ...environment, after: () => () => {} },
  storage: { getItem: () => null, setItem: () => {} },
  onStored: () => () => {},
  onReturn: () => () => {},
};

export function pageSite(): Site {
  return typeof document === 'undefined' ? SERVER_SITE : PAGE_SITE;
}

/** It polls, because an observer of the outbox would keep rejected edits from the application's `onError`. */
function watchCounts(ring: Tabring, signal: AbortSignal, listener: (counts: Counts) => void): void {
  let read: (() => Counts | null) | undefined;
  const count = async (): Promise<void> => {
    if (signal.aborted || ring.status === 'left') stop();
    if (signal.aborted || !writesOf(ring)?.unsent) return; // The page has opened no outbox.

    read ??= await readerOf(ring);
    const counts = read();
    if (counts) listener(counts);
  };
  const countNow = (): void => void count().catch(environment.reportError);

  const timer = setInterval(countNow, COUNT_MS);
  const stopStatus = ring.on('statuschange', countNow);
  document.addEventListener('visibilitychange', countNow);
  const stop = (): void => {
    clearInterval(timer);
    stopStatus();
    document.removeEventListener('visibilitychange', countNow);
  };
  countNow();
}

async function readerOf(ring: Tabring): Promise<() => Counts | null> {
  const { outbox, Outbox } = await imported(import('./page-outbox.ts'));
  const box = outbox(ring);
  return () => {
    const { state } = box;
    if (state === Outbox.LOADING) return null;
    return { unsent: state.pending.length, rejected: state.rejected.length };
  };
}
