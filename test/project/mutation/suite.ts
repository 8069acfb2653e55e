import { writeSync } from 'node:fs';
import { resolve } from 'node:path';
import { Worker } from 'node:worker_threads';
import Mocha from 'mocha';

/*
 * `suite.ts FILE[=MS] …`: runs test files of the tree that the process was started in, one after the other, up to the
 * first test that fails, and prints the result as one line of JSON. MS limits the processor time of a file. No wall
 * time counts here: on a busy machine a timeout would look like a caught mutant.
 */

export type SuiteReport = {
  readonly passed: number;
  /** The processor time of each file that has passed. */
  readonly costsMs: Record<string, number>;
  /** The first test that failed; the rest was not run. */
  readonly failure: {
    readonly file: string;
    readonly name: string;
    readonly message: string;
  } | null;
};

const args = process.argv.slice(2);
if (args.length === 0) throw new Error('usage: suite.ts FILE[=MS] …');

const { EVENT_TEST_PASS, EVENT_TEST_FAIL } = Mocha.Runner.constants;

// Also overrides the timeouts that suites and tests set for themselves.
Mocha.Runnable.prototype.timeout = (() => 0) as Mocha.Runnable['timeout'];
Mocha.Runnable.prototype.resetTimeout = () => {}; // Its timer would hide that the process is idle.

/** A thread of its own, because a mutant may keep the main thread in a loop. */
const watchdog = new Worker(new URL('watchdog.mjs', import.meta.url), { execArgv: [] });
watchdog.unref();

const costsMs: SuiteReport['costsMs'] = {};
let passed = 0;
for (const arg of args) {
  const [file = '', limitMs = 'Infinity'] = arg.split('=');
  const startMs = usedMs();
  const noEnd = (message: string) => ({ file, name: 'no end', message });
  const late = noEnd(`${file} used more than ${limitMs} ms of processor time`);
  const report: SuiteReport = { passed, costsMs, failure: late };
  watchdog.postMessage({ untilMs: startMs + Number(limitMs), line: JSON.stringify(report) }, []);
  const onIdle = () => end(noEnd(`${file} waits for something that can no longer happen`));
  process.once('beforeExit', onIdle);
  await run(file);
  process.off('beforeExit', onIdle);
  costsMs[file] = usedMs() - startMs;
}
end(null);

/** A file that cannot be loaded tries nothing: that is no failure of a test, and ends the process. */
async function run(file: string): Promise<void> {
  const mocha = new Mocha({ reporter: Mocha.reporters.Base });
  mocha.addFile(resolve(file));
  await mocha.loadFilesAsync();
  await new Promise<void>(done => {
    const runner = mocha.run(() => done());
    runner.on(EVENT_TEST_PASS, () => (passed += 1));
    runner.on(EVENT_TEST_FAIL, (test, { message }: Error) => {
      end({ file, name: test.titlePath().join(' > '), message: message.slice(0, 1_000) });
    });
  });
  mocha.dispose(); // Else the process hears errors once more for each file.
}

function end(failure: SuiteReport['failure']): never {
  writeSync(1, `\n${JSON.stringify({ passed, costsMs, failure } satisfies SuiteReport)}\n`);
  process.exit(0);
}

function usedMs(): number {
  const { user, system } = process.cpuUsage();
  return Math.round((user + system) / 1_000);
}
