import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.ts';

/** Where tools keep what they can make again. */
const CACHE = join(ROOT, 'node_modules/.cache/tabring');

/** Of every build: the library, how it is built, and the lock file, which says what is installed. */
const COMMON_SOURCES = ['src', 'scripts/build', 'vite.config.ts', 'package-lock.json'];

/** Builds that no command has used for so long are removed: they may still be served until then. */
const KEPT_MS = 7 * 24 * 60 * 60_000;

export interface CachedBuildOptions {
  readonly name: string;
  /** Files and folders that it is made of, beside the library. */
  readonly sources: readonly string[];
  /** What else it depends on. */
  readonly variant?: string;
  build(outDir: string): Promise<void>;
}

/** A folder with pages that are built, now unless that was done with the same sources before. */
export async function cachedBuild(options: CachedBuildOptions): Promise<string> {
  const { name, sources, variant = '', build } = options;
  const folder = join(CACHE, `${name}-${fingerprint([...COMMON_SOURCES, ...sources], variant)}`);
  removeOld();
  if (!existsSync(folder)) {
    const unfinished = `${folder}.${process.pid}`;
    try {
      await build(unfinished);
      // Another command may have built the same meanwhile, and be serving it.
      if (!existsSync(folder)) renameSync(unfinished, folder);
    } finally {
      rmSync(unfinished, { recursive: true, force: true });
    }
  }
  utimesSync(folder, new Date(), new Date());
  return folder;
}

/** By content: a checkout of the same sources need not be built again, whatever its times are. */
function fingerprint(sources: readonly string[], variant: string): string {
  const hash = createHash('sha256').update(variant);
  for (const path of sources.flatMap(filesOf)) {
    hash.update(`\n${path}\n`).update(readFileSync(join(ROOT, path)));
  }
  return hash.digest('hex').slice(0, 16);
}

function filesOf(path: string): string[] {
  const stats = statSync(join(ROOT, path), { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return stats ? [path] : [];
  const names = readdirSync(join(ROOT, path)).toSorted();
  return names.flatMap(name => filesOf(join(path, name)));
}

function removeOld(): void {
  mkdirSync(CACHE, { recursive: true });
  for (const name of readdirSync(CACHE)) {
    const path = join(CACHE, name);
    const usedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity;
    if (Date.now() - usedMs > KEPT_MS) rmSync(path, { recursive: true, force: true });
  }
}
