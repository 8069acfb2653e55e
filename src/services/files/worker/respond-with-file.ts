import { isDownload, parseFilePath, topicOf } from './file-path.ts';
import { relay } from './relay.ts';
import type { WorkerFetchEvent } from './scope.ts';

/** These would run in the application's origin, and pass its `script-src 'self'`. A sandbox does not apply to them. */
const CODE = /script|worker|worklet|xslt/;

/**
 * In a service worker: responds to the event if it requests a URL of `files.url`, and returns whether it does. The
 * bytes come from an open tab. No response can run as the application.
 */
export function respondWithFile(event: WorkerFetchEvent): boolean {
  const url = new URL(event.request.url);
  const file = url.origin === location.origin ? parseFilePath(url) : null;
  if (file) event.respondWith(respond(event, topicOf(file.network)).then(sandboxed));
  return file !== null;
}

async function respond(event: WorkerFetchEvent, topic: string): Promise<Response> {
  const { method, destination, url } = event.request;
  if (method !== 'GET' && method !== 'HEAD') {
    const headers = { allow: 'GET, HEAD' };
    return new Response(`the method must be GET or HEAD, got ${method}`, { status: 405, headers });
  }
  if (CODE.test(destination)) {
    return new Response('a file cannot be loaded as a script', { status: 403 });
  }
  const response = await relay(event, { topic });
  // The text of an error would replace the application. After status 204, the browser stays on the page.
  if (!response?.ok && destination === 'document' && isDownload(new URL(url))) {
    await response?.body?.cancel();
    return new Response(null, { status: 204 });
  }
  return response ?? new Response('No open tab has the files of this network.', { status: 503 });
}

function sandboxed(response: Response): Response {
  response.headers.set('content-security-policy', 'sandbox');
  response.headers.set('x-content-type-options', 'nosniff');
  return response;
}
