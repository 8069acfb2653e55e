import { join } from 'node:path';
import { build, type Connect, type Plugin } from 'vite';
import { ROOT } from '../root.ts';

/** The files that a web server must serve as they are, and how each is made. */
const STATIC_FILES: Readonly<Record<string, () => Promise<string>>> = {
  'tabring-worker.js': () => classicScript('src/files/worker/standalone.ts'),
};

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

/** Answers for the static files from their sources. */
const fromSources: Connect.NextHandleFunction = (request, response, next) => {
  const name = request.url?.split('?')[0]?.slice(1) ?? '';
  const make = Object.hasOwn(STATIC_FILES, name) ? STATIC_FILES[name] : undefined;
  if (!make) return next();
  const type = name.endsWith('.js') ? 'text/javascript' : 'text/html; charset=utf-8';
  make().then(text => response.setHeader('content-type', type).end(text), next);
};

/** Puts the static files at the root of the development server, and of every build of pages that use files. */
export const WITH_STATIC_FILES: Plugin = {
  name: 'tabring:static-files',
  configureServer({ middlewares }) {
    middlewares.use(fromSources);
  },
  async generateBundle() {
    const ids = [...this.getModuleIds()];
    const isNeeded =
      ids.some(id => id.endsWith('.html')) && ids.some(id => id.includes('/src/files/'));
    for (const [fileName, source] of isNeeded ? await buildStaticFiles() : []) {
      this.emitFile({ type: 'asset', fileName, source });
    }
  },
};
