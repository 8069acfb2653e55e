import { answerWorker, relay, type WorkerFetchEvent } from '../../services/files/worker/index.ts';
import { checkPrefixes, isShareable, isUnder, isUnsafe } from './requests.ts';

const TOPIC = 'cache';
const CHANGE_TOPIC = 'cache.change';

/** A page that is still loading has no cache yet, and its requests should not wait for one. */
const ACCEPT_MS = 300;

/**
 * In a service worker: responds to the event through the `webCache` of an open tab, if its request may be shared.
 * Returns whether it responds. Without such a tab, the request goes to the origin.
 */
export function respondFromCache(event: WorkerFetchEvent, prefixes: readonly string[]): boolean {
  const { request } = event;
  const checked = checkPrefixes(prefixes);

  // `no-cache` does not count here, because the cache itself asks the origin with it.
  const isOutdating = isUnsafe(request) || request.cache === 'reload';
  if (isOutdating && isUnder(checked, request.url)) {
    event.waitUntil(relay(event, { topic: CHANGE_TOPIC }));
  }
  if (!isShareable(request, checked)) return false;

  const relayed = relay(event, { topic: TOPIC, acceptMs: ACCEPT_MS });
  event.respondWith(relayed.then(response => response ?? fetch(request)));
  return true;
}

/** Calls back with the URL of each request that the worker has seen, and that makes stored responses out of date. Returns a function that stops it. */
export function answerChanges(invalidate: (url: string) => Promise<void>): () => void {
  return answerWorker(CHANGE_TOPIC, async ({ url }) => {
    await invalidate(url);
    return { status: 204, headers: {}, body: null };
  });
}

/** The tab's side of `respondFromCache`. Returns a function that stops it. */
export function answerRoute(
  get: (url: string, init: RequestInit) => Promise<Response>,
): () => void {
  return answerWorker(TOPIC, async ({ url, accept, integrity }, signal) => {
    const response = await get(url, { headers: accept ? { accept } : {}, integrity, signal });
    const body = await response.blob();
    // The body has been decoded.
    const { 'content-encoding': _, ...headers } = Object.fromEntries(response.headers);
    return {
      status: response.status,
      headers: { ...headers, 'content-length': String(body.size) },
      body: body.size === 0 ? null : skip => body.slice(skip).stream(),
    };
  });
}
