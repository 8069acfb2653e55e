import { whenParentEnds } from '../../../signaling/parent.ts';
import { integer, parseArguments, UsageError } from '../../../scripts/arguments.ts';
import { AREAS } from './areas.ts';
import { readCatchers, saveCatcher } from './catchers.ts';
import { changedSince } from './changed.ts';
import type { Mutant } from './mutant.ts';
import { runMutants, type Trial } from './run-mutants.ts';

const JOBS = 2;
const JOBS_MAX = 16;
const SINCE = 'main';

const USAGE = `npm run mutants -- [--only NAME …] [--changed [--since COMMIT]] [--missing] [--save] [--jobs N] [--list]

Plants deliberate defects in copies of the source, one at a time. For each, it runs the test that
catchers.json names. If there is none, or the mutant survives it, it searches the tests of the area.
A test catches a mutant if it fails with the mutant and passes without it.
  --only NAME      only this mutant, or all of this area; may be given several times
  --changed        only mutants whose source file, catcher or definition has changed
  --since COMMIT   with --changed: count the changes since the branch left this commit (${SINCE})
  --missing        only mutants without a stored catcher
  --save           write each catcher that a search finds to catchers.json
  --jobs N         copies that are tried at the same time, 1 to ${JOBS_MAX} (${JOBS})
  --list           names the mutants and what is wrong with each, and runs nothing
  --help           this text
The exit code is 0 when all were caught; 1 when one survived, its source text is not there exactly
once, or a test fails without it; 2 when the options make no sense.`;

const MUTANTS = AREAS.flatMap(({ mutants }) => mutants);
const CATCHERS = readCatchers();

type Filter = (mutant: Mutant) => boolean;

type Options = {
  readonly help: boolean;
  readonly list: boolean;
  readonly save: boolean;
  readonly isChosen: Filter;
  readonly jobs: number;
};

function parseOptions(args: readonly string[]): Options {
  const { values } = parseArguments({
    args: [...args],
    options: {
      help: { type: 'boolean', short: 'h' },
      list: { type: 'boolean' },
      only: { type: 'string', multiple: true },
      changed: { type: 'boolean' },
      since: { type: 'string' },
      missing: { type: 'boolean' },
      save: { type: 'boolean' },
      jobs: { type: 'string' },
    },
  });
  const { help = false, list = false, save = false, only, changed, since, missing } = values;
  const jobs = integer('jobs', values.jobs, [1, JOBS_MAX]) ?? JOBS;
  if (since !== undefined && !changed) throw new UsageError('--since needs --changed');
  const filters: Filter[] = [];
  if (only) filters.push(byNames(only));
  if (changed) filters.push(byChanges(since ?? SINCE));
  if (missing) filters.push(({ name }) => !CATCHERS.has(name));
  return { help, list, save, isChosen: mutant => filters.every(filter => filter(mutant)), jobs };
}

function byNames(names: readonly string[]): Filter {
  const stranger = names.find(name => ![...AREAS, ...MUTANTS].some(each => each.name === name));
  if (stranger !== undefined) {
    throw new UsageError(`--only: no mutant and no area is called "${stranger}"; see --list`);
  }
  const areas = AREAS.filter(({ name }) => names.includes(name));
  const ofAreas = new Set(areas.flatMap(area => area.mutants));
  return mutant => names.includes(mutant.name) || ofAreas.has(mutant);
}

function byChanges(commit: string): Filter {
  try {
    return changedSince(commit, CATCHERS);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UsageError(`--changed: cannot compare with "${commit}". ${reason.trim()}`);
  }
}

function list(isChosen: Filter): void {
  for (const area of AREAS.filter(({ mutants }) => mutants.some(isChosen))) {
    console.log(area.name);
    for (const { name, file, why } of area.mutants.filter(isChosen)) {
      console.log(`  ${name} (${file})\n    ${why}`);
    }
  }
}

function describeTrial(trial: Trial): string {
  const caught = trial.didSearch ? 'found' : 'caught';
  const outcome = { caught, survived: 'SURVIVED', void: 'NOT TRIED' }[trial.type];
  const by = trial.type === 'caught' ? `${trial.catcher.title ?? trial.catcher.file}: ` : '';
  const time = `${(trial.usedMs / 1_000).toFixed(1)} s`;
  const detail = oneLine(by + trial.message);
  return `${outcome.padEnd(9)}  ${trial.mutant.name.padEnd(38)}  ${time.padStart(6)}  ${detail}`;
}

function oneLine(text: string): string {
  const line = text.replaceAll(/\s+/g, ' ').trim();
  return line.length > 240 ? `${line.slice(0, 239)}…` : line;
}

function summarize(trials: readonly Trial[], { save }: Options): void {
  const caught = trials.filter(({ type }) => type === 'caught');
  const seconds = Math.round(trials.reduce((sum, { usedMs }) => sum + usedMs, 0) / 1_000);
  console.log(`\n${caught.length} of ${trials.length} caught, in ${seconds} s of processor time`);
  const foundCount = caught.filter(({ didSearch }) => didSearch).length;
  if (foundCount > 0 && !save) console.log(`${foundCount} needed a search. --save stores them.`);
  if (caught.length === trials.length) return;
  console.log('\nNot as they should be:');
  for (const trial of trials.filter(({ type }) => type !== 'caught')) {
    console.log(`${describeTrial(trial)}\n  ${trial.mutant.file}: ${trial.mutant.why}`);
  }
}

async function main(options: Options): Promise<number> {
  const { isChosen, jobs, save } = options;
  const controller = new AbortController();
  const abort = () => controller.abort();
  process.once('SIGINT', abort);
  process.once('SIGTERM', abort);
  whenParentEnds(abort);
  for (const name of save ? CATCHERS.keys() : []) {
    if (!MUTANTS.some(mutant => mutant.name === name)) saveCatcher(name, null);
  }
  const onTrial = (trial: Trial): void => {
    console.log(describeTrial(trial));
    if (save && trial.didSearch && trial.type === 'caught') {
      saveCatcher(trial.mutant.name, trial.catcher);
    }
  };
  const { signal } = controller;
  const trials = await runMutants(AREAS, { jobs, catchers: CATCHERS, isChosen, onTrial, signal });
  if (signal.aborted) return 130;
  summarize(trials, options);
  return trials.every(({ type }) => type === 'caught') ? 0 : 1;
}

try {
  const options = parseOptions(process.argv.slice(2));
  if (options.help) console.log(USAGE);
  else if (options.list) list(options.isChosen);
  else process.exitCode = await main(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
