import { writeSync } from 'node:fs';
import { resolve } from 'node:path';
import { run as runFiles } from 'node:test';
import type { TestEvent } from 'node:test/reporters';
import { Worker } from 'node:worker_threads';
import Mocha from 'mocha';
import { runnerOf } from '../../support/runner/files.ts';
import type { Catcher } from './catchers.ts';

/*
 * `suite.ts JSON`: runs tests of the tree that the process was started in, up to the first one that fails. It takes a
 * `SuitePlan` and prints a `SuiteReport` as one line. No wall time counts here: on a busy machine a timeout would look
 * like a caught mutant.
 */

export type SuitePlan = {
  /** Run in this order. */
  readonly files: readonly string[];
  /** Runs only the tests with this title. */
  readonly title: string | null;
  /** The processor time that one test, or the loading of one file, may use. */
  readonly limitMs: number;
};

export type Failure = Catcher & {
  readonly message: string;
  /** The test has exceeded its processor time. */
  readonly isLate: boolean;
};

export type SuiteReport = {
  readonly passed: number;
  /** The most processor time that one test, or the loading of one file, has used. */
  readonly stepMsMax: number;
  /** The processor time of the whole process. */
  readonly usedMs: number;
  /** The first test that failed; the rest was not run. */
  readonly failure: Failure | null;
};

const plan = JSON.parse(process.argv[2] ?? '') as SuitePlan;

const { EVENT_TEST_BEGIN, EVENT_TEST_PASS, EVENT_TEST_FAIL } = Mocha.Runner.constants;

// Also overrides the timeouts that suites and tests set for themselves.
Mocha.Runnable.prototype.timeout = (() => 0) as Mocha.Runnable['timeout'];
Mocha.Runnable.prototype.resetTimeout = () => {}; // Its timer would hide that the process is idle.

// A report has no stack, and parsing the maps is a large part of a short run.
process.setSourceMapsEnabled(false);

/** A thread of its own, because a mutant may keep the main thread in a loop. */
const watchdog = new Worker(new URL('watchdog.mjs', import.meta.url), { execArgv: [] });
watchdog.unref();

let passed = 0;
let stepMsMax = 0;
let stepStartMs = usedMs();
/** The test that has begun last. A failure of a hook or of a timer is attributed to it. */
let step: Catcher = { file: '', title: null };

process.once('beforeExit', () => end('no end: it waits for something that can no longer happen'));
for (const file of plan.files) await (runnerOf(file) === 'node' ? runByNode : runByMocha)(file);
end(null);

/** A file that cannot be loaded tries nothing: that is no failure of a test, and ends the process. */
async function runByMocha(file: string): Promise<void> {
  beginStep({ file, title: null });
  const mocha = new Mocha({ reporter: Mocha.reporters.Base });
  mocha.addFile(resolve(file));
  await mocha.loadFilesAsync();
  if (plan.title !== null) keepOnly(mocha.suite, plan.title);
  await new Promise<void>(done => {
    const runner = mocha.run(() => done());
    runner.on(EVENT_TEST_BEGIN, test => beginStep({ file, title: titleOf(test) }));
    runner.on(EVENT_TEST_PASS, () => (passed += 1));
    runner.on(EVENT_TEST_FAIL, (_, { message }: Error) => end(message.slice(0, 1_000)));
  });
  mocha.dispose(); // Else the process hears errors once more for each file.
}

/**
 * node:test runs the file in a child process, whose processor time is not counted. Its titles leave out the suites. Its
 * timeouts cannot be turned off, so a test that times out ends the process without a report.
 */
async function runByNode(file: string): Promise<void> {
  // Started from a test of node:test, the process inherits this variable, and with it node:test runs no files.
  delete process.env.NODE_TEST_CONTEXT;
  const child = new AbortController();
  process.once('exit', () => child.abort());
  const pattern = plan.title?.replaceAll(/[^\w ]/g, '.');
  const events = runFiles({
    files: [resolve(file)],
    signal: child.signal,
    ...(pattern && { testNamePatterns: `^${pattern}$` }),
  });
  for await (const { type, data } of events as AsyncIterable<TestEvent>) {
    if (type !== 'test:pass' && type !== 'test:fail') continue;
    const isFile = data.name === resolve(file);
    if (type === 'test:pass') {
      if (!isFile && !data.skip && data.details.type !== 'suite') passed += 1;
      continue;
    }
    const { error } = data.details;
    if (isFile || Reflect.get(error, 'failureType') === 'testTimeoutFailure') throw error;
    beginStep({ file, title: data.name });
    end(error.message.slice(0, 1_000));
  }
}

/** Mocha runs no hooks of a suite that has lost all its tests. */
function keepOnly(suite: Mocha.Suite, title: string): void {
  suite.tests.splice(0, Infinity, ...suite.tests.filter(test => titleOf(test) === title));
  for (const inner of suite.suites) keepOnly(inner, title);
}

function titleOf(test: Mocha.Test): string {
  return test.titlePath().join(' > ');
}

function beginStep(next: Catcher): void {
  const nowMs = usedMs();
  stepMsMax = Math.max(stepMsMax, nowMs - stepStartMs);
  [step, stepStartMs] = [next, nowMs];
  const untilMs = nowMs + plan.limitMs;
  const line = reportOf(
    `no end: it used more than ${plan.limitMs} ms of processor time`,
    untilMs,
    true,
  );
  watchdog.postMessage({ untilMs, line }, []);
}

function end(message: string | null): never {
  writeSync(1, `\n${reportOf(message, usedMs())}\n`);
  process.exit(0);
}

function reportOf(message: string | null, atMs: number, isLate = false): string {
  return JSON.stringify({
    passed,
    stepMsMax: Math.max(stepMsMax, atMs - stepStartMs),
    usedMs: atMs,
    failure: message === null ? null : { ...step, message, isLate },
  } satisfies SuiteReport);
}

function usedMs(): number {
  const { user, system } = process.cpuUsage();
  return Math.round((user + system) / 1_000);
}
