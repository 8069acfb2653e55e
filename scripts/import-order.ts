import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import tsconfig from '../tsconfig.json' with { type: 'json' };
import { ROOT } from './root.ts';

/** The folders of `src`. Each imports only from those before it; docs/internals/architecture.md has the same list. */
export const ORDER: readonly string[] = [
  ...inFolder('core', 'kernel ring routing messaging replication transaction peer'),
  ...inFolder('', 'runtime api index.ts simulation kit elements'),
  ...inFolder('services', 'files collections objects queues streams management access views links'),
  ...inFolder('apps', 'drive backup sites cache grants yjs'),
  'src/react',
  'src/vue',
  'src/snapshots',
  'src/data-browser',
  'src/testing',
];

/** The same inside these folders. `.` stands for the files that lie directly in them, except `index.ts`. */
const INNER_ORDERS: Readonly<Record<string, string>> = {
  'src/services/collections/':
    'model support ring local search live . bindings sql import-export undo history presence remote index.ts elements',
  'src/services/collections/local/offline/': 'disk copy outbox .',
};

/** From here on, a folder uses only the kit and the public entries of other folders. */
const FIRST_ON_PUBLIC_API = ORDER.indexOf('src/services/files');

/** From here on, a folder works on the stored items of other layers, and may import their internals. */
const FIRST_ON_STORED_ITEMS = ORDER.indexOf('src/snapshots');

const PUBLIC = new Set([
  ...Object.values(tsconfig.compilerOptions.paths).flatMap(paths => paths.map(posix.normalize)),
  // What the elements of all layers share, and the English texts that only a layer's elements load.
  'src/elements/shared/base-element.ts',
  'src/elements/shared/custom-element.ts',
  'src/elements/shared/follow-text.ts',
  'src/elements/shared/logout-controller.ts',
  'src/elements/shared/render-logout.ts',
  'src/elements/shared/ring-controller.ts',
  'src/elements/shared/theme.ts',
  'src/elements/shared/window-of.ts',
  'src/elements/texts/access.ts',
  'src/elements/texts/direction.ts',
  'src/elements/texts/history.ts',
  'src/elements/texts/links.ts',
  'src/elements/texts/logout.ts',
  'src/elements/texts/outbox.ts',
  'src/elements/texts/translator.ts',
  'src/elements/texts/view.ts',
  // The SQL engine without the rest of collections, for the queries of management.
  'src/services/collections/sql/index.ts',
  // The ports through which clients and gateways share the code of collections.
  'src/services/collections/remote/client-side.ts',
  'src/services/collections/remote/copy-side.ts',
  'src/services/collections/remote/gateway-side.ts',
  // The port through which shared text rewrites its edits in the outbox.
  'src/services/collections/remote/text-side.ts',
  // The ports of read links: to collections and files, and for the bindings of frameworks.
  'src/services/collections/remote/view-side.ts',
  'src/services/collections/remote/view-file-side.ts',
  'src/services/files/attachments/view-side.ts',
  'src/services/views/bind-view.ts',
  // The ports of attachments, which load on demand.
  'src/services/collections/remote/file-side.ts',
  'src/services/collections/remote/ledger-side.ts',
  'src/services/files/attachments/manifest-side.ts',
  'src/services/files/attachments/pin-side.ts',
  'src/services/files/attachments/service-side.ts',
]);

/** A client has no peer, so its channels are a driver of their own. They share these folders with that of peers. */
const CHANNELS = 'src/services/access/channels/';
const DRIVER = ['src/runtime/', 'src/api/platform/'];

/** The other folders, and what each may import by path. The demo imports the package by name. */
const OUTSIDE: Readonly<Record<string, readonly string[]>> = {
  signaling: [],
  member: ['src', 'signaling'],
  demo: [],
  scripts: ['src', 'signaling', 'member'],
  bench: ['src', 'signaling', 'member', 'scripts'],
};

/** All that the signaling server imports: the frames, and its sides of the rendezvous and of a vault, which the simulator runs too. */
const SERVER_PROTOCOLS = inFolder(
  '',
  'core/kernel/bytes.ts core/kernel/codec.ts core/kernel/errors.ts runtime/bootstrap/shard.ts runtime/rendezvous/desk.ts runtime/rendezvous/mark-store.ts runtime/rendezvous/mark.ts runtime/rendezvous/rendezvous.ts runtime/serial-queue.ts runtime/tunnel/frames.ts runtime/vault/log/damage.ts runtime/vault/frames.ts runtime/vault/log/record-cipher.ts runtime/vault/server/stored-log.ts runtime/vault/server/stored-view.ts runtime/vault/server/vault-server.ts runtime/vault/server/view-server.ts runtime/vault/view-protocol.ts',
);

/** A relative path after `from`, `import` or `import(`: values, types and dynamic imports alike. */
const IMPORT = /\b(?:from|import)\s*\(?\s*'(\.\.?\/[^'?]+)/g;
const COMMENT = /^\s*(?:\/\/.*|\/\*[^]*?\*\/)/gm;

function inFolder(folder: string, names: string): string[] {
  return names.split(' ').map(name => posix.join('src', folder, name));
}

function rankOf(file: string): number {
  return ORDER.findIndex(folder => `${file}/`.startsWith(`${folder}/`));
}

/** Why the import is not allowed; null if it is. */
function objection(file: string, target: string): string | null {
  const [[from = ''], [to = '']] = [file.split('/'), target.split('/')];
  if (from === 'signaling' && SERVER_PROTOCOLS.includes(target)) return null;
  if (from !== 'src') {
    const isAllowed = to === from || to === target || OUTSIDE[from]?.includes(to);
    return isAllowed ? null : `${from} must not import from ${to}`;
  }
  const [rank, targetRank] = [rankOf(file), rankOf(target)];
  if (rank === targetRank) return objectionInside(file, target);
  if (targetRank < 0 || targetRank > rank) return 'a folder imports only from those before it';
  if (file.startsWith(CHANNELS) && DRIVER.some(folder => target.startsWith(folder))) return null;
  const isPublic = PUBLIC.has(target) || target.startsWith('src/kit/');
  const isInner = rank < FIRST_ON_PUBLIC_API || rank >= FIRST_ON_STORED_ITEMS;
  return isInner || isPublic ? null : 'use a public entry, or the kit';
}

/** Checks an import inside a folder with an order of its own. */
function objectionInside(file: string, target: string): string | null {
  for (const [folder, order] of Object.entries(INNER_ORDERS)) {
    if (!file.startsWith(folder) || !target.startsWith(folder)) continue;
    const [rank = -1, targetRank = -1] = [file, target].map(path => {
      const [first = '', ...rest] = path.slice(folder.length).split('/');
      return order.split(' ').indexOf(rest.length > 0 || first === 'index.ts' ? first : '.');
    });
    if (rank < 0 || targetRank < 0) {
      return 'add its folder to INNER_ORDERS in scripts/import-order.ts';
    }
    if (targetRank > rank) {
      return `a folder of ${folder} imports only from those before it: ${order}`;
    }
  }
  return null;
}

function cyclesIn(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const seen = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    const start = path.indexOf(file);
    if (start >= 0) cycles.push(`import cycle: ${[...path.slice(start), file].join(' -> ')}`);
    if (seen.has(file)) return;
    seen.add(file);
    for (const target of imports.get(file) ?? []) visit(target, [...path, file]);
  };
  for (const file of imports.keys()) visit(file, []);
  return cycles;
}

/** The faults of these sources, which are given by their paths from the root. */
export function checkImports(sources: ReadonlyMap<string, string>): string[] {
  const faults: string[] = [];
  const imports = new Map<string, string[]>();
  for (const [file, text] of sources) {
    if (file.startsWith('src/') && rankOf(file) < 0) {
      faults.push(`${file}: add its folder to ORDER in scripts/import-order.ts`);
    }
    const matches = text.replaceAll(COMMENT, '').matchAll(IMPORT);
    const targets = [
      ...new Set(Array.from(matches, ([, path = '']) => posix.join(file, '..', path))),
    ];
    imports.set(file, targets);
    for (const target of file.startsWith('test/') ? [] : targets) {
      const why = objection(file, target);
      if (why !== null) faults.push(`${file} imports ${target}: ${why}`);
    }
  }
  return [...faults, ...cyclesIn(imports)];
}

export function readSources(): Map<string, string> {
  const files = ['src', 'test', ...Object.keys(OUTSIDE)].flatMap(folder =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(name =>
      posix.join(folder, ...name.split(sep)),
    ),
  );
  const sources = files.filter(file => /\.tsx?$/.test(file) && !file.includes('/node_modules/'));
  return new Map(sources.map(file => [file, readFileSync(join(ROOT, file), 'utf8')]));
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const faults = checkImports(readSources());
  for (const fault of faults) console.error(fault);
  process.exitCode = faults.length > 0 ? 1 : 0;
}
