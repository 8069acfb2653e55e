import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, posix } from 'node:path';
import { describe, it } from 'node:test';
import { ROOT } from '../../scripts/root.ts';

/** Each of these may import any file of those before it. */
const LAYERS =
  'kernel ring routing messaging replication transaction peer runtime api simulation elements'
    .split(' ')
    .map(name => `src/${name}`);

/** These may import only public entries. `src/future` stands for a folder that has no rule of its own. */
const ON_PUBLIC_API = ['src/services/collections', 'src/react', 'src/future'];

const SOURCES = [...LAYERS, 'src/services/collections', 'src/react'];

/** The other folders, and what each may import. */
const OUTSIDE: Readonly<Record<string, readonly string[]>> = {
  signaling: [],
  member: [...SOURCES, 'signaling'],
  demo: [], // It imports the package by name.
  scripts: [...SOURCES, 'signaling', 'member'],
  bench: [...SOURCES, 'signaling', 'member', 'scripts'],
};

/** Lints these files with the project's configuration. Returns the files that break the rule. */
function offenders(rule: string, files: Readonly<Record<string, string>>): string[] {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-layers-'));
  try {
    cpSync(join(ROOT, '.oxlintrc.json'), join(folder, '.oxlintrc.json'));
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
    const command = [join(ROOT, 'node_modules/oxlint/bin/oxlint'), '--format', 'json'];
    const { stdout } = spawnSync(process.execPath, command, { cwd: folder, encoding: 'utf8' });
    const { diagnostics } = JSON.parse(stdout) as {
      diagnostics: { code: string; filename: string }[];
    };
    const found = diagnostics.filter(({ code }) => code.includes(rule));
    return [...new Set(found.map(({ filename }) => filename.replaceAll('\\', '/')))].sort();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

describe('the lint rules', () => {
  it('refuse every import against the layers, and no other', () => {
    const files: Record<string, string> = {};
    const refused: string[] = [];
    const probe = (from: string, target: string, isAllowed: boolean): void => {
      for (const folder of [from, `${from}/nested`]) {
        const file = `${folder}/to-${target.replaceAll('/', '-')}`;
        files[file] =
          `import type { A } from '${posix.relative(folder, target)}';\nexport type B = A;\n`;
        if (!isAllowed) refused.push(file);
      }
    };
    for (const from of [...LAYERS, ...ON_PUBLIC_API, ...Object.keys(OUTSIDE)]) {
      const allowed = OUTSIDE[from] ?? LAYERS.slice(0, Math.max(0, LAYERS.indexOf(from)));
      for (const to of [...SOURCES, ...Object.keys(OUTSIDE), 'test']) {
        if (to !== from) probe(from, `${to}/internal.ts`, allowed.includes(to));
      }
    }
    for (const from of ON_PUBLIC_API) probe(from, 'src/index.ts', true);
    probe('src/react', 'src/services/collections/index.ts', true);
    assert.deepEqual(offenders('no-restricted-imports', files), refused.sort());
  });

  it('refuse a cycle of imports, even of types', () => {
    const files = {
      'src/api/a.ts': `import type { B } from './b.ts';\nexport type A = { b: B };\n`,
      'src/api/b.ts': `import type { A } from './a.ts';\nexport type B = { a: A };\n`,
    };
    assert.deepEqual(offenders('no-cycle', files), Object.keys(files));
  });
});
