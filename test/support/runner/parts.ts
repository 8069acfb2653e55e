import { SHORT_CASES } from './slow-files.ts';

/** The tests of a run: those of `npm test`, those of `npm test -- --system`, or both. */
export type Part = 'short' | 'system' | 'all';

/** The part that this process or page runs. `test/run.ts` sets the variable. */
export const PART = (process.env['TABRING_PART'] ?? 'all') as Part;

/**
 * Removes the tests of a slow file that belong to the other part. Call it in a `before` hook of the file's root suite.
 * Mocha runs no hooks of a suite that has lost all its tests.
 */
export function keepPart(root: Mocha.Suite, file: string, part = PART): void {
  const title = SHORT_CASES.get(file);
  if (title === undefined || part === 'all') return;
  const suites = suitesOf(root);
  const tests = suites.flatMap(suite => suite.tests).filter(test => !test.isPending());
  const short =
    title === null ? tests.slice(0, 1) : tests.filter(test => test.fullTitle().includes(title));
  if (short.length === 0 || short.length === tests.length) {
    throw new Error(`slow-files.ts must select some tests of ${file}, but not all`);
  }
  for (const suite of suites) {
    const kept = suite.tests.filter(test => short.includes(test) === (part === 'short'));
    suite.tests.splice(0, Infinity, ...kept);
  }
}

function suitesOf(suite: Mocha.Suite): Mocha.Suite[] {
  return [suite, ...suite.suites.flatMap(suitesOf)];
}
