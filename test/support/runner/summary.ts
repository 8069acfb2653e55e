import { existsSync, readFileSync, writeFileSync } from 'node:fs';

/** Counts of tests. A file that does not load, or has no test, is one failure. */
export interface Summary {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** The counts and the duration of each test file, by its path from the root. */
export type Results = Record<string, Summary & { readonly ms: number }>;

/** The arguments of every runner: the file to write its results to, and the test files. */
export function runnerArguments(): { resultsPath: string; files: string[] } {
  const [resultsPath, ...files] = process.argv.slice(2);
  if (resultsPath !== undefined && files.length > 0) return { resultsPath, files };
  throw new Error(`usage: ${process.argv[1]} RESULTS FILE …`);
}

/** A runner is a process of its own, so that not even its crash can pass for success. */
export function writeResults(path: string, results: Results): void {
  writeFileSync(path, JSON.stringify(results));
}

/** Undefined if the runner never got to the end. */
export function readResults(path: string): Results | undefined {
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Results) : undefined;
}

export function sum(summaries: readonly Summary[]): Summary {
  const of = (key: keyof Summary): number => summaries.reduce((all, one) => all + one[key], 0);
  return { passed: of('passed'), failed: of('failed'), skipped: of('skipped') };
}

/** `12 passed, 1 failed`: `N skipped` is said only if there is something to say. */
export function inWords({ passed, failed, skipped }: Summary): string {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`;
}
