import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ROOT } from '../../support/runner/files.ts';
import type { Catcher } from './catchers.ts';
import type { Mutant } from './mutant.ts';

/**
 * Selects the mutants whose source file, catcher or definition has changed since the working tree branched from
 * `commit`. Uncommitted changes count. Throws `Error` if git does not know the commit.
 */
export function changedSince(
  commit: string,
  catchers: ReadonlyMap<string, Catcher>,
  root = ROOT,
): (mutant: Mutant) => boolean {
  const git = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).split('\0');
  const changed = new Set([
    ...git('diff', '--name-only', '-z', '--merge-base', '--end-of-options', commit, '--'),
    ...git('ls-files', '-z', '--others', '--exclude-standard'),
  ]);
  const definitions = [...changed]
    .filter(file => /^test\/project\/mutation\/[\w-]+\.ts$/.test(file))
    .map(file => resolve(root, file))
    .filter(path => existsSync(path))
    .map(path => readFileSync(path, 'utf8'));
  return ({ name, file }) => {
    const catcher = catchers.get(name);
    return (
      changed.has(file) ||
      (catcher !== undefined && changed.has(catcher.file)) ||
      definitions.some(text => text.includes(`'${name}'`))
    );
  };
}
