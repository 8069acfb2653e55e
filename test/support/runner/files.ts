import { readdirSync, statSync } from 'node:fs';
import { relative, resolve, sep } from 'node:path';
import { ROOT } from '../../../scripts/root.ts';

export { ROOT };

export type RunnerName = 'core' | 'page' | 'node';

/** Files that drive whole browsers, servers, commands or packages. `.ci/run` runs them after the others. */
const SYSTEM = [
  /^test\/(system\/(tabs|application)|project\/(bench|build|mutation)|services\/collections\/simulated)\//,
  /^test\/system\/signaling\/(bad-servers|cli|.*-bootstrap)\./,
  /^test\/(simulation\/cli|runtime\/store\/disk|project\/documentation\/commands).*\.node\./,
];

/** Whether a test file runs with `npm test -- --system` rather than with `npm test`. */
export function isSystemTest(file: string): boolean {
  return SYSTEM.some(pattern => pattern.test(file));
}

/** The runner of a test file (path from the root, with `/`), by its name. */
export function runnerOf(file: string): RunnerName {
  if (file.endsWith('.page.test.ts')) return 'page';
  return /\.node\.test\.ts$|^test\/system\/(tabs|signaling)\//.test(file) ? 'node' : 'core';
}

/** Test files of one runner whose path has any of the filters in it (all of them without filters). */
export function testFiles(runner: RunnerName, filters: readonly string[]): string[] {
  return readdirSync(resolve(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
    .map(name => `test/${name.split(sep).join('/')}`)
    .filter(file => file.endsWith('.test.ts') && runnerOf(file) === runner)
    .filter(file => filters.length === 0 || filters.some(filter => file.includes(filter)))
    .sort();
}

/** In an order that leaves no long one over at the end: judged by their size. */
export function longestFirst(files: readonly string[]): string[] {
  const size = (file: string): number => statSync(resolve(ROOT, file)).size;
  return files.toSorted((a, b) => size(b) - size(a));
}

/** Path from the root, the way test files are named everywhere here. */
export function fromRoot(path: string): string {
  return relative(ROOT, path).split(sep).join('/');
}
