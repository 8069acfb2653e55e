import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import Mocha from 'mocha';
import { describeError, describeFile, newFileReport, type FileReport } from './file-report.ts';
import { fromRoot, longestFirst, ROOT } from './files.ts';
import { writeSummary } from './summary.ts';

/**
 * `core.ts SUMMARY FILE …`: runs test files that need no page by Mocha, on all cores, and writes what it
 * counted to SUMMARY.
 */
const [summaryPath, ...files] = process.argv.slice(2);
if (summaryPath === undefined || files.length === 0) {
  throw new Error('usage: core.ts SUMMARY FILE …');
}

/** Simulations of many seeds in one test are long; nothing else comes near a minute. */
const TEST_TIMEOUT_MS = 60_000;

const { EVENT_TEST_PASS, EVENT_TEST_FAIL, EVENT_TEST_PENDING, EVENT_RUN_END } =
  Mocha.Runner.constants;

/** Whatever failed: of what is not a test, the error may know the file. */
type Failure = Error & { readonly file?: string };

/** Hears of the tests file by file: of all in one when they have run. */
class CoreReporter extends Mocha.reporters.Base {
  readonly #left = new Set(files);
  readonly #total = { passed: 0, failed: 0, skipped: 0 };
  #report: FileReport = newFileReport();
  #file: string | undefined;

  constructor(runner: Mocha.Runner, options?: Mocha.MochaOptions) {
    super(runner, options);
    runner.on(EVENT_TEST_PASS, test => this.#count(test, 'passed'));
    runner.on(EVENT_TEST_PENDING, test => this.#count(test, 'skipped'));
    runner.on(EVENT_TEST_FAIL, (test, error: Failure) => {
      this.#count(test, 'failed', error.file);
      this.#report.problems.push(`${test.titlePath().join(' > ')}\n${describeError(error)}`);
    });
    runner.on(EVENT_RUN_END, () => this.#end());
  }

  #count(test: Mocha.Runnable, key: 'passed' | 'failed' | 'skipped', file = test.file): void {
    if (file !== undefined) {
      const next = fromRoot(file);
      if (this.#file !== undefined && next !== this.#file) this.#tell(this.#file);
      this.#file = next;
    }
    this.#report[key] += 1;
    this.#report.ms += test.duration ?? 0;
  }

  #tell(file: string): void {
    this.#left.delete(file);
    for (const key of ['passed', 'failed', 'skipped'] as const) {
      this.#total[key] += this.#report[key];
    }
    console.log(describeFile(file, this.#report));
    this.#report = newFileReport();
    this.#file = undefined;
  }

  #end(): void {
    if (this.#file !== undefined) this.#tell(this.#file);
    for (const file of this.#left) {
      this.#report.failed += 1;
      this.#report.problems.push('the file has no test');
      this.#tell(file);
    }
    writeSummary(summaryPath as string, this.#total);
  }
}

const mocha = new Mocha({
  parallel: true,
  jobs: Math.max(2, availableParallelism()), // With one job, Mocha starts no worker.
  require: [resolve(ROOT, 'test/support/runner/import-tests.mjs')],
  timeout: TEST_TIMEOUT_MS,
  reporter: CoreReporter,
});
for (const file of longestFirst(files)) mocha.addFile(resolve(ROOT, file));
mocha.run();
