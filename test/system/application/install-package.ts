import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../support/runner/files.ts';
import { buildPackage } from '../../support/runner/package.ts';

/** Packs the package and installs it in an application's folder, without a registry. */
export function installPackage(folder: string): void {
  const modules = join(folder, 'node_modules');
  mkdirSync(modules);
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    if (!name.startsWith('.')) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
  }
  buildPackage();
  const pack = ['pack', '--ignore-scripts', '--pack-destination', folder];
  execFileSync('npm', pack, { cwd: ROOT, stdio: 'pipe' });
  const packed = readdirSync(folder).find(name => name.endsWith('.tgz'));
  if (packed === undefined) throw new Error('npm has packed nothing');
  execFileSync('tar', ['-xf', packed], { cwd: folder, stdio: 'pipe' });
  renameSync(join(folder, 'package'), join(modules, 'tabring'));
}
