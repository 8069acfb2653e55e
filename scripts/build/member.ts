import { join } from 'node:path';
import { build } from 'vite';
import { LIBRARIES } from '../../member/libraries.ts';
import tsconfig from '../../tsconfig.json' with { type: 'json' };
import { ROOT } from '../root.ts';
import { cachedBuild } from './cached-build.ts';
import { inBuild } from './config.ts';

function sourceOf(entry: keyof typeof tsconfig.compilerOptions.paths): string {
  return tsconfig.compilerOptions.paths[entry].join();
}

/** `tabring` and the libraries are what an application's module imports; they share their code with `main`. */
const ENTRIES = {
  main: join(ROOT, 'member/page/main.ts'),
  tool: join(ROOT, 'member/page/tool.ts'),
  tabring: join(ROOT, 'src/index.ts'),
  ...Object.fromEntries(LIBRARIES.map(name => [name, join(ROOT, sourceOf(`tabring/${name}`))])),
};

/** Builds the files that the tabs of `tabring-member` load. */
export async function buildMemberPage(outDir: string): Promise<void> {
  await build(
    inBuild(outDir, {
      build: {
        license: { fileName: 'licenses.md' },
        chunkSizeWarningLimit: Infinity,
        rolldownOptions: {
          input: ENTRIES,
          preserveEntrySignatures: 'allow-extension',
          output: { entryFileNames: '[name].js' },
        },
      },
    }),
  );
  // A classic script, because it must run before the page's own.
  const input = join(ROOT, 'member/page/host.ts');
  const output = { format: 'iife', entryFileNames: 'host.js' } as const;
  await build(inBuild(outDir, { build: { rolldownOptions: { input, output } } }));
}

/** The folder with these files for the sources as they are. */
export function cachedMemberPage(): Promise<string> {
  return cachedBuild({
    name: 'member',
    sources: ['member/page', 'member/libraries.ts'],
    build: buildMemberPage,
  });
}
