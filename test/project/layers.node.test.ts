import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { describe, it } from 'node:test';
import { checkImports, readSources } from '../../scripts/import-order.ts';
import { ROOT } from '../../scripts/root.ts';

const inSource = (folder: string, names: string): string[] =>
  names.split(' ').map(name => posix.join('src', folder, name));

/** Each of these may import any file of those before it. */
const INNER = [
  ...inSource('core', 'kernel ring routing messaging replication transaction peer'),
  ...inSource('', 'runtime api simulation kit elements'),
];

/** These may import only the kit, and the public entries of those before them. */
const OUTER = [
  ...inSource('services', 'files collections objects queues streams management access views links'),
  ...inSource('apps', 'drive backup sites cache grants yjs'),
  'src/react',
  'src/vue',
];

/** These may import any file of those before them. */
const ON_STORED_ITEMS = ['src/snapshots', 'src/data-browser', 'src/testing'];

const SOURCES = [...INNER, ...OUTER, ...ON_STORED_ITEMS];

/** The other folders, and what each may import. */
const OUTSIDE: Readonly<Record<string, readonly string[]>> = {
  signaling: [],
  member: [...SOURCES, 'signaling'],
  demo: [], // It imports the package by name.
  scripts: [...SOURCES, 'signaling', 'member'],
  bench: [...SOURCES, 'signaling', 'member', 'scripts'],
};

const FORMS = [
  (path: string) => `import type { A } from '${path}';`,
  (path: string) => `import '${path}';`,
  (path: string) => `export * from '${path}';`,
  (path: string) => `const a = await import(\n  '${path}'\n);`,
];

function expectRule(from: string, target: string, isAllowed: boolean): void {
  for (const folder of [from, `${from}/nested`]) {
    for (const form of FORMS) {
      const text = form(posix.relative(folder, target));
      const faults = checkImports(new Map([[`${folder}/probe.ts`, text]]));
      assert.equal(faults.length, isAllowed ? 0 : 1, `${folder}: ${text}`);
    }
  }
}

describe('the import order', () => {
  it('lets the channels of clients use the driver, but not the core', () => {
    expectRule('src/services/access/channels', 'src/runtime/clock.ts', true);
    expectRule('src/services/access/channels', 'src/core/peer/peer.ts', false);
    expectRule('src/services/access/client', 'src/runtime/clock.ts', false);
  });

  it("lets the signaling server use the vault's protocol, but not its runner", () => {
    expectRule('signaling', 'src/runtime/vault/frames.ts', true);
    expectRule('signaling', 'src/runtime/vault/runner.ts', false);
  });

  it('refuses every import against the layers, and no other', () => {
    for (const from of [...SOURCES, ...Object.keys(OUTSIDE)]) {
      const inner = OUTER.includes(from) ? ['src/kit'] : SOURCES.slice(0, SOURCES.indexOf(from));
      for (const to of [...SOURCES, ...Object.keys(OUTSIDE), 'test']) {
        if (to !== from) {
          expectRule(from, `${to}/internal.ts`, (OUTSIDE[from] ?? inner).includes(to));
        }
      }
    }
  });

  it('lets services and apps use the public entries before them, and no later one', () => {
    for (const [rank, from] of OUTER.entries()) {
      expectRule(from, 'src/index.ts', true);
      for (const [other, to] of OUTER.entries()) {
        const entry = to === 'src/services/access' ? 'client/index.ts' : 'index.ts';
        if (to !== from) expectRule(from, `${to}/${entry}`, other < rank);
      }
    }
  });

  for (const [root, order] of Object.entries({
    'src/services/collections':
      'model support ring local search live . bindings sql import-export undo presence remote elements',
    'src/services/collections/local/offline': 'disk copy outbox .',
  })) {
    it(`orders the folders of ${root}`, () => {
      const folders = order.split(' ').map(name => posix.join(root, name));
      const faultsOf = (from: string, to: string): string[] =>
        checkImports(
          new Map([[`${from}/a.ts`, `import './${posix.relative(from, `${to}/b.ts`)}';`]]),
        );
      for (const [rank, from] of folders.entries()) {
        for (const [other, to] of folders.entries()) {
          assert.equal(faultsOf(from, to).length, other <= rank ? 0 : 1, `${from} imports ${to}`);
        }
      }
      assert.match(faultsOf(`${root}/future`, folders[0]!).join(), /add its folder/);
    });
  }

  it("keeps the backend of a peer out of a client's code", () => {
    const sources = readSources();
    const loaded = new Set(
      ['access/client/index.ts', 'collections/index.ts', 'collections/local/offline/engine.ts'].map(
        path => `src/services/${path}`,
      ),
    );
    for (const file of loaded) {
      const imports = sources
        .get(file)
        ?.matchAll(/^(?:import|export) (?!type )[^;]*? from '(\.[^']+)'/gm);
      for (const [, path = ''] of imports ?? []) {
        const target = posix.join(file, '..', path);
        assert.doesNotMatch(target, /collections\/ring\//, `${file} imports ${target}`);
        loaded.add(target);
      }
    }
    assert.ok(loaded.has('src/services/collections/query.ts'));
  });

  it('refuses a folder that has no place in the order', () => {
    assert.match(checkImports(new Map([['src/future/a.ts', '']])).join(), /add its folder/);
  });

  it('refuses a cycle, even of types or of dynamic imports', () => {
    for (const form of FORMS) {
      const sources = { 'src/api/a.ts': form('./b.ts'), 'src/api/b.ts': form('./a.ts') };
      assert.deepEqual(checkImports(new Map(Object.entries(sources))), [
        'import cycle: src/api/a.ts -> src/api/b.ts -> src/api/a.ts',
      ]);
    }
  });

  it('holds in this project', () => {
    assert.deepEqual(checkImports(readSources()), []);
  });

  it('is that of docs/internals/architecture.md', () => {
    const page = readFileSync(join(ROOT, 'docs/internals/architecture.md'), 'utf8');
    const listed = Array.from(page.matchAll(/^\| `(src\/[^`]+)`/gm), ([, folder]) => folder);
    assert.deepEqual(listed, SOURCES);
  });
});
