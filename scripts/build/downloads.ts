import { readFileSync } from 'node:fs';
import { basename, isAbsolute, join } from 'node:path';
import { build, type Plugin, type Rolldown } from 'vite';
import { ROOT } from '../root.ts';
import { chunksOf, inBuild } from './config.ts';
import { sizeOf, type EntryName, type Size } from './sizes.ts';
import { tutorialScripts } from './tutorial-page.ts';

/** The parts that a page loads on demand, by the names of their chunks in the package. */
const PEER = ['peer-code'];
/** A tab that finds other tabs loads this before `join` resolves; the first tab does so afterwards. */
const LINKS = [...PEER, 'simple-peer-link'];
const SIGNALING = [...LINKS, 'server-bootstrap', 'peerjs-peer'];
/** A new device that opens a link to the tutorial's list. The tutorial's test compares this with a real browser. */
const TUTORIAL = [
  ...SIGNALING,
  'closed-network',
  'page-reader',
  'page-vault',
  'tunnel-socket',
  'engine',
  'ring-backend',
  'upkeep',
  'conflict-list',
];

const PAGE = '\0page';

/** What the pages of an application download that bundles the package in `folder`, and splits its code. */
export async function measureDownloads(
  folder: string,
): Promise<Record<Exclude<EntryName, 'library' | 'elements'> | 'tutorial', Size>> {
  const from = (entry: string): string => `from ${JSON.stringify(join(folder, entry))};`;
  const ring = await bundlePage(folder, `export * ${from('index.js')}`);
  const offline = await bundlePage(
    folder,
    `export { Tabring } ${from('index.js')} export { collection } ${from('collections.js')}`,
  );
  const { main, list } = tutorialScripts();
  const tutorial = await bundlePage(folder, importingFrom(folder, main), {
    './list.js': importingFrom(folder, list),
  });

  return {
    joined: sizeWith(ring, PEER),
    joinedOthers: sizeWith(ring, LINKS),
    joinedSignaling: sizeWith(ring, SIGNALING),
    offlineRows: sizeWith(offline, ['engine']),
    tutorial: sizeWith(tutorial, TUTORIAL),
  };
}

/** Makes the code import the built entries in `folder`. The checkout's Vite would resolve `tabring` to the sources. */
function importingFrom(folder: string, code: string): string {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    exports: Record<string, { default: string }>;
  };
  return code.replaceAll(/'tabring(\/[^']+)?'/g, (specifier, path: string = '') => {
    const entry = exports[`.${path}`];
    if (entry === undefined) throw new Error(`the package has no entry ${specifier}`);
    return JSON.stringify(join(folder, basename(entry.default)));
  });
}

/** Bundles a page's `code`. `modules` has the code of the page's other files, by the names that import them. */
async function bundlePage(
  folder: string,
  code: string,
  modules: Readonly<Record<string, string>> = {},
): Promise<Rolldown.OutputChunk[]> {
  const sources = new Map([[PAGE, code]]);
  for (const [name, source] of Object.entries(modules)) sources.set(PAGE + name, source);

  const page: Plugin = {
    name: 'tabring:page',
    enforce: 'pre',
    resolveId(id, importer) {
      if (id === PAGE) return id;
      if (sources.has(PAGE + id)) return PAGE + id;

      // The folder may be outside the checkout, whose dependencies it needs.
      const isOurs = importer?.startsWith(folder) || importer?.startsWith(PAGE);
      const isDependency = isOurs && /^[@a-z]/.test(id) && !isAbsolute(id);
      return isDependency ? this.resolve(id, join(ROOT, 'package.json')) : null;
    },
    load: id => sources.get(id) ?? null,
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
