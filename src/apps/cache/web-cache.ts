import { asyncDispose, closing, onLeave, type Closable, type Closing } from '../../kit/closing.ts';
import { reporterOf } from '../../kit/listeners.ts';
import { onAbort } from '../../kit/waiting.ts';
import type { Files } from '../../services/files/index.ts';
import { checks } from './errors.ts';
import { acceptOf, checkPrefixes, isShareable, isUnder, outdatedBy } from './requests.ts';
import { answerChanges, answerRoute } from './route.ts';
import { PASS_MS, SharedCache, type CacheMetrics } from './shared-cache.ts';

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

  const passOn = async (request: Request): Promise<Response> => {
    let response: Response | undefined;
    try {
      response = await fetchOrigin(request);
      return response;
    } finally {
      const urls = outdatedBy(request, response).filter(url => isUnder(prefixes, url));
      await Promise.all(urls.map(url => cache.invalidate(url, request.signal)));
    }
  };

  const cachedFetch = async (input: RequestInfo | URL, init?: RequestInit): Promise<Response> => {
    const request = new Request(input, init);
    if (closed.aborted) return fetchOrigin(request);
    if (!isShareable(request, prefixes)) return passOn(request);

    const { url, integrity, signal } = request;
    return cache.get({ url, accept: acceptOf(request), integrity, signal });
  };

  const stopAnswering = answerRoute((url, init) => {
    // A URL outside this tab's prefixes must not come back through the service worker.
    const isOwn = isUnder(prefixes, url);
    return cachedFetch(url, {
      ...init,
      credentials: 'omit',
      cache: isOwn ? 'default' : 'no-cache',
    });
  });
  // The worker reports a request as it begins, so a response of the next moments may still be the old one.
  const stopFollowing = answerChanges(url => cache.invalidate(url, closed, PASS_MS));

  const close = (): Closing => closing(reporter, controller.abort());
  for (const stop of [stopAnswering, stopFollowing, onLeave(ring, close)]) onAbort(closed, stop);
  const metrics = (): CacheMetrics => ({ ...cache.metrics });
  return Object.assign(cachedFetch, { metrics, close, [asyncDispose]: close });
}
