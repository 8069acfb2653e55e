import { join } from 'node:path';
import { build, type Plugin } from 'vite';
import { buildForBundlers } from '../../scripts/build/bundlers.ts';
import { cachedBuild } from '../../scripts/build/cached-build.ts';
import { ENTRIES } from '../../scripts/build/entries.ts';
import viteConfig from '../../vite.config.ts';

/** Builds the script of a page into a folder, where it is `⟨name⟩.js`. */
export async function buildPage(
  script: string,
  name: string,
  outDir: string,
  plugins: readonly Plugin[] = [],
): Promise<void> {
  await build({
    ...viteConfig,
    plugins: [...plugins, viteConfig.plugins],
    configFile: false,
    publicDir: false,
    logLevel: 'error',
    build: {
      outDir,
      emptyOutDir: false,
      target: 'es2022',
      chunkSizeWarningLimit: Infinity,
      rolldownOptions: {
        input: { [name]: script },
        output: { entryFileNames: '[name].js' },
      },
    },
  });
}

/** Makes a page import the package's files instead of the sources, as an application does. They give it fewer chunks. */
export async function fromPackage(): Promise<Plugin> {
  const folder = await cachedBuild({ name: 'bundlers', sources: [], build: buildForBundlers });
  return {
    name: 'tabring:from-package',
    enforce: 'pre',
    resolveId(id) {
      const [name] = Object.entries(ENTRIES).find(([, path]) => id.endsWith(`/${path}`)) ?? [];
      return name && { id: join(folder, `${name}.js`), moduleSideEffects: false };
    },
  };
}

/** The page that runs the script of `buildPage`. */
export const pageOf = (name: string): string =>
  `<!doctype html><link rel="icon" href="data:," /><script type="module" src="/${name}.js"></script>`;
