import {
  openPages,
  workerScope,
  type WorkerFetchEvent,
} from '../../../services/files/worker/index.ts';
import { versionOfBootPage } from './protocol.ts';

/** The version of each page and worker of the site. It is stored, because the browser may stop the service worker. */
const CACHE = 'tabring visits';

/** When this many are stored, those of closed pages are removed. */
const STORED_MAX = 200;

async function versionOfClient(id: string | undefined): Promise<string | undefined> {
  return id ? (await caches.match(`/${id}`, { cacheName: CACHE }))?.text() : undefined;
}

async function remember(id: string, version: string): Promise<void> {
  const cache = await caches.open(CACHE);
  const keys = await cache.keys();
  if (keys.length >= STORED_MAX) {
    const clients = await workerScope().clients.matchAll({
      type: 'all',
      includeUncontrolled: true,
    });
    const open = new Set(clients.map(client => `${location.origin}/${client.id}`));
    await Promise.all(keys.filter(key => !open.has(key.url)).map(key => cache.delete(key)));
  }
  await cache.put(`/${id}`, new Response(version));
}

/** For a navigation without a client, as in Firefox: its referrer is a boot page, or a page of the visit. */
async function versionByReferrer(referrer: string): Promise<string | undefined> {
  // The page that had the focus last comes first.
  const pages = await openPages();
  return (
    versionOfBootPage(referrer) ??
    (await versionOfClient(pages.find(({ url }) => url.split('#')[0] === referrer)?.id)) ??
    pages.map(({ url }) => versionOfBootPage(url)).find(version => version !== null)
  );
}

/**
 * The version of the visit that a request belongs to. Two tabs may show two versions of a site, and share one service
 * worker. So a new page inherits the version of the page that opened it.
 */
export async function versionOf(event: WorkerFetchEvent): Promise<string | undefined> {
  const { clientId, resultingClientId, request } = event;
  const version = (await versionOfClient(clientId)) ?? (await versionByReferrer(request.referrer));
  if (version !== undefined && resultingClientId) await remember(resultingClientId, version);
  return version;
}
