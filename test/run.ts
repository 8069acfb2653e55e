import { spawn, type ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { whenParentEnds } from '../signaling/parent.ts';
import { parseArguments, UsageError } from '../scripts/arguments.ts';
import { temporaryFolder } from './support/runner/built.ts';
import { describeSlowest, saveDurations } from './support/runner/durations.ts';
import { hasPart, ROOT, testFiles, type RunnerName } from './support/runner/files.ts';
import type { Part } from './support/runner/parts.ts';
import { SHORT_CASES } from './support/runner/slow-files.ts';
import { inWords, readResults, sum, type Results } from './support/runner/summary.ts';
import { watchFolders } from './support/runner/watch.ts';

const USAGE = `npm test -- [--only core|page|node] [--system] [--long] [--watch] [--save-durations] [FILTER …]

Runs the tests of the three runners, and adds up. Of a slow file, it runs only a short case.
  FILTER        only test files with this text in their path, system tests too; several: with any of them
  --only core   only tests that Mocha runs in Node, most of them simulated
  --only page   only tests inside a page
  --only node   only tests that node:test runs
  --system      the system tests instead: the rest of the slow files, most simulations, several browsers,
                servers, commands, the package
  --long        all tests, with all seeds of every scenario and real tabs at full size: 1,000 keys,
                a bank that is busy for two minutes
  --watch       run the tests again whenever a file in src or test changes; end it with Ctrl+C
  --save-durations
                write the durations of the files that passed to .ci/durations.json
  --help        this text
The last line is "N passed, N failed"; the exit code is 0 only if something ran and nothing failed.`;

const RUNNERS: readonly RunnerName[] = ['core', 'page', 'node'];
/** A runner has deadlines of its own for every file; this is for a runner that is itself stuck. */
const RUNNER_TIMEOUT_MS = 60 * 60_000;
/** The same with `--long`. */
const LONG_TIMEOUT_MS = 12 * 60 * 60_000;
/** How long a stopped runner may take to close its browser. */
const STOP_TIMEOUT_MS = 10_000;

/** Simulations make much short-lived garbage, and take a fifth longer with Node's default. */
const YOUNG_HEAP = ['--min-semi-space-size=64', '--max-semi-space-size=64'];

/** With all cores busy, the compiler's inlining costs about a tenth more than it saves. */
const CORE_FLAGS = [...YOUNG_HEAP, '--no-turbo-inlining'];

interface Options {
  readonly help: boolean;
  readonly isLong: boolean;
  readonly part: Part;
  readonly isWatching: boolean;
  readonly savesDurations: boolean;
  readonly runners: readonly RunnerName[];
  readonly filters: readonly string[];
}

function parseOptions(args: readonly string[]): Options {
  const { values, positionals } = parseArguments({
    args: [...args],
    options: {
      only: { type: 'string' },
      long: { type: 'boolean' },
      system: { type: 'boolean' },
      watch: { type: 'boolean' },
      'save-durations': { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
    allowPositionals: true,
  });
  const { help = false, long: isLong = false, system: isSystem = false, only } = values;
  const runners = RUNNERS.filter(runner => only === undefined || runner === only);
  if (runners.length === 0) throw new UsageError(`--only is core, page or node, not "${only}"`);
  const savesDurations = values['save-durations'] === true;
  if (savesDurations && isLong) throw new UsageError('--save-durations cannot be used with --long');
  const isWatching = values.watch === true;
  const part = isSystem ? 'system' : isLong || positionals.length > 0 ? 'all' : 'short';
  return { help, isLong, part, isWatching, savesDurations, runners, filters: positionals };
}

/** The runners that are at work, to be stopped with us. */
const running = new Set<ChildProcess>();
let isAborted = false;

async function main({ isLong, part, runners, filters }: Options): Promise<Results> {
  const plan = runners.map(runner => ({
    runner,
    files: testFiles(runner, filters).filter(file => hasPart(file, part)),
  }));
  if (plan.every(({ files }) => files.length === 0)) {
    console.log(
      `No test file has ${filters.map(filter => `"${filter}"`).join(' or ')} in its path.`,
    );
    return {};
  }
  if (plan.some(({ runner, files }) => runner !== 'core' && files.length > 0)) {
    const { findChromium } = await import('../scripts/chromium.ts'); // Playwright is slow to load.
    // Found once; the runners and the tests take it from the environment.
    process.env['CHROME_PATH'] = await findChromium();
  }
  if (isLong) process.env['TABRING_LONG'] = '1';
  process.env['TABRING_PART'] = part;
  const timeoutMs = isLong ? LONG_TIMEOUT_MS : RUNNER_TIMEOUT_MS;
  const results: Results = {};
  const runInTurn = async (names: readonly RunnerName[]): Promise<void> => {
    for (const { runner, files } of plan) {
      if (isAborted || files.length === 0 || !names.includes(runner)) continue;
      Object.assign(results, await runRunner(runner, files, timeoutMs));
    }
  };
  // The core tests use every core, and real peers beside them miss their deadlines.
  await runInTurn(['core']);
  // The short tests of servers mostly wait. System tests need the cores for themselves.
  if (part === 'short') await Promise.all([runInTurn(['page']), runInTurn(['node'])]);
  else await runInTurn(['page', 'node']);
  return results;
}

async function runAndReport(options: Options): Promise<void> {
  const results = await main(options).catch((error: unknown) =>
    failure(error instanceof Error ? error.message : String(error)),
  );
  if (options.savesDurations) {
    const isShortCase = (file: string): boolean =>
      options.part === 'short' && SHORT_CASES.has(file);
    saveDurations(
      Object.fromEntries(Object.entries(results).filter(([file]) => !isShortCase(file))),
    );
  }
  if (Object.keys(results).length > 1) console.log(`\n${describeSlowest(results)}`);
  const total = sum(Object.values(results));
  process.exitCode = total.failed > 0 || total.passed === 0 ? 1 : 0;
  if (total.skipped > 0) console.log(`\n${inWords(total)}`);
  console.log(`\n${total.passed} passed, ${total.failed} failed`);
}

async function runRunner(runner: RunnerName, files: string[], timeoutMs: number): Promise<Results> {
  console.log(`\n${runner} runner, ${files.length} file${files.length === 1 ? '' : 's'}`);
  const path = join(temporaryFolder(), 'results.json');
  const end = await runProcess([`test/support/runner/${runner}.ts`, path, ...files], timeoutMs);
  const results = readResults(path);
  if (results === undefined) return failure(`the ${runner} runner did not finish (${end})`);
  const isExplained = end === 'code 0' || sum(Object.values(results)).failed > 0;
  return isExplained
    ? results
    : { ...results, ...failure(`the ${runner} runner ended with ${end}`) };
}

/** Reports a failure that belongs to no file. */
function failure(message: string): Results {
  console.log(`FAIL ${message}`);
  return { [message]: { passed: 0, failed: 1, skipped: 0, ms: 0 } };
}

/** Runs one of our scripts to its end; tells how it ended. */
function runProcess(args: readonly string[], timeoutMs: number): Promise<string> {
  const isCore = args[0] === 'test/support/runner/core.ts';
  const loader = './test/support/runner/strip-types.mjs';
  const guard = ['--import', loader, '--import', './scripts/node-guard.ts'];
  // Nothing may wait for a keyboard, and a log file wants no colours.
  const colours = process.stdout.isTTY ? {} : { NO_COLOR: '1', FORCE_COLOR: undefined };
  const child = spawn(process.execPath, [...(isCore ? CORE_FLAGS : []), ...guard, ...args], {
    cwd: ROOT,
    env: { ...process.env, ...colours },
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  running.add(child);
  const timer = setTimeout(() => stop(child), timeoutMs);
  return new Promise(resolve => {
    child.on('error', error => resolve(error.message));
    child.on('close', (code, signal) => {
      running.delete(child);
      clearTimeout(timer);
      resolve(signal === null ? `code ${code}` : `signal ${signal}`);
    });
  });
}

function stop(child: ChildProcess): void {
  child.kill('SIGTERM');
  setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS).unref();
}

/** Ends the runners that are at work, and then this process. */
function abort(code: number): void {
  isAborted = true;
  const exitIfIdle = (): void => {
    if (running.size === 0) process.exit(code);
  };
  exitIfIdle();
  for (const child of running) {
    child.once('close', exitIfIdle);
    stop(child);
  }
}

process.once('SIGINT', () => abort(130));
process.once('SIGTERM', () => abort(143));
whenParentEnds(() => abort(143));

try {
  const options = parseOptions(process.argv.slice(2));
  if (options.help) console.log(USAGE);
  else if (options.isWatching) await watchFolders(['src', 'test'], () => runAndReport(options));
  else await runAndReport(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
