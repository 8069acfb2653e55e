import { existsSync, readdirSync } from 'node:fs';
import { join, posix } from 'node:path';
import { build, type HtmlTagDescriptor, type Plugin } from 'vite';
import { ROOT } from '../root.ts';
import { inBuild } from './config.ts';
import { PAGE_CHUNKS } from './page-chunks.ts';

/** Parts that a page of the demo loads only for an action of its visitor. */
const UNUSED_PARTS = ['portable', 'shared-text', 'pictures', 'sample-film', 'backup', 'ring-data'];

/**
 * Pages that join as soon as they are opened name what joining takes: it is loaded with the page then, and
 * not when the first script asks for it.
 */
const PRELOADS: Plugin = {
  name: 'tabring:preloads',
  transformIndexHtml: {
    order: 'post',
    handler(html, { path, bundle = {}, chunk }) {
      if (!html.includes('<tab-ring')) return undefined;
      const needed = new Set(chunk ? [chunk.fileName] : []);
      for (const fileName of needed) {
        const file = bundle[fileName];
        if (file?.type !== 'chunk') continue;
        for (const each of [...file.imports, ...file.dynamicImports]) {
          if (!UNUSED_PARTS.some(part => each.includes(`/${part}-`))) needed.add(each);
        }
      }
      return [...needed].map((fileName): HtmlTagDescriptor => {
        const href = posix.relative(posix.dirname(path), `/${fileName}`);
        return { tag: 'link', attrs: { rel: 'modulepreload', href }, injectTo: 'head' };
      });
    },
  },
};

/** The page at the root is the door; every folder of demo/ with a page of its own is another one. */
export async function buildDemo(outDir: string): Promise<void> {
  const pages = readdirSync(join(ROOT, 'demo'))
    .map(name => join(ROOT, 'demo', name, 'index.html'))
    .filter(path => existsSync(path));
  const input = [join(ROOT, 'index.html'), ...pages];
  const license = { fileName: 'licenses.md' };
  const builtAt = JSON.stringify(new Date().toISOString());
  const config = {
    plugins: [PRELOADS],
    define: { 'import.meta.env.VITE_BUILT_AT': builtAt },
    build: { license, rolldownOptions: { input, output: PAGE_CHUNKS } },
  };
  await build(inBuild(outDir, config));
}
