import { execFile } from 'node:child_process';
import { basename } from 'node:path';
import type { Area, Mutant } from './mutant.ts';
import type { SuiteReport } from './suite.ts';
import { Tree } from './tree.ts';

/** A file has no end when it uses so many times its processor time without a mutant, and the allowance. */
const COST_FACTOR = 3;
/** Covers loading and compiling, which an earlier file may have done in the run without a mutant. */
const ALLOWANCE_MS = 30_000;

/** Ends a process that hangs without using the processor. Such a trial is void. */
const WALL_MS_MAX = 60 * 60_000;

/** Most of these processes are short: inlining would cost the compiler more time than it saves. */
const NODE = [
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--no-turbo-inlining',
  '--import',
  './test/support/runner/strip-types.mjs',
];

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

type Outcome = Pick<Trial, 'caughtBy' | 'message' | 'isVoid'> & { readonly report?: SuiteReport };

/**
 * Tries each area's source as it is, and each of its mutants, in copies of the tree. Trials come in
 * the order in which they end. Rejects when a tree cannot be made.
 */
export async function runMutants(areas: readonly Area[], options: RunOptions): Promise<Trial[]> {
  // The runs without a mutant come first: they give the limits of the others.
  const tasks = [
    ...areas.map(area => ({ area, mutant: null })),
    ...areas.flatMap(area => area.mutants.map(mutant => ({ area, mutant }))),
  ];
  const plain = new Map<Area, Promise<Outcome>>();
  /** By source file, the test file that has caught its last mutant. */
  const catchers = new Map<string, string>();
  const tryOut = async (tree: Tree, area: Area, mutant: Mutant): Promise<Outcome> => {
    const { report } = (await plain.get(area)) ?? {};
    if (!report || report.failure) return voidOf('the source as it is does not pass');
    const files = likeliestFirst(area.tests, mutant, catchers.get(mutant.file)).map(
      file => `${file}=${COST_FACTOR * (report.costsMs[file] ?? 0) + ALLOWANCE_MS}`,
    );
    let takeOut: () => void;
    try {
      takeOut = tree.plant(mutant);
    } catch (error) {
      return voidOf(error instanceof Error ? error.message : String(error));
    }
    const outcome = await runSuite(tree.folder, files, options.signal);
    takeOut();
    if (outcome.report?.failure) catchers.set(mutant.file, outcome.report.failure.file);
    return outcome;
  };
  const trials: Trial[] = [];
  const work = async (): Promise<void> => {
    const tree = new Tree();
    try {
      for (let task = tasks.shift(); task; task = tasks.shift()) {
        if (options.signal?.aborted) return;
        const { area, mutant } = task;
        const startMs = performance.now();
        const outcome = mutant
          ? tryOut(tree, area, mutant)
          : runSuite(tree.folder, area.tests, options.signal);
        if (!mutant) plain.set(area, outcome);
        const { caughtBy, message, isVoid } = await outcome;
        if (options.signal?.aborted) return;
        const seconds = (performance.now() - startMs) / 1_000;
        const trial = { mutant, area, caughtBy, message, isVoid, seconds };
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

/** Puts the tests of the mutated file first, and then those that have caught its last mutant. */
function likeliestFirst(tests: readonly string[], { file }: Mutant, catcher?: string): string[] {
  const isNamesake = (test: string) => basename(test).startsWith(`${basename(file, '.ts')}.`);
  return [
    ...new Set([
      ...tests.filter(isNamesake),
      ...(catcher && tests.includes(catcher) ? [catcher] : []),
      ...tests,
    ]),
  ];
}

function runSuite(
  cwd: string,
  files: readonly string[],
  signal: AbortSignal | undefined,
): Promise<Outcome> {
  const args = [...NODE, 'test/project/mutation/suite.ts', ...files];
  const env = { ...process.env, TABRING_LONG: '1' }; // With all seeds of each scenario.
  const limits = { timeout: WALL_MS_MAX, killSignal: 'SIGKILL', maxBuffer: 2 ** 26 } as const;
  return new Promise(done => {
    execFile(process.execPath, args, { cwd, env, signal, ...limits }, (_, stdout, stderr) =>
      done(read(stdout, stderr)),
    );
  });
}

function read(stdout: string, stderr: string): Outcome {
  const line = stdout.trimEnd().split('\n').at(-1) ?? '';
  if (!line.startsWith('{"passed":')) {
    // It was not a test that failed: the process did, before it could report.
    return voidOf(`the suite did not run: ${stderr.trim().split('\n').slice(-8).join('\n')}`);
  }
  const report = JSON.parse(line) as SuiteReport;
  const { passed, failure } = report;
  if (failure) return { caughtBy: failure.name, message: failure.message, isVoid: false, report };
  if (passed === 0) return voidOf('there was no test');
  return { caughtBy: null, message: `${passed} tests passed`, isVoid: false, report };
}

function voidOf(message: string): Outcome {
  return { caughtBy: null, message, isVoid: true };
}
