import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { npmCommand } from '../../../scripts/npm.ts';
import { temporaryFolder } from './built.ts';
import { ROOT } from './files.ts';

/** Where `npm run build` puts the package. */
export const DIST = join(ROOT, 'dist');

const SOURCES = ['src', 'signaling', 'member', 'demo', 'scripts/build', 'package.json'];
const BUILD_MS = 5 * 60_000;

/**
 * Builds the package as a user does, unless that was done from the sources as they are. Its size is the
 * matter of another test.
 */
export function buildPackage(): void {
  const built = statSync(join(DIST, 'sizes.json'), { throwIfNoEntry: false });
  const isFresh = SOURCES.every(path => {
    const modifiedMs = lastModifiedMs(join(ROOT, path));
    return built !== undefined && modifiedMs < built.mtimeMs;
  });
  if (isFresh) return;
  const args = ['--import', 'tsx', 'scripts/build/build.ts', '--any-size'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: ROOT,
    encoding: 'utf8',
    timeout: BUILD_MS,
  });
  if (status !== 0) throw new Error(`npm run build: ${stdout}\n${stderr}`);
}

/** The folder with what `npm pack` makes of the built package, unpacked. */
export function packedPackage(): string {
  return (process.env['TABRING_PACKAGE'] ??= pack()); // Once for this process and those that it starts.
}

function pack(): string {
  buildPackage();
  const folder = temporaryFolder();
  const args = ['pack', '--ignore-scripts', '--pack-destination', folder];
  execFileSync(...npmCommand(args), { cwd: ROOT, stdio: 'pipe' });
  execFileSync('tar', ['-xf', ...readdirSync(folder)], { cwd: folder, stdio: 'pipe' });
  return join(folder, 'package');
}

/** Of a file, or of the file in a folder that was changed last. */
function lastModifiedMs(path: string): number {
  if (!statSync(path).isDirectory()) return statSync(path).mtimeMs;
  const names = readdirSync(path, { recursive: true, encoding: 'utf8' });
  return Math.max(...names.map(name => statSync(join(path, name)).mtimeMs));
}
