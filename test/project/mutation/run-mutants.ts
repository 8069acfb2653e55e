import { spawn, type ChildProcess } from 'node:child_process';
import type { Area, Mutant } from './mutant.ts';
import type { SuiteReport } from './suite.ts';
import { Tree } from './tree.ts';

/** The right source takes some ten seconds; a mutant that needs longer than this hangs. */
const SUITE_MS_MAX = 60_000;

export type Trial = {
  /** Null: the source as it is, which must pass. */
  readonly mutant: Mutant | null;
  readonly area: Area;
  /** The test that failed, and how; null when all passed. */
  readonly caughtBy: string | null;
  /** What the test said, or why the mutant could not be tried. */
  readonly message: string;
  /** The trial says nothing: the source text was not found, or the suite did not run. */
  readonly isVoid: boolean;
  readonly seconds: number;
};

export type RunOptions = {
  /** Trees that are tried at the same time. */
  readonly jobs: number;
  readonly onTrial?: (trial: Trial) => void;
  readonly signal?: AbortSignal;
};

type Task = { readonly area: Area; readonly mutant: Mutant | null };

/**
 * Tries each area's source as it is, and each of its mutants, in copies of the tree. Trials come in
 * the order in which they end. Rejects when a tree cannot be made.
 */
export async function runMutants(areas: readonly Area[], options: RunOptions): Promise<Trial[]> {
  const tasks: Task[] = areas.flatMap(area => [
    { area, mutant: null },
    ...area.mutants.map(mutant => ({ area, mutant })),
  ]);
  const trials: Trial[] = [];
  const work = async (): Promise<void> => {
    const tree = new Tree();
    try {
      for (let task = tasks.shift(); task; task = tasks.shift()) {
        if (options.signal?.aborted) return;
        const trial = await tryOut(tree, task, options.signal);
        if (options.signal?.aborted) return;
        trials.push(trial);
        options.onTrial?.(trial);
      }
    } finally {
      tree.remove();
    }
  };
  const jobs = Math.max(1, Math.min(options.jobs, tasks.length));
  await Promise.all(Array.from({ length: jobs }, work));
  return trials;
}

async function tryOut(
  tree: Tree,
  { area, mutant }: Task,
  signal: AbortSignal | undefined,
): Promise<Trial> {
  const startMs = performance.now();
  const seconds = () => (performance.now() - startMs) / 1_000;
  let takeOut = () => {};
  try {
    if (mutant) takeOut = tree.plant(mutant);
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return { mutant, area, caughtBy: null, message, isVoid: true, seconds: seconds() };
  }
  const outcome = await runSuite(tree.folder, area.tests, signal);
  takeOut();
  return { mutant, area, ...outcome, seconds: seconds() };
}

type Outcome = Pick<Trial, 'caughtBy' | 'message' | 'isVoid'>;

function runSuite(
  folder: string,
  tests: readonly string[],
  signal: AbortSignal | undefined,
): Promise<Outcome> {
  // With tsx's CommonJS hook Mocha would load the sources as CommonJS, and `import()` a second copy of them.
  const args = ['--import', 'tsx/esm', 'test/project/mutation/suite.ts', ...tests];
  const child = spawn(process.execPath, args, {
    cwd: folder,
    env: { ...process.env, TABRING_LONG: '1' }, // With all seeds of each scenario.
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let stdout = '';
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    child.kill('SIGKILL');
  }, SUITE_MS_MAX);
  const stop = () => child.kill('SIGKILL');
  signal?.addEventListener('abort', stop);
  return new Promise(done => {
    const finish = (outcome: Outcome): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', stop);
      done(outcome);
    };
    child.on('error', error => finish({ caughtBy: null, message: error.message, isVoid: true }));
    child.on('close', () => finish(isLate ? LATE : read(child, stdout, stderr)));
  });
}

const LATE: Outcome = {
  caughtBy: 'no end',
  message: `the suite was still running after ${SUITE_MS_MAX / 1_000} s`,
  isVoid: false,
};

function read({ exitCode }: ChildProcess, stdout: string, stderr: string): Outcome {
  const line = stdout.trimEnd().split('\n').at(-1) ?? '';
  if (exitCode !== 0 || line === '') {
    // It was not a test that failed: the process did, before it could report.
    const message = stderr.trim().split('\n').slice(-8).join('\n');
    return { caughtBy: null, message: `the suite did not run: ${message}`, isVoid: true };
  }
  const { passed, failure } = JSON.parse(line) as SuiteReport;
  if (failure) return { caughtBy: failure.name, message: failure.message, isVoid: false };
  const message = passed === 0 ? 'there was no test' : `${passed} tests passed`;
  return { caughtBy: null, message, isVoid: passed === 0 };
}
