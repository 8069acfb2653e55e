import { whenParentEnds } from '../../../member/parent.ts';
import { integer, parseArguments, UsageError } from '../../../scripts/arguments.ts';
import { AREAS } from './areas.ts';
import type { Area } from './mutant.ts';
import { runMutants, type Trial } from './run-mutants.ts';

const JOBS = 2;
const JOBS_MAX = 16;

const USAGE = `npm run mutants -- [--only NAME …] [--jobs N] [--list]

Plants deliberate defects in copies of the source, one at a time, and runs the tests of that part
against each. Every one must be caught, and the source as it is must pass.
  --only NAME   only this mutant, or all of this area; may be given several times
  --jobs N      copies that are tried at the same time, 1 to ${JOBS_MAX} (${JOBS})
  --list        names the mutants and what is wrong with each, and runs nothing
  --help        this text
The exit code is 0 when all were caught; 1 when one survived, its source text is not there exactly
once, or the source as it is fails; 2 when the options make no sense.`;

type Options = {
  readonly help: boolean;
  readonly list: boolean;
  readonly areas: readonly Area[];
  readonly jobs: number;
};

function parseOptions(args: readonly string[]): Options {
  const { values } = parseArguments({
    args: [...args],
    options: {
      help: { type: 'boolean', short: 'h' },
      list: { type: 'boolean' },
      only: { type: 'string', multiple: true },
      jobs: { type: 'string' },
    },
  });
  const { help = false, list = false, only = [] } = values;
  const jobs = integer('jobs', values.jobs, [1, JOBS_MAX]) ?? JOBS;
  return { help, list, areas: choose(only), jobs };
}

function choose(names: readonly string[]): Area[] {
  if (names.length === 0) return [...AREAS];
  const known = new Set(
    AREAS.flatMap(area => [area.name, ...area.mutants.map(({ name }) => name)]),
  );
  const stranger = names.find(name => !known.has(name));
  if (stranger !== undefined) {
    throw new UsageError(`--only: no mutant and no area is called "${stranger}"; see --list`);
  }
  return AREAS.map(area => ({
    ...area,
    mutants: area.mutants.filter(({ name }) => names.includes(area.name) || names.includes(name)),
  })).filter(({ mutants }) => mutants.length > 0);
}

function list(areas: readonly Area[]): void {
  for (const { name, mutants } of areas) {
    console.log(name);
    for (const { name, file, why } of mutants) {
      console.log(`  ${name} (${file})\n    ${why}`);
    }
  }
}

/** Whether the trial came out as it should. */
function isRight({ mutant, caughtBy, isVoid }: Trial): boolean {
  return !isVoid && (mutant ? caughtBy !== null : caughtBy === null);
}

function describeTrial(trial: Trial): string {
  const { mutant, area, caughtBy, message, isVoid, seconds } = trial;
  const name = mutant?.name ?? `(${area.name} as it is)`;
  const outcome = isVoid
    ? 'NOT TRIED'
    : mutant
      ? caughtBy === null
        ? 'SURVIVED'
        : 'caught'
      : caughtBy === null
        ? 'passes'
        : 'FAILS';
  const detail = caughtBy === null ? message : `${caughtBy}: ${message}`;
  const time = `${seconds.toFixed(1)} s`;
  return `${outcome.padEnd(9)}  ${name.padEnd(38)}  ${time.padStart(6)}  ${oneLine(detail)}`;
}

function oneLine(text: string): string {
  const line = text.replaceAll(/\s+/g, ' ').trim();
  return line.length > 160 ? `${line.slice(0, 159)}…` : line;
}

async function main({ areas, jobs }: Options): Promise<number> {
  const controller = new AbortController();
  const abort = () => controller.abort();
  process.once('SIGINT', abort);
  process.once('SIGTERM', abort);
  whenParentEnds(abort);
  const startMs = performance.now();
  const trials = await runMutants(areas, {
    jobs,
    onTrial: trial => console.log(describeTrial(trial)),
    signal: controller.signal,
  });
  if (controller.signal.aborted) return 130;
  const mutants = trials.filter(({ mutant }) => mutant !== null);
  const wrong = trials.filter(trial => !isRight(trial));
  const seconds = Math.round((performance.now() - startMs) / 1_000);
  console.log(`\n${mutants.filter(isRight).length} of ${mutants.length} caught, in ${seconds} s`);
  if (wrong.length === 0) return 0;
  console.log('\nNot as they should be:');
  for (const trial of wrong) {
    console.log(describeTrial(trial));
    if (trial.mutant) console.log(`  ${trial.mutant.file}: ${trial.mutant.why}`);
  }
  return 1;
}

try {
  const options = parseOptions(process.argv.slice(2));
  if (options.help) console.log(USAGE);
  else if (options.list) list(options.areas);
  else process.exitCode = await main(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
