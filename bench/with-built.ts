import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'vite';
import { inBuild } from '../scripts/build/config.ts';
import { ROOT } from '../scripts/root.ts';

/** Builds pages, given by their paths from the root, into a folder that is removed after the work. */
export async function withBuilt<T>(
  pages: readonly string[],
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  try {
    const input = pages.map(page => join(ROOT, page));
    await build(inBuild(folder, { build: { rolldownOptions: { input } } }));
    return await work(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
