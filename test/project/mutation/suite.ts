import { resolve } from 'node:path';
import Mocha from 'mocha';

/*
 * `suite.ts [--verbose] FILE …`: runs test files of the tree that the process was started in, one after
 * the other, up to the first test that fails, and prints what came of it as one line of JSON. The
 * process that `run.ts` starts in a mutated tree.
 */

export type SuiteReport = {
  readonly passed: number;
  /** The first test that failed; the rest was not run. */
  readonly failure: { readonly name: string; readonly message: string } | null;
};

const args = process.argv.slice(2);
const isVerbose = args[0] === '--verbose';
const files = isVerbose ? args.slice(1) : args;
if (files.length === 0) throw new Error('usage: suite.ts [--verbose] FILE …');

/** More than any takes: the process has a deadline of its own. */
const TEST_TIMEOUT_MS = 5 * 60_000;

const { EVENT_TEST_PASS, EVENT_TEST_FAIL } = Mocha.Runner.constants;

const report: { passed: number; failure: SuiteReport['failure'] } = { passed: 0, failure: null };
// Each has a Mocha of its own, so that the first to fail spares the rest, also of loading.
for (const file of files) {
  await run(file);
  if (report.failure) break;
}
console.log(JSON.stringify(report));

/** A file that cannot be loaded tries nothing: that is no failure of a test, and ends the process. */
async function run(file: string): Promise<void> {
  const mocha = new Mocha({ bail: true, timeout: TEST_TIMEOUT_MS, reporter: Mocha.reporters.Base });
  mocha.addFile(resolve(file));
  await mocha.loadFilesAsync();
  await new Promise<void>(done => {
    const runner = mocha.run(() => done());
    runner.on(EVENT_TEST_PASS, test => {
      report.passed += 1;
      if (isVerbose) console.error(`${test.duration} ms ${test.titlePath().join(' > ')}`);
    });
    runner.on(EVENT_TEST_FAIL, (test, error: Error) => {
      report.failure ??= { name: test.titlePath().join(' > '), message: error.message };
    });
  });
  mocha.dispose(); // Else the process hears errors once more for each file.
}
