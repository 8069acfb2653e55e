import { checkBuiltIns } from '../../../kit/built-ins.ts';
import type { Environment } from '../../../index.ts';
import { testHook } from '../../../kit/test-hook.ts';
import { localNetworkCause, type ViewLine, type ViewPlace } from '../../../kit/views.ts';
import { environmentOf } from '../../collections/remote/view-side.ts';
import { ReadLinkError } from '../errors.ts';
import { HttpLine } from '../http-line.ts';
import type { Bytes } from '../read-secret.ts';
import { watchPage } from './page-changes.ts';

const CACHE = 'tabring-views';
const MARK_HEADER = 'tabring-mark';
const RECEIVED_HEADER = 'tabring-received';

/** A sealed view, and the mark of the answer that brought it. */
export type Copy = {
  readonly mark: string;
  readonly bytes: Uint8Array;
  /** When it came, by the reader's clock. Stored: missing before 0.10.0. */
  readonly receivedAtMs?: number | undefined;
};

/** What a reader needs of its page: a real one, or a simulated one. */
export interface ReaderSite {
  readonly environment: Environment;
  readonly line: ViewLine;
  /** Null if the browser has no copy. Never rejects. */
  loadCopy(place: ViewPlace): Promise<Copy | null>;
  /** Null deletes the copy. Never rejects. */
  saveCopy(place: ViewPlace, copy: Copy | null): Promise<void>;
  isHidden(): boolean;
  /** Calls back when the page is shown or hidden, the network comes or goes, or it has slept. Returns an unsubscribe function. */
  watchPage(listener: () => void): () => void;
  /** What to append to the error of a request without an answer; empty if the browser knows no cause. */
  causeOfSilence(place: ViewPlace): Promise<string>;
}

/** A browser may refuse its cache, or lack room. A view works without a copy, so such failures are ignored. */
export function pageSite(signaling: string): ReaderSite {
  checkBuiltIns(ReadLinkError);

  // In a test, the members publish to the test's own server.
  const line = new HttpLine(testHook()?.signaling ?? signaling);

  async function load(place: ViewPlace): Promise<Copy | null> {
    const response = await caches.match(line.urlOf(place), { cacheName: CACHE });
    if (!response) return null;
    const mark = response.headers.get(MARK_HEADER) ?? '';
    const receivedAtMs = Number(response.headers.get(RECEIVED_HEADER)) || undefined;
    return { mark, receivedAtMs, bytes: new Uint8Array(await response.arrayBuffer()) };
  }

  async function save(place: ViewPlace, copy: Copy | null): Promise<void> {
    const cache = await caches.open(CACHE);
    const url = line.urlOf(place);
    if (!copy) return void (await cache.delete(url));

    const headers = { [MARK_HEADER]: copy.mark, [RECEIVED_HEADER]: String(copy.receivedAtMs) };
    await cache.put(url, new Response(copy.bytes as Bytes, { headers }));
  }

  return {
    environment: environmentOf(),
    line,
    loadCopy: place => load(place).catch(() => null),
    saveCopy: (place, copy) => save(place, copy).catch(() => {}),
    isHidden: () => globalThis.document?.hidden ?? false,
    watchPage,
    causeOfSilence: place => localNetworkCause(line.urlOf(place), false),
  };
}
