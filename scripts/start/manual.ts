import { existsSync } from 'node:fs';
import { join } from 'node:path';
import express from 'express';
import type { Connect, Plugin } from 'vite';
import { ROOT } from '../root.ts';

export const MANUAL_PATH = '/manual/';
const FOLDER = join(ROOT, 'dist/manual');
const NOT_BUILT = 'The manual is not built yet. Run "npm run manual", then reload this page.';

function serveManual({ middlewares }: { readonly middlewares: Connect.Server }): void {
  const site = express()
    .use(express.static(FOLDER))
    .use((_, response) => {
      response.status(404);
      if (existsSync(join(FOLDER, '404.html'))) response.sendFile('404.html', { root: FOLDER });
      else response.type('text').send(NOT_BUILT);
    });
  middlewares.use(MANUAL_PATH, site);
}

/** Serves the documentation site of the last build. The demo starts without waiting for one. */
export const WITH_MANUAL: Plugin = {
  name: 'tabring:manual',
  configureServer: serveManual,
  configurePreviewServer: serveManual,
};
