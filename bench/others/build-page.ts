import { build } from 'vite';
import viteConfig from '../../vite.config.ts';

/** Builds the script of a page into a folder, where it is `⟨name⟩.js`. */
export async function buildPage(script: string, name: string, outDir: string): Promise<void> {
  await build({
    ...viteConfig,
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

/** The page that runs the script of `buildPage`. */
export const pageOf = (name: string): string =>
  `<!doctype html><link rel="icon" href="data:," /><script type="module" src="/${name}.js"></script>`;
