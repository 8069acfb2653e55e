import { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { temporaryFolder } from '../../support/runner/built.ts';
import { ROOT } from '../../support/runner/files.ts';
import { packedPackage } from '../../support/runner/package.ts';

/** The folder of an application with these files and the installed package. It is removed when this process ends. */
export function createProject(
  files: Readonly<Record<string, string>> = {},
  copyOf?: string,
): string {
  const folder = temporaryFolder();
  if (copyOf !== undefined) cpSync(resolve(ROOT, copyOf), folder, { recursive: true });
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const modules = join(folder, 'node_modules');
  mkdirSync(modules);
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    if (!name.startsWith('.')) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
  }
  // A copy, because Vite treats a linked package as source code and not as a dependency.
  cpSync(packedPackage(), join(modules, 'tabring'), { recursive: true });
  return folder;
}
