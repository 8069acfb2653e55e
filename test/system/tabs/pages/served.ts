/* oxlint-disable import/default -- Vite makes the URL of the worker. */
import { playback } from '../../../../bench/playback/page.ts';
import { RingSite } from '../../../../src/apps/sites/elements/index.ts';
import { localSitesHost, openSites, type Sites } from '../../../../src/apps/sites/index.ts';
import { siteAddress } from '../../../../src/apps/sites/origin.ts';
import cacheWorkerUrl from './served-worker.ts?worker&url';

const served = {
  cacheWorkerUrl,
  sites: (): Sites => openSites(window.servedFiles),
  keyOf: async (name: string): Promise<string> =>
    (await siteAddress(window.servedFiles.ring, name, localSitesHost())).key,

  /** Adds a `<ring-site>`. */
  show(name: string, host = localSitesHost()): RingSite {
    const files = window.servedFiles;
    return document.body.appendChild(Object.assign(new RingSite(), { files, name, host }));
  },

  /** Resolves to the `report` of the next message that a frame sends with one. */
  nextReport: (): Promise<unknown> =>
    new Promise(resolve => {
      addEventListener('message', ({ data }) => data?.report && resolve(data.report));
    }),
};

declare global {
  interface Window {
    served: typeof served;
  }
}

Object.assign(window, { playback, served });
