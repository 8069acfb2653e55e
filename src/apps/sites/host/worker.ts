// The entry of tabring-site-worker.js. It answers a site's requests through the boot page of their visit.
import {
  controlOpenPages,
  openPages,
  relay,
  workerScope,
  type WorkerClient,
  type WorkerFetchEvent,
} from '../../../services/files/worker/index.ts';
import { BOOT_PAGE, versionOfBootPage } from './protocol.ts';
import { versionOf } from './visits.ts';

async function respond(event: WorkerFetchEvent): Promise<Response> {
  const version = await versionOf(event);
  const tabs = async (): Promise<WorkerClient[]> =>
    (await openPages()).filter(({ url }) => versionOfBootPage(url) === version);
  const response = await relay(event, { topic: 'site', tabs });
  return response ?? new Response('The application of this site is not open.', { status: 503 });
}

controlOpenPages();
workerScope().addEventListener('fetch', event => {
  const { origin, pathname } = new URL(event.request.url);
  if (origin === location.origin && pathname !== `/${BOOT_PAGE}`) event.respondWith(respond(event));
});
