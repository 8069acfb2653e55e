import { cpSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../../../support/runner/files.ts';
import { buildPackage, DIST } from '../../../support/runner/package.ts';

/** Creates the folder of an application that has installed the built package. The caller removes it. */
export function createProject(): string {
  buildPackage();
  const project = realpathSync(mkdtempSync(join(tmpdir(), 'tabring-docs-')));
  const modules = join(project, 'node_modules');
  mkdirSync(modules);
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    if (!name.startsWith('.')) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
  }
  // A copy, because Vite treats a linked package as source code and not as a dependency.
  cpSync(DIST, join(modules, 'tabring/dist'), {
    recursive: true,
    filter: path => !/^\/(demo|types|reference)$/.test(path.slice(DIST.length)),
  });
  cpSync(join(ROOT, 'package.json'), join(modules, 'tabring/package.json'));
  return project;
}
