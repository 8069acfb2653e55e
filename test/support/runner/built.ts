import { existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve, sep } from 'node:path';
import type { Middleware } from '@web/dev-server-core';
import type { InlineConfig, Plugin } from 'vite';
import { PAGE_CHUNKS } from '../../../scripts/build/page-chunks.ts';
import { fromRoot, ROOT } from './files.ts';
import { SHORT_CASES } from './slow-files.ts';

/*
 * A page that loads some hundred source files one by one takes two seconds of processor time, and the
 * tests open hundreds of pages. So what they load is built first.
 */

const builds = new Map<string, Promise<string>>();

/** Builds something once for this process and those that it starts. Resolves to its path. */
function builtOnce(name: string, build: () => Promise<string>): Promise<string> {
  const variable = `TABRING_BUILT_${name.replaceAll(/\W/g, '_').toUpperCase()}`;
  const find = async (): Promise<string> => (process.env[variable] ??= await build());
  const path = builds.get(name) ?? find();
  builds.set(name, path);
  return path;
}

/** A new folder that is removed when this process ends. */
export function temporaryFolder(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'tabring-test-')));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/** The folder with the pages that tabs open, the demo's and the tests'. */
export function builtPages(): Promise<string> {
  return builtOnce('pages', () => {
    const files = ['demo', 'test'].flatMap(folder =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(name =>
        join(ROOT, folder, name),
      ),
    );
    const scripts = files.filter(name => /[\\/]pages[\\/][\w-]+(?<!-worker)\.ts$/.test(name));
    const pages = [...files, ...scripts.map(name => name.replace(/ts$/, 'html'))];
    const input = [
      join(ROOT, 'index.html'),
      ...new Set(pages.filter(name => name.endsWith('.html'))),
    ];
    const rolldownOptions = { input, output: PAGE_CHUNKS };
    return buildForTests({ plugins: [BLANK_PAGES], build: { rolldownOptions } });
  });
}

/** A script `pages/x.ts` without a document of its own gets a blank `pages/x.html`. */
const BLANK_PAGES: Plugin = {
  name: 'tabring:blank-pages',
  enforce: 'pre',
  resolveId: id => (id.endsWith('.html') ? id : undefined),
  load(id) {
    if (!id.endsWith('.html') || existsSync(id)) return undefined;
    const head = '<meta charset="utf-8"><title>Test</title><link rel="icon" href="data:,">';
    const script = `<script type="module" src="./${basename(id, '.html')}.ts"></script>`;
    return `<!doctype html><html lang="en"><head>${head}${script}</head><body></body></html>`;
  },
};

/**
 * One of our commands as a single file of JavaScript, for tests that start it again and again: its
 * sources take a second to compile each time.
 */
export function builtCommand(source: string): Promise<string> {
  return builtOnce(source, async () => {
    const config = { ssr: { noExternal: true }, build: { ssr: source, target: 'node26' } } as const;
    return join(await buildForTests(config), `${basename(source, '.ts')}.js`);
  });
}

export const builtSignaling = (): Promise<string> => builtCommand('signaling/cli.ts');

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
    plugins: [RUNNER_IMPORTS, PARTS],
    define: {
      'process.env.NODE_ENV': '"development"', // In React's production build, StrictMode does nothing.
      'process.env.TABRING_LONG': JSON.stringify(process.env['TABRING_LONG'] ?? ''),
      'process.env.TABRING_PART': JSON.stringify(process.env['TABRING_PART'] ?? 'all'),
    },
    build: {
      sourcemap: true, // The runner finds the lines of a failure by it.
      rolldownOptions: {
        input,
        // Tests import directly what the library loads on demand.
        checks: { ineffectiveDynamicImport: false },
        // The runner adds a query to a test file's address. A chunk that imported shared code from that file would
        // load a second copy of it.
        preserveEntrySignatures: 'strict',
        output: {
          ...PAGE_CHUNKS,
          entryFileNames: '[name]',
          chunkFileNames: 'built/[name]-[hash].js',
        },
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

/** Appends the hook to each slow file that `core-hooks.mjs` adds in the core runner. */
const PARTS: Plugin = {
  name: 'tabring:parts',
  transform(code, id) {
    const file = fromRoot(id);
    if (!SHORT_CASES.has(file)) return undefined;
    const hook = `import { keepPart } from '/test/support/runner/parts.ts';
      before(function () { keepPart(this.runnable().parent, ${JSON.stringify(file)}); });`;
    return { code: `${code}\n${hook}`, map: null };
  },
};

async function buildForTests(config: InlineConfig): Promise<string> {
  // Vite takes two seconds to load, and most test files find everything built.
  const { build, mergeConfig } = await import('vite');
  const { default: shared } = await import('../../../vite.config.ts');
  const folder = temporaryFolder();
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
