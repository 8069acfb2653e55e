import { basename, join } from 'node:path';
import { build, type Plugin, type Rolldown } from 'vite';
import { ROOT } from '../root.ts';
import { chunksOf, inBuild } from './config.ts';
import { sizeOf, type EntryName, type Size } from './sizes.ts';

/** The parts that a page loads on demand, by the names of their chunks in the package. */
const PEER = ['peer-code'];
/** A tab that finds other tabs loads this before `join` resolves; the first tab does so afterwards. */
const LINKS = [...PEER, 'simple-peer-link'];
const SIGNALING = [...LINKS, 'server-bootstrap', 'peerjs-peer'];

const PAGE = '\0page';

/** What the pages of an application download that bundles the package in `folder`, and splits its code. */
export async function measureDownloads(
  folder: string,
): Promise<Record<Exclude<EntryName, 'library' | 'elements'>, Size>> {
  const from = (entry: string): string => `from ${JSON.stringify(join(folder, entry))};`;
  const ring = await bundlePage(folder, `export * ${from('index.js')}`);
  const offline = await bundlePage(
    folder,
    `export { Tabring } ${from('index.js')} export { collection } ${from('collections.js')}`,
  );
  return {
    joined: sizeWith(ring, PEER),
    joinedOthers: sizeWith(ring, LINKS),
    joinedSignaling: sizeWith(ring, SIGNALING),
    offlineRows: sizeWith(offline, ['engine']),
  };
}

async function bundlePage(folder: string, code: string): Promise<Rolldown.OutputChunk[]> {
  const page: Plugin = {
    name: 'tabring:page',
    enforce: 'pre',
    resolveId(id, importer) {
      if (id === PAGE) return id;
      // The folder may be outside the checkout, whose dependencies it needs.
      const isDependency = importer?.startsWith(folder) && /^[@a-z]/.test(id);
      return isDependency ? this.resolve(id, join(ROOT, 'package.json')) : null;
    },
    load: id => (id === PAGE ? code : null),
  };
  // As in an application, whose first file may export what its later files need.
  const rolldownOptions = { input: PAGE, preserveEntrySignatures: 'allow-extension' } as const;
  const options = { write: false, chunkSizeWarningLimit: Infinity, rolldownOptions };
  return chunksOf(await build(inBuild(folder, { plugins: [page], build: options })));
}

/** The code that a page has fetched once it has the entry and these parts, with their static imports. */
function sizeWith(chunks: readonly Rolldown.OutputChunk[], parts: readonly string[]): Size {
  const loaded = new Set(chunks.filter(chunk => chunk.isEntry));
  for (const part of parts) {
    const isPart = (id: string): boolean => basename(id).replace(/-.{8}\.js$/, '') === part;
    const found = chunks.filter(({ moduleIds }) => moduleIds.some(isPart));
    if (found.length === 0) throw new Error(`the chunk ${part} is not in the page's bundle`);
    for (const chunk of found) loaded.add(chunk);
  }
  for (const { imports } of loaded) {
    for (const chunk of chunks) if (imports.includes(chunk.fileName)) loaded.add(chunk);
  }
  return sizeOf(...Array.from(loaded, chunk => chunk.code));
}
