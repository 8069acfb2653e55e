import { execFile } from 'node:child_process';
import type { Catcher } from './catchers.ts';
import type { Area, Mutant } from './mutant.ts';
import { isQuick, searchOrder } from './search-order.ts';
import type { Failure, SuitePlan, SuiteReport } from './suite.ts';
import { Tree } from './tree.ts';

/** A test has no end when it uses so many times its processor time without a mutant, and the allowance. */
const COST_FACTOR = 3;
const ALLOWANCE_MS = 30_000;

/** The processor time of a test whose usual cost is not known. */
const TEST_MS_MAX = { short: 120_000, long: 30 * 60_000 };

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

/** Tests run as in `npm test` first, and then as with `--long`: with the long tests and all seeds. */
const SCALES = ['short', 'long'] as const;
type Scale = (typeof SCALES)[number];

type Verdict =
  | { readonly type: 'caught'; readonly catcher: Catcher; readonly message: string }
  | { readonly type: 'survived'; readonly message: string }
  /** The trial says nothing: the source text was not found, or the tests do not pass without the mutant. */
  | { readonly type: 'void'; readonly message: string };

export type Trial = Verdict & {
  readonly mutant: Mutant;
  /** It has no stored catcher, or has survived that one. */
  readonly didSearch: boolean;
  /** The processor time of its tests, including their runs without the mutant. */
  readonly usedMs: number;
};

export type RunOptions = {
  /** Trees that are tried at the same time. */
  readonly jobs: number;
  /** By the name of the mutant. */
  readonly catchers: ReadonlyMap<string, Catcher>;
  /** Whether to try a mutant. By default, all are tried. */
  readonly isChosen?: (mutant: Mutant) => boolean;
  readonly onTrial?: (trial: Trial) => void;
  readonly signal?: AbortSignal;
};

/** What the trials of one run share. */
type Shared = {
  /** The stored catchers, and those that this run has found. */
  readonly catchers: Map<string, Catcher>;
  /** Runs without a mutant. Many mutants have the same catcher. */
  readonly baselines: Map<string, Promise<SuiteReport>>;
  readonly signal: AbortSignal | undefined;
};

/**
 * Tries mutants in copies of the tree. Trials come in the order in which they end. Rejects when a tree cannot be made.
 */
export async function runMutants(areas: readonly Area[], options: RunOptions): Promise<Trial[]> {
  const { isChosen = () => true, signal } = options;
  const tasks = areas.flatMap(area =>
    area.mutants.filter(isChosen).map(mutant => ({ area, mutant })),
  );
  const shared: Shared = { catchers: new Map(options.catchers), baselines: new Map(), signal };
  const trials: Trial[] = [];
  const work = async (): Promise<void> => {
    const tree = new Tree();
    try {
      for (let task = tasks.shift(); task; task = tasks.shift()) {
        const trial = await new Attempt(tree, task.mutant, shared).run(task.area);
        if (signal?.aborted) return;
        if (trial.type === 'caught') shared.catchers.set(trial.mutant.name, trial.catcher);
        trials.push(trial);
        options.onTrial?.(trial);
      }
    } finally {
      tree.remove();
    }
  };
  await Promise.all(Array.from({ length: Math.min(options.jobs, tasks.length) }, work));
  return trials;
}

/** The trial of one mutant. It is caught only by a test that passes without it, in the same tree and at the same scale. */
class Attempt {
  readonly #tree: Tree;
  readonly #mutant: Mutant;
  readonly #shared: Shared;
  #usedMs = 0;

  constructor(tree: Tree, mutant: Mutant, shared: Shared) {
    this.#tree = tree;
    this.#mutant = mutant;
    this.#shared = shared;
  }

  async run(area: Area): Promise<Trial> {
    let verdict: Verdict | null = null;
    let didSearch = false;
    try {
      verdict = await this.#tryStored();
      didSearch = verdict === null;
      verdict ??= await this.#search(area);
    } catch (error) {
      verdict = { type: 'void', message: error instanceof Error ? error.message : String(error) };
    }
    return { ...verdict, mutant: this.#mutant, didSearch, usedMs: this.#usedMs };
  }

  async #tryStored(): Promise<Verdict | null> {
    const catcher = this.#shared.catchers.get(this.#mutant.name);
    if (!catcher || !this.#tree.has(catcher.file)) return null;
    for (const scale of SCALES) {
      const baseline = await this.#baseline(catcher, scale);
      if (!hasPassed(baseline)) continue;
      const plan = { files: [catcher.file], title: catcher.title, limitMs: limitOf(baseline) };
      const { failure } = await this.#runMutated(plan, scale);
      if (failure) return { type: 'caught', catcher, message: failure.message };
    }
    return null;
  }

  async #search(area: Area): Promise<Verdict> {
    const files = searchOrder(area, this.#mutant, this.#shared.catchers);
    let passed = 0;
    for (const scale of SCALES) {
      const plan = { files, title: null, limitMs: TEST_MS_MAX[scale] };
      const report = await this.#runMutated(plan, scale);
      if (report.failure) return this.#judge(report.failure, scale);
      passed = report.passed;
    }
    if (passed === 0) return { type: 'void', message: 'there was no test' };
    return { type: 'survived', message: `${passed} tests passed` };
  }

  /** Whether the mutant is the cause of the failure that a search has found. */
  async #judge({ file, title, message, isLate }: Failure, scale: Scale): Promise<Verdict> {
    // All mutants share the baseline of a whole file, so for a quick file that is cheaper than one for each title.
    const isShared = scale === 'short' && isQuick(file);
    // A test may depend on the earlier ones of its file. Alone, it then fails, or lets the mutant survive.
    const stored = this.#shared.catchers.get(this.#mutant.name);
    const needsFile =
      (stored?.file === file && stored.title === title) ||
      (!isShared && !hasPassed(await this.#baseline({ file, title }, scale)));
    const catcher = { file, title: needsFile ? null : title };
    const baseline = await this.#baseline(isShared ? { file, title: null } : catcher, scale);
    if (baseline.failure) {
      const { message } = baseline.failure;
      return { type: 'void', message: `${file} fails without the mutant: ${message}` };
    }
    if (isLate && limitOf(baseline) > TEST_MS_MAX[scale]) {
      return { type: 'void', message: `${title ?? file} is too slow without the mutant, too` };
    }
    return { type: 'caught', catcher, message };
  }

  /** The report of the catcher without a mutant. */
  #baseline({ file, title }: Catcher, scale: Scale): Promise<SuiteReport> {
    const plan = { files: [file], title, limitMs: TEST_MS_MAX.long };
    const key = JSON.stringify([plan, scale]);
    const report = this.#shared.baselines.get(key) ?? this.#runSuite(plan, scale);
    this.#shared.baselines.set(key, report);
    return report;
  }

  async #runMutated(plan: SuitePlan, scale: Scale): Promise<SuiteReport> {
    const takeOut = this.#tree.plant(this.#mutant);
    try {
      return await this.#runSuite(plan, scale);
    } finally {
      takeOut();
    }
  }

  /** Rejects if the process ends without a report. That is no failure of a test. */
  async #runSuite(plan: SuitePlan, scale: Scale): Promise<SuiteReport> {
    const args = [...NODE, 'test/project/mutation/suite.ts', JSON.stringify(plan)];
    const options = {
      cwd: this.#tree.folder,
      env: { ...process.env, TABRING_LONG: scale === 'long' ? '1' : '0' },
      signal: this.#shared.signal,
      timeout: WALL_MS_MAX,
      killSignal: 'SIGKILL',
      maxBuffer: 2 ** 26,
    } as const;
    const [stdout, stderr] = await new Promise<[string, string]>(done => {
      execFile(process.execPath, args, options, (_, ...output) => done(output));
    });
    const line = stdout.trimEnd().split('\n').at(-1) ?? '';
    if (!line.startsWith('{"passed":')) {
      throw new Error(`the suite did not run: ${stderr.trim().split('\n').slice(-8).join('\n')}`);
    }
    const report = JSON.parse(line) as SuiteReport;
    this.#usedMs += report.usedMs;
    return report;
  }
}

function hasPassed({ failure, passed }: SuiteReport): boolean {
  return failure === null && passed > 0;
}

function limitOf(baseline: SuiteReport): number {
  return COST_FACTOR * baseline.stepMsMax + ALLOWANCE_MS;
}
