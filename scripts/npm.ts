import { basename, dirname, join } from 'node:path';

/**
 * The program and the arguments that start npm, for `spawn` and `execFile`. On Windows `npm` is a batch file, which Node
 * starts only through a shell, and a shell would split paths at their spaces. So Node runs npm's script instead.
 */
export function npmCommand(args: readonly string[]): [program: string, args: string[]] {
  // Other package managers set this variable too.
  const script = process.env['npm_execpath'] ?? '';
  if (basename(script) === 'npm-cli.js') return [process.execPath, [script, ...args]];
  if (process.platform !== 'win32') return ['npm', [...args]];
  const installed = join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js');
  return [process.execPath, [installed, ...args]];
}
