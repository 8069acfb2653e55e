import type { Environment } from '../../../index.ts';
import { testHook } from '../../../kit/test-hook.ts';
import type { ViewLine, ViewPlace } from '../../../kit/views.ts';
import { onAbort } from '../../../kit/waiting.ts';
import { environmentOf } from '../../collections/remote/view-side.ts';
import { HttpLine } from '../http-line.ts';
import type { Bytes } from '../read-secret.ts';

const CACHE = 'tabring-views';
const MARK_HEADER = 'tabring-mark';

/** A sealed view, and the mark of the answer that brought it. */
export type Copy = { readonly mark: string; readonly bytes: Uint8Array };

/** What a reader needs of its page: a real one, or a simulated one. */
export interface ReaderSite {
  readonly environment: Environment;
  readonly line: ViewLine;
  /** Null if the browser has no copy. Never rejects. */
  loadCopy(place: ViewPlace): Promise<Copy | null>;
  /** Null deletes the copy. Never rejects. */
  saveCopy(place: ViewPlace, copy: Copy | null): Promise<void>;
  /** Resolves when the page is visible, or the signal fires. */
  whenVisible(signal: AbortSignal): Promise<void>;
}

/** A browser may refuse its cache, or lack room. A view works without a copy, so such failures are ignored. */
export function pageSite(signaling: string): ReaderSite {
  // In a test, the members publish to the test's own server.
  const line = new HttpLine(testHook()?.signaling ?? signaling);

  async function load(place: ViewPlace): Promise<Copy | null> {
    const response = await caches.match(line.urlOf(place), { cacheName: CACHE });
    if (!response) return null;
    const mark = response.headers.get(MARK_HEADER) ?? '';
    return { mark, bytes: new Uint8Array(await response.arrayBuffer()) };
  }

  async function save(place: ViewPlace, copy: Copy | null): Promise<void> {
    const cache = await caches.open(CACHE);
    const url = line.urlOf(place);
    const headers = { [MARK_HEADER]: copy?.mark ?? '' };
    if (!copy) await cache.delete(url);
    else await cache.put(url, new Response(copy.bytes as Bytes, { headers }));
  }

  return {
    environment: environmentOf(),
    line,
    loadCopy: place => load(place).catch(() => null),
    saveCopy: (place, copy) => save(place, copy).catch(() => {}),
    whenVisible,
  };
}

function whenVisible(signal: AbortSignal): Promise<void> {
  if (!globalThis.document?.hidden || signal.aborted) return Promise.resolve();

  return new Promise(resolve => {
    const end = (): void => {
      stop();
      document.removeEventListener('visibilitychange', end);
      resolve();
    };
    const stop = onAbort(signal, end);
    document.addEventListener('visibilitychange', end);
  });
}
