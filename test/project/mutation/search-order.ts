import { readFileSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { ROOT } from '../../support/runner/files.ts';
import type { Catcher } from './catchers.ts';
import type { Area, Mutant } from './mutant.ts';

const SECONDS = JSON.parse(readFileSync(resolve(ROOT, '.ci/durations.json'), 'utf8')) as Record<
  string,
  number
>;

/** Loading a file takes time that its duration does not include. */
const LOAD_SECONDS = 0.3;
const QUICK_SECONDS = 2;
/** A file that has the name of the mutated file counts as much as so many catches of its neighbours. */
const NAMESAKE_WEIGHT = 8;

/**
 * The test files of the area, by their cost divided by their chance to catch the mutant. The chance is greater for the
 * namesake of the mutated file, and for the catchers of that file's other mutants.
 */
export function searchOrder(
  area: Area,
  mutant: Mutant,
  catchers: ReadonlyMap<string, Catcher>,
): string[] {
  const neighbours = area.mutants.filter(({ file }) => file === mutant.file);
  const rank = (test: string): number => {
    const catches = neighbours.filter(({ name }) => catchers.get(name)?.file === test).length;
    const isNamesake = basename(test).startsWith(`${basename(mutant.file, '.ts')}.`);
    const chance = 1 + 2 * catches + (isNamesake ? NAMESAKE_WEIGHT : 0);
    return ((SECONDS[test] ?? 1) + LOAD_SECONDS) / chance;
  };
  return area.tests.toSorted((a, b) => rank(a) - rank(b));
}

/** Whether all tests of the file take about as long as starting a process. */
export function isQuick(file: string): boolean {
  return (SECONDS[file] ?? Infinity) <= QUICK_SECONDS;
}
