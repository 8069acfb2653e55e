import { join } from 'node:path';
import { build } from 'vite';
import { ROOT } from '../root.ts';
import { cachedBuild } from './cached-build.ts';
import { inBuild } from './config.ts';
import { ENTRIES } from './entries.ts';
import { buildByLayers } from './layers.ts';

/** The pages of `tabring-member` share their chunks with the entries, so the package has the library only once here. */
const INPUTS = {
  ...ENTRIES,
  lit: 'scripts/build/lit.ts',
  'member/main': 'member/page/main.ts',
  'member/tool': 'member/page/tool.ts',
};

/** Builds the entries with their dependencies, as modules that import each other by relative paths. */
export async function buildForBrowsers(outDir: string): Promise<void> {
  const inputs = Object.entries(INPUTS).map(([name, path]) => [name, join(ROOT, path)] as const);
  await buildByLayers(
    inBuild(outDir, {
      build: {
        license: { fileName: 'licenses.md' },
        chunkSizeWarningLimit: Infinity,
        rolldownOptions: {
          input: Object.fromEntries(inputs),
          // Hooks and providers must use the page's own copy.
          external: ['react', 'vue', 'yjs', 'y-protocols/awareness'],
          preserveEntrySignatures: 'strict',
          output: { entryFileNames: '[name].js', chunkFileNames: 'chunks/[name]-[hash].js' },
        },
      },
    }),
  );
  // A classic script, because it must run before the page's own.
  const input = join(ROOT, 'member/page/host.ts');
  const output = { format: 'iife', entryFileNames: 'member/host.js' } as const;
  await build(inBuild(outDir, { build: { rolldownOptions: { input, output } } }));
}

/** The folder with these files for the sources as they are. */
export function cachedBrowserBuild(): Promise<string> {
  return cachedBuild({ name: 'browser', sources: ['member/page'], build: buildForBrowsers });
}
