import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { ROOT } from '../root.ts';

/** A relative import in a declaration file. The compiler keeps the `.ts` of the source. */
const IMPORT = /(['"])(\.{1,2}\/[^'"\n]*)\.[jt]s\1/g;

/**
 * Writes the declarations of the entry points, and those that they import. The compiler emits one for every module
 * of the library, and users cannot reach most of them.
 */
export function buildDeclarations(entries: readonly string[], outDir: string): void {
  const emitted = mkdtempSync(join(tmpdir(), 'tabring-types-'));
  try {
    emit(emitted);
    const modules = new Set(entries.map(entry => relative('src', entry).replace(/\.ts$/, '')));
    for (const module of modules) {
      const text = readFileSync(join(emitted, `${module}.d.ts`), 'utf8');
      for (const [, , path = ''] of text.matchAll(IMPORT)) modules.add(join(dirname(module), path));
      const file = join(outDir, `${module}.d.ts`);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text.replaceAll(IMPORT, '$1$2.js$1'));
    }
  } finally {
    rmSync(emitted, { recursive: true, force: true });
  }
}

function emit(outDir: string): void {
  const manifest = createRequire(import.meta.url).resolve('typescript/package.json');
  const tsc = join(dirname(manifest), 'bin/tsc');
  const project = join(ROOT, 'scripts/build/tsconfig.json');
  const { status } = spawnSync(process.execPath, [tsc, '-p', project, '--outDir', outDir], {
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  if (status !== 0) {
    throw new Error('TypeScript could not emit the declarations: see its errors above');
  }
}
