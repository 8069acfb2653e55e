import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './root.ts';

/** The file in which the build records its sizes. */
export const SIZES_FILE = join(ROOT, 'dist/sizes.json');

/** A place where a page quotes a size. */
export interface Quote {
  readonly page: string;
  /** The size's name in `SIZES_FILE`. */
  readonly entry: string;
  /** Matches the number of kilobytes, and nothing around it. */
  readonly pattern: RegExp;
}

const inRow = (entry: string, label: string): Quote => ({
  page: 'BENCHMARKS.md',
  entry,
  pattern: new RegExp(`(?<=\\| ${label} +\\| )\\d+(?= kB)`),
});

export const QUOTES: readonly Quote[] = [
  { page: 'README.md', entry: 'joined', pattern: /\d+(?= kB\*\* of the library)/ },
  { page: 'README.md', entry: 'joinedSignaling', pattern: /\d+(?= kB\*\* with signaling)/ },
  { page: 'README.md', entry: 'tutorial', pattern: /\d+(?= kB\*\* of JavaScript)/ },
  inRow('tutorial', "all scripts of the tutorial's page, on a new device"),
  inRow('joined', 'code fetched when `join` resolves'),
  inRow('joined', 'fetched when `join` resolves'),
  inRow('joinedSignaling', 'fetched when `join` resolves, with `signaling`'),
  inRow('joinedOthers', 'fetched when `join` resolves, with other tabs'),
  inRow('offlineRows', 'fetched until a returning page shows offline rows'),
  inRow('library', 'the whole `tabring` entry point as one file'),
  inRow('elements', '`tabring-elements.js`: the library and the elements'),
];

/** The size of an entry in the last build, compressed with Brotli, in whole kilobytes. */
export function builtKilobytes(entry: string): number {
  const sizes = JSON.parse(readFileSync(SIZES_FILE, 'utf8')) as Record<string, { brotli: number }>;
  const size = sizes[entry];
  if (size === undefined) throw new Error(`the last build has no size "${entry}": npm run build`);
  return Math.round(size.brotli / 1000);
}
