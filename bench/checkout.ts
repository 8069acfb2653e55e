import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../scripts/root.ts';

/** Unpacks the library's sources of a commit into a folder that is removed after the work. */
export async function withCheckout<T>(
  commit: string,
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-'));
  try {
    const archive = join(folder, 'source.tar');
    const paths = ['src', 'signaling', 'package.json', 'tsconfig.json'];
    execFileSync('git', ['archive', '--output', archive, '--end-of-options', commit, ...paths], {
      cwd: ROOT,
    });
    execFileSync('tar', ['-xf', archive, '-C', folder]);
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
    return await work(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
