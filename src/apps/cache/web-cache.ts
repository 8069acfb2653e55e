import type { Files } from '../../services/files/index.ts';
import { CacheError } from './errors.ts';
import { checkPrefixes, isShareable } from './requests.ts';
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
}

/** A `fetch` that shares public responses with the other browsers of the network. */
export interface CachedFetch {
  (input: RequestInfo | URL, init?: RequestInit): Promise<Response>;
  metrics(): CacheMetrics;
  /** Stops answering the service worker. */
  close(): void;
}

/** Creates a cache. It also answers the `respondFromCache` of the page's service worker. */
export function webCache(files: Files, options: WebCacheOptions): CachedFetch {
  if (typeof files?.add !== 'function') {
    throw new CacheError('invalid-argument', 'webCache expects the result of openFiles');
  }
  const prefixes = checkPrefixes(options?.prefixes);
  const { patienceMs = 300, fetch: fetchOrigin = fetch } = options;
  if (!Number.isFinite(patienceMs) || patienceMs <= 0) {
    throw new CacheError(
      'invalid-argument',
      `patienceMs must be a positive number, got ${patienceMs}`,
    );
  }
  const cache = new SharedCache(files, patienceMs, fetchOrigin);
  const cachedFetch = async (input: RequestInfo | URL, init?: RequestInit): Promise<Response> => {
    const request = new Request(input, init);
    if (!isShareable(request, prefixes)) return fetchOrigin(request);
    return cache.get({ url: request.url, integrity: request.integrity, signal: request.signal });
  };
  const close = answerRoute((url, init) => {
    // A URL outside this tab's prefixes must not come back through the service worker.
    const isOwn = prefixes.some(prefix => url.startsWith(prefix));
    return cachedFetch(url, {
      ...init,
      credentials: 'omit',
      cache: isOwn ? 'default' : 'no-cache',
    });
  });
  return Object.assign(cachedFetch, { metrics: (): CacheMetrics => ({ ...cache.metrics }), close });
}
