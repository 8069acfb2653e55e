import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import Mocha from 'mocha';
import { isLong } from '../scale.ts';
import { longestFirst } from './durations.ts';
import { describeError, describeFile, newFileReport, type FileReport } from './file-report.ts';
import { fromRoot, ROOT } from './files.ts';
import { runnerArguments, sum, writeResults, type Results } from './summary.ts';

// Runs the test files that need no page by Mocha, on all cores.
const { resultsPath, files } = runnerArguments();

/** With `--long`, one test may run many seeds, or a thousand peers. */
const TEST_TIMEOUT_MS = isLong ? 30 * 60_000 : 60_000;

const { EVENT_TEST_PASS, EVENT_TEST_FAIL, EVENT_TEST_PENDING, EVENT_HOOK_END, EVENT_RUN_END } =
  Mocha.Runner.constants;

/** Whatever failed: of what is not a test, the error may know the file. */
type Failure = Error & { readonly file?: string };

/** Hears of the tests file by file: of all in one when they have run. */
class CoreReporter extends Mocha.reporters.Base {
  readonly #results: Results = {};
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
    // A file that works in its hooks is slow too, and must not start last.
    runner.on(EVENT_HOOK_END, hook => this.#addTime(hook, hook.file));
    runner.on(EVENT_RUN_END, () => this.#end());
  }

  #count(test: Mocha.Runnable, key: 'passed' | 'failed' | 'skipped', file = test.file): void {
    this.#addTime(test, file);
    this.#report[key] += 1;
  }

  #addTime({ duration = 0 }: Mocha.Runnable, file: string | undefined): void {
    if (file !== undefined) {
      const next = fromRoot(file);
      if (this.#file !== undefined && next !== this.#file) this.#tell(this.#file);
      this.#file = next;
    }
    this.#report.ms += duration;
  }

  #tell(file: string): void {
    // A file is told again when a test of it fails late.
    const told = this.#results[file] ?? newFileReport();
    this.#results[file] = { ...sum([told, this.#report]), ms: told.ms + this.#report.ms };
    console.log(describeFile(file, this.#report));
    this.#report = newFileReport();
    this.#file = undefined;
  }

  #end(): void {
    if (this.#file !== undefined) this.#tell(this.#file);
    for (const file of files.filter(each => !(each in this.#results))) {
      this.#report.failed += 1;
      this.#report.problems.push('the file has no test');
      this.#tell(file);
    }
    writeResults(resultsPath, this.#results);
  }
}

const mocha = new Mocha({
  parallel: true,
  jobs: Math.max(2, availableParallelism()), // With one job, Mocha starts no worker.
  require: ['import-tests.mjs', 'core-hooks.mjs'].map(name =>
    resolve(ROOT, 'test/support/runner', name),
  ),
  timeout: TEST_TIMEOUT_MS,
  reporter: CoreReporter,
});
for (const file of longestFirst(files)) mocha.addFile(resolve(ROOT, file));
mocha.run();
