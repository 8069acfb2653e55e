import { answerWorker, relay, type WorkerFetchEvent } from '../../services/files/worker/index.ts';
import { checkPrefixes, isShareable } from './requests.ts';

const TOPIC = 'cache';

/** A page that is still loading has no cache yet, and its requests should not wait for one. */
const ACCEPT_MS = 300;

/**
 * In a service worker: responds to the event through the `webCache` of an open tab, if its request may be shared.
 * Returns whether it responds. Without such a tab, the request goes to the origin.
 */
export function respondFromCache(event: WorkerFetchEvent, prefixes: readonly string[]): boolean {
  if (!isShareable(event.request, checkPrefixes(prefixes))) return false;
  const relayed = relay(event, { topic: TOPIC, acceptMs: ACCEPT_MS });
  event.respondWith(relayed.then(response => response ?? fetch(event.request)));
  return true;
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
