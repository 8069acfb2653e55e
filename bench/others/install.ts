import { execFile } from 'node:child_process';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { npmCommand } from '../../scripts/npm.ts';
import { ROOT } from '../../scripts/root.ts';

const FOLDER = fileURLToPath(new URL('.', import.meta.url));

/** A copy of this folder with its packages, where tools that walk the sources do not see them. */
const INSTALLED = join(ROOT, 'node_modules/.cache/tabring-others');

const INSTALL_MS = 10 * 60_000;

const read = (...path: readonly string[]): string | null => {
  const file = join(...path);
  return existsSync(file) ? readFileSync(file, 'utf8') : null;
};

/** Installs the other libraries unless that was done; the folder whose files can import them. */
export async function installOthers(report: (line: string) => void): Promise<string> {
  const lock = 'package-lock.json';
  const isInstalled =
    existsSync(join(INSTALLED, 'node_modules/.package-lock.json')) && // Written at the end.
    read(INSTALLED, lock) === read(FOLDER, lock);
  if (!isInstalled) rmSync(INSTALLED, { recursive: true, force: true });
  cpSync(FOLDER, INSTALLED, { recursive: true });
  if (!isInstalled) {
    report('installing the other libraries: npm ci');
    const options = { cwd: INSTALLED, timeout: INSTALL_MS };
    await promisify(execFile)(...npmCommand(['ci']), options);
  }
  return INSTALLED;
}
