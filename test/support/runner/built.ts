import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve, sep } from 'node:path';
import type { Middleware } from '@web/dev-server-core';
import { build, mergeConfig, type InlineConfig, type Plugin } from 'vite';
import shared from '../../../vite.config.ts';
import { ROOT } from './files.ts';

/*
 * A page that loads some hundred source files one by one takes two seconds of processor time, and the
 * tests open hundreds of pages. So what they load is built first.
 */

/** Where `npm test` has put the pages, for all test files. */
const PAGES = 'TABRING_BUILT_PAGES';

let pages: Promise<string> | undefined;

/** The folder with the pages that tabs open, the demo's and the tests'. */
export function builtPages(): Promise<string> {
  const folder = process.env[PAGES];
  if (folder !== undefined && existsSync(folder)) return Promise.resolve(folder);
  pages ??= buildPages();
  return pages;
}

/** Builds them for this process and those that it starts; the folder goes with this process. */
export async function buildPages(): Promise<string> {
  const folders = ['demo', 'test'].flatMap(folder =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(name =>
      join(ROOT, folder, name),
    ),
  );
  const input = [join(ROOT, 'index.html'), ...folders.filter(name => name.endsWith('.html'))];
  const folder = await buildForTests({ build: { rolldownOptions: { input } } });
  process.env[PAGES] = folder;
  return folder;
}

/**
 * One of our commands as a single file of JavaScript, for tests that start it again and again: its
 * sources take a second to compile each time. The file goes with this process.
 */
export async function builtCommand(source: string): Promise<string> {
  const folder = await buildForTests({
    ssr: { noExternal: true },
    build: { ssr: source, target: 'node20' },
  });
  return join(folder, `${basename(source, '.ts')}.js`);
}

/** What tests import by its address: the code of the README, and further pages of theirs. */
const SOURCES = [
  'src/index.ts',
  'src/elements/index.ts',
  'src/elements/simulation.ts',
  'src/simulation/index.ts',
  'src/runtime/store/store-claims.ts',
];

/** Answers for test files, which are built once, and for what they import; and for nothing else. */
export async function servedTests(files: readonly string[]): Promise<Middleware> {
  const input = Object.fromEntries([...files, ...SOURCES].map(file => [file, resolve(ROOT, file)]));
  const folder = await buildForTests({
    plugins: [RUNNER_IMPORTS],
    define: {
      'process.env.NODE_ENV': '"development"', // In React's production build, StrictMode does nothing.
      'process.env.TABRING_LONG': JSON.stringify(process.env['TABRING_LONG'] ?? ''),
    },
    build: {
      sourcemap: true, // The runner finds the lines of a failure by it.
      rolldownOptions: {
        input,
        // The runner adds a query to a test file's address. A chunk that imported shared code from that file would
        // load a second copy of it.
        preserveEntrySignatures: 'strict',
        output: { entryFileNames: '[name]', chunkFileNames: 'built/[name]-[hash].js' },
      },
    },
  });
  return async (context, next) => {
    const file = join(folder, decodeURIComponent(context.path));
    const isBuilt =
      file.startsWith(folder + sep) && /\.(ts|js|map)$/.test(file) && existsSync(file);
    if (!isBuilt) return void (await next());
    context.type = file.endsWith('.map') ? 'application/json' : 'text/javascript';
    context.body = readFileSync(file);
  };
}

/** The runner's commands (`@web/test-runner-commands`) import what only the runner serves. */
const RUNNER_IMPORTS: Plugin = {
  name: 'tabring:runner-imports',
  enforce: 'pre',
  resolveId: id => (id.startsWith('/__web-') ? { id, external: true } : undefined),
};

async function buildForTests(config: InlineConfig): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-built-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const common: InlineConfig = {
    configFile: false,
    logLevel: 'warn',
    publicDir: false,
    build: {
      outDir: folder,
      emptyOutDir: false,
      target: 'es2022',
      minify: false, // For stacks that can be read.
      modulePreload: false,
      chunkSizeWarningLimit: Infinity,
    },
  };
  await build(mergeConfig(mergeConfig(shared, common), config));
  return folder;
}
