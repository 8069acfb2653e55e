import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, posix } from 'node:path';
import { ROOT } from '../root.ts';
import { foldSchemas } from './fold-schemas.ts';

/** A relative import in a declaration file. The compiler keeps the `.ts` of the source. */
const IMPORT = /(['"])(\.{1,2}\/[^'"\n]*)\.[jt]s\1/g;

/**
 * Writes the declarations of the entry points, and those that they import. The compiler emits one for every module
 * of the library, and users cannot reach most of them.
 * Only with `isChecked` does it check the types, and so that code for pages uses nothing of Node.
 */
export async function buildDeclarations(
  entries: readonly string[],
  outDir: string,
  isChecked: boolean,
): Promise<void> {
  const emitted = mkdtempSync(join(tmpdir(), 'tabring-types-'));
  try {
    // The entries for Node first, so that the files which they share with the others have no types of Node.
    await emit('tsconfig.node.json', emitted, isChecked);
    await emit('tsconfig.json', emitted, isChecked);
    const modules = new Set(
      entries.map(entry => posix.relative('src', entry).replace(/\.ts$/, '')),
    );
    for (const module of modules) {
      const text = readFileSync(join(emitted, `${module}.d.ts`), 'utf8');
      const rewritten = text.replaceAll(IMPORT, (_, quote: string, path: string) => {
        const imported = posix.join(module, '..', path);
        modules.add(imported);
        const target = posix.relative(posix.dirname(published(module)), published(imported));
        return `${quote}${target.startsWith('.') ? '' : './'}${target}.js${quote}`;
      });
      const file = join(outDir, `${published(module)}.d.ts`);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, foldSchemas(rewritten));
    }
  } finally {
    rmSync(emitted, { recursive: true, force: true });
  }
}

/** The paths in `exports` of package.json are stable, so they leave out the folders that only group the source. */
function published(module: string): string {
  return module.replace(/^(core|services|apps)\//, '');
}

async function emit(config: string, outDir: string, isChecked: boolean): Promise<void> {
  const manifest = createRequire(import.meta.url).resolve('typescript/package.json');
  const tsc = join(dirname(manifest), 'bin/tsc');
  const project = join(ROOT, 'scripts/build', config);
  const args = [tsc, '-p', project, '--outDir', outDir, '--noCheck', String(!isChecked)];
  // Each further checker infers the same large schema types again.
  const child = spawn(process.execPath, [...args, '--checkers', '1'], {
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  const [status] = (await once(child, 'close')) as [number | null];
  if (status !== 0) {
    throw new Error('TypeScript could not emit the declarations: see its errors above');
  }
}
