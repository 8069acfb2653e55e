import { join } from 'node:path';
import { build, type Connect, type Plugin } from 'vite';
import { BOOT_PAGE, SITE_WORKER } from '../../src/apps/sites/host/protocol.ts';
import { ROOT } from '../root.ts';

/** The files that a web server must serve as they are, and how each is made. */
const STATIC_FILES: Readonly<Record<string, () => Promise<string>>> = {
  'tabring-worker.js': () => classicScript('src/services/files/worker/standalone.ts'),
  [SITE_WORKER]: () => classicScript('src/apps/sites/host/worker.ts'),
  [BOOT_PAGE]: async () => bootPage(await classicScript('src/apps/sites/host/boot.ts')),
};

/** The host name of a site on this machine. */
const SITE_HOST = /^[\da-f]{32}\.localhost(:\d+)?$/;

function bootPage(script: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="referrer" content="same-origin">
<title>Site</title>
<style>iframe { position: fixed; inset: 0; width: 100%; height: 100%; border: 0 }</style>
<body>
<script>${script}</script>
`;
}

/** An entry with all that it imports, as one classic script: not every browser has service workers that are modules. */
async function classicScript(path: string): Promise<string> {
  const result = await build({
    configFile: false,
    logLevel: 'warn',
    publicDir: false,
    build: {
      write: false,
      target: 'es2022',
      rolldownOptions: { input: join(ROOT, path), output: { format: 'iife' } },
    },
  });
  const [chunk] = [result].flat().flatMap(each => ('output' in each ? each.output : []));
  if (chunk?.type !== 'chunk') throw new Error(`${path} must be bundled into one script`);
  return chunk.code;
}

/** Builds the static files. Resolves to their names and texts. */
export function buildStaticFiles(): Promise<[name: string, text: string][]> {
  return Promise.all(
    Object.entries(STATIC_FILES).map(async ([name, make]) => [name, await make()]),
  );
}

const nameOf = ({ url = '' }: Connect.IncomingMessage): string => url.replace(/^\/|\?.*/gs, '');

/** A site's origin gets the two files of a host, and nothing of the application. */
const asSitesHost: Connect.NextHandleFunction = (request, response, next) => {
  const isHostFile = [BOOT_PAGE, SITE_WORKER].includes(nameOf(request));
  if (isHostFile || !SITE_HOST.test(request.headers.host ?? '')) return next();
  response.writeHead(404).end('A site is shown only inside its application.');
};

/** Answers for the static files from their sources. */
const fromSources: Connect.NextHandleFunction = (request, response, next) => {
  const name = nameOf(request);
  const make = Object.hasOwn(STATIC_FILES, name) ? STATIC_FILES[name] : undefined;
  if (!make) return next();
  const type = name.endsWith('.js') ? 'text/javascript' : 'text/html; charset=utf-8';
  make().then(text => response.setHeader('content-type', type).end(text), next);
};

/** Puts the static files at the root of the development server, and of every build of pages that use files. */
export const WITH_STATIC_FILES: Plugin = {
  name: 'tabring:static-files',
  configureServer({ middlewares }) {
    middlewares.use(asSitesHost).use(fromSources);
  },
  configurePreviewServer({ middlewares }) {
    middlewares.use(asSitesHost);
  },
  async generateBundle() {
    const ids = [...this.getModuleIds()];
    const isNeeded =
      ids.some(id => id.endsWith('.html')) && ids.some(id => id.includes('/src/services/files/'));
    for (const [fileName, source] of isNeeded ? await buildStaticFiles() : []) {
      this.emitFile({ type: 'asset', fileName, source });
    }
  },
};
