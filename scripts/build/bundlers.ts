import { join } from 'node:path';
import type { Plugin } from 'vite';
import manifest from '../../package.json' with { type: 'json' };
import { ROOT } from '../root.ts';
import { inBuild } from './config.ts';
import { ENTRIES, NODE_ENTRIES } from './entries.ts';
import { buildByLayers } from './layers.ts';

const { dependencies, peerDependencies, sideEffects } = manifest;

/** Whether an import is installed with the package. Helpers of the compiler are not. */
function isDependency(id: string): boolean {
  return Object.keys({ ...dependencies, ...peerDependencies }).some(
    name => id === name || id.startsWith(`${name}/`),
  );
}

/** An import of a chunk for its effects alone. The group is the chunk's name without its hash. */
const BARE_IMPORT = /^import "\.\/(?:chunks\/)?([\w-]+)-[^"]{8}\.js";\n/gm;

/** The package says which chunks have effects. esbuild warns of such an import of any other chunk, and drops it. */
const WITHOUT_BARE_IMPORTS: Plugin = {
  name: 'tabring:without-bare-imports',
  generateBundle(_, bundle) {
    const hasEffects = (name: string): boolean =>
      sideEffects.includes(`./dist/chunks/${name}-*.js`);
    for (const file of Object.values(bundle)) {
      if (file.type !== 'chunk') continue;
      file.code = file.code.replace(BARE_IMPORT, (line, name: string) =>
        hasEffects(name) ? line : '',
      );
      // An empty chunk has only such imports.
      if (file.code.trim() === '' && !file.isEntry) delete bundle[file.fileName];
    }
  },
};

/**
 * Dependencies stay imports, so that a bundler shares them with the rest of its application. Those that are not ES
 * modules are development dependencies, and so become chunks: a browser could not import them.
 */
export async function buildForBundlers(out: string): Promise<void> {
  const entry = Object.fromEntries(
    Object.entries({ ...ENTRIES, ...NODE_ENTRIES }).map(([name, path]) => [name, join(ROOT, path)]),
  );
  await buildByLayers(
    inBuild(out, {
      plugins: [WITHOUT_BARE_IMPORTS],
      build: {
        lib: { entry, formats: ['es'], fileName: (_, name) => `${name}.js` },
        license: { fileName: 'chunks.licenses.md' },
        minify: false, // Readable in a debugger, without source maps of three times its size.
        rolldownOptions: {
          external: id => id.startsWith('node:') || isDependency(id),
          // The declarations have the doc comments.
          output: { chunkFileNames: 'chunks/[name]-[hash].js', comments: { jsdoc: false } },
        },
      },
    }),
  );
}
