import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'vite';
import { serveFolder } from '../../../scripts/lab/web-server.ts';
import { startSignalingProcess } from '../../../scripts/signaling-process.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { packedPackage } from '../../support/runner/package.ts';
import { createProject } from '../application/install-package.ts';
import type { ServedProject } from '../application/served-project.ts';

export type AppName = 'react' | 'site' | 'album';

const HOST = '127.0.0.1';

/** The site loads the package's files as they are. */
const BROWSER_FILES = {
  'tabring/collections': '/tabring/collections.js',
  'tabring/elements': '/tabring/elements.js',
};

/** Makes a page pass for one on a phone. `lock` hides it, whichever tab is in front. */
const PHONE = `<script>
  let isLocked = false;
  Object.defineProperty(navigator, 'userAgent', { value: navigator.userAgent + ' Mobile' });
  const isHidden = () => isLocked || Reflect.get(Document.prototype, 'hidden', document);
  Object.defineProperty(document, 'hidden', { get: isHidden });
  window.lock = is => void ((isLocked = is), document.dispatchEvent(new Event('visibilitychange')));
</script>`;

const folders: Partial<Record<AppName, Promise<string>>> = {};

async function buildApplication(app: AppName): Promise<string> {
  const root = createProject({}, 'test/system/monkey');
  await build({
    root,
    configFile: false,
    logLevel: 'error',
    define: { 'process.env.NODE_ENV': '"development"' }, // For StrictMode.
    build: {
      minify: false,
      modulePreload: false,
      rolldownOptions: {
        input: join(root, app === 'react' ? 'app/react.tsx' : `app/${app}.ts`),
        external: app === 'site' ? Object.keys(BROWSER_FILES) : [],
        output: {
          entryFileNames: 'app.js',
          paths: BROWSER_FILES,
          // A hot reload runs app.js again, and must keep the modules that it imports.
          codeSplitting: {
            groups: [{ name: 'kept', test: /node_modules|bank\.ts/, tags: ['$initial'] }],
          },
        },
      },
    },
  });
  const folder = join(root, 'dist');
  if (app === 'site') {
    cpSync(join(packedPackage(), 'dist/browser'), join(folder, 'tabring'), { recursive: true });
  }
  return folder;
}

/** Serves an application with a new signaling server from the package. Each application is built once. */
export async function serveApplication(
  app: AppName,
  { phones = false } = {},
): Promise<ServedProject> {
  const folder = await (folders[app] ??= buildApplication(app));
  const script = join(packedPackage(), 'dist/tabring-signaling.js');
  const args = app === 'album' ? ['--vaults', temporaryFolder()] : [];
  const signaling = await startSignalingProcess({ port: 0, host: HOST, script, args });
  const head = `<!doctype html><html data-signaling="${signaling.url}"><link rel="icon" href="data:,">
    <script>addEventListener('pageshow', () => (window.isShown = true));</script>${phones ? PHONE : ''}`;
  const page = (next: string): string => `${head}<script type="module" src="/app.js"></script>
    <main data-next="${next}"></main><a id="away" href="/elsewhere">Elsewhere</a>`;
  const pages = {
    '/one': page('/two'),
    '/two': page('/three'),
    '/three': page('/one'),
    '/elsewhere': head,
  };
  const web = await serveFolder(folder, HOST, {
    pages,
    headers: { 'cache-control': 'max-age=3600' },
  });
  return {
    url: web.url,
    close: async () => void (await Promise.all([web.close(), signaling.stop()])),
  };
}
