import { asyncDispose, closing, onLeave, type Closable, type Closing } from '../../kit/closing.ts';
import { reporterOf } from '../../kit/listeners.ts';
import { onAbort } from '../../kit/waiting.ts';
import type { Files } from '../../services/files/index.ts';
import { checks } from './errors.ts';
import { acceptOf, checkPrefixes, isShareable } from './requests.ts';
import { answerRoute } from './route.ts';
import { SharedCache, type CacheMetrics } from './shared-cache.ts';

/** Options of `webCache`. */
export interface WebCacheOptions {
  /** Only URLs that begin with one of these are shared. They may be relative to the page. */
  readonly prefixes: readonly string[];
  /** The origin is asked after this long without an answer from the ring or a byte from a peer. Default 300. */
  readonly patienceMs?: number;
  /** Replaces the global `fetch`, as in a simulation. */
  readonly fetch?: typeof fetch;
  /** Gets the background errors. A failure of the ring or of a peer is none: the origin is asked instead. */
  readonly onError?: (error: unknown) => void;
}

/** A `fetch` that shares public responses with the other browsers of the network. */
export interface CachedFetch extends Closable {
  (input: RequestInfo | URL, init?: RequestInit): Promise<Response>;
  metrics(): CacheMetrics;
  /** Stops sharing, and answering the service worker. Later requests go to the origin. */
  close(): Closing;
}

/** Creates a cache. It also answers the `respondFromCache` of the page's service worker. */
export function webCache(files: Files, options: WebCacheOptions): CachedFetch {
  const { ring } = checks.files(files);
  const prefixes = checkPrefixes(options?.prefixes);
  const { patienceMs = 300, fetch: fetchOrigin = fetch, onError } = options;
  if (!Number.isFinite(patienceMs) || patienceMs <= 0) {
    throw checks.refusal('patienceMs', 'a positive number', patienceMs);
  }
  checks.optional('function', { onError });
  const controller = new AbortController();
  const closed = controller.signal;
  const reporter = reporterOf(ring.environment, onError);
  const cache = new SharedCache(files, { patienceMs, fetch: fetchOrigin, reporter, closed });
  const cachedFetch = async (input: RequestInfo | URL, init?: RequestInit): Promise<Response> => {
    const request = new Request(input, init);
    if (closed.aborted || !isShareable(request, prefixes)) return fetchOrigin(request);
    const { url, integrity, signal } = request;
    return cache.get({ url, accept: acceptOf(request), integrity, signal });
  };
  const stopAnswering = answerRoute((url, init) => {
    // A URL outside this tab's prefixes must not come back through the service worker.
    const isOwn = prefixes.some(prefix => url.startsWith(prefix));
    return cachedFetch(url, {
      ...init,
      credentials: 'omit',
      cache: isOwn ? 'default' : 'no-cache',
    });
  });
  const close = (): Closing => closing(reporter, controller.abort());
  for (const stop of [stopAnswering, onLeave(ring, close)]) onAbort(closed, stop);
  const metrics = (): CacheMetrics => ({ ...cache.metrics });
  return Object.assign(cachedFetch, { metrics, close, [asyncDispose]: close });
}
