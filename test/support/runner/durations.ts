import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './files.ts';
import { PART } from './parts.ts';
import { SHORT_CASES } from './slow-files.ts';
import type { Results } from './summary.ts';

/** Seconds by test file. They decide only the order of the files. */
const STORED = join(ROOT, '.ci/durations.json');
const SLOWEST_COUNT = 20;
/** The stored duration of a slow file is that of its system tests. Its short case takes about this long. */
const SHORT_CASE_SECONDS = 1;

type Durations = Record<string, number>;

function stored(path: string): Durations {
  return JSON.parse(readFileSync(path, 'utf8')) as Durations;
}

/** An order that leaves no long file for the end. A file without a duration may be long, so it comes first. */
export function longestFirst(files: readonly string[], path = STORED): string[] {
  const durations = stored(path);
  const seconds = (file: string): number =>
    PART === 'short' && SHORT_CASES.has(file)
      ? SHORT_CASE_SECONDS
      : (durations[file] ?? Number.MAX_VALUE);
  return files.toSorted((a, b) => seconds(b) - seconds(a));
}

/** Updates the durations of the files that passed, and drops those of files that no longer exist. */
export function saveDurations(results: Results, path = STORED): void {
  const durations = stored(path);
  for (const [file, { failed, ms }] of Object.entries(results)) {
    if (failed === 0) durations[file] = Math.round(ms / 100) / 10;
  }
  const files = Object.keys(durations).filter(file => existsSync(join(ROOT, file)));
  writeFileSync(path, `${JSON.stringify(durations, files.sort(), 2)}\n`);
}

export function describeSlowest(results: Results): string {
  const slowest = Object.entries(results).sort(([, a], [, b]) => b.ms - a.ms);
  const lines = slowest.map(([file, { ms }]) => `${(ms / 1_000).toFixed(1).padStart(7)} s ${file}`);
  return ['The slowest files:', ...lines.slice(0, SLOWEST_COUNT)].join('\n');
}
