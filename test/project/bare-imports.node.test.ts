import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { it } from 'node:test';
import { temporaryFolder } from '../support/runner/built.ts';

const ALLOWED = [
  `await imported(import('./a.ts'));`,
  `await imported(import('./a.ts').then(({ a }) => a));`,
  `new Part(() => import('./a.ts'));`,
  `onDemand(() => import('./a.ts'));`,
];
const REFUSED = [
  `await import('./a.ts');`,
  `await external(import('./a.ts'));`,
  `await import('./a.ts').then(imported);`,
  `await imported(() => import('./a.ts'));`,
  `later(() => import('./a.ts'));`,
];

it('lint refuses an import() whose failure would be a bare TypeError', () => {
  const folder = temporaryFolder();
  const lines = [...ALLOWED, ...REFUSED];
  const config = {
    jsPlugins: [resolve('scripts/lint/plugin.js')],
    categories: { correctness: 'off' },
    rules: { 'tabring/no-bare-import': 'error' },
  };
  writeFileSync(join(folder, '.oxlintrc.json'), JSON.stringify(config));
  writeFileSync(join(folder, 'page.mjs'), lines.join('\n'));

  const command = [resolve('node_modules/oxlint/bin/oxlint'), '--format', 'unix', 'page.mjs'];
  const { stdout } = spawnSync(process.execPath, command, { cwd: folder, encoding: 'utf8' });
  const refused = lines.filter((_, index) => stdout.includes(`page.mjs:${index + 1}:`));
  assert.deepEqual(refused, REFUSED);
});
