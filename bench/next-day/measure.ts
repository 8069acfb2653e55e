import { table, tell } from '../table.ts';
import { CHOICES, Days, type Outcome } from './days.ts';
import { GROUPS } from './visits.ts';

const DAY_COUNT = 5;
/** Waiting depends much on the order in which people leave, so it runs this many times as many seeds. */
const WAIT_SEED_FACTOR = 4;

const countOf = (outcomes: readonly Outcome[], fact: keyof Outcome): number =>
  outcomes.filter(outcome => outcome[fact]).length;

/** The share of visits that can write on the days after a first meeting, for each choice and group. */
export async function measure(firstSeed: number, seedCount: number): Promise<string> {
  const rows: (string | number)[][] = [];
  for (const [choiceName, choice] of Object.entries(CHOICES)) {
    const runCount = choiceName === 'wait' ? WAIT_SEED_FACTOR * seedCount : seedCount;
    for (const [groupName, group] of Object.entries(GROUPS)) {
      const runs: Outcome[][] = [];
      for (let seed = firstSeed; seed < firstSeed + runCount; seed++) {
        const name = `${choiceName}, ${groupName}, seed ${seed}`;
        const run = await new Days(group, choice, seed).run(DAY_COUNT).catch((cause: unknown) => {
          throw new Error(`${name} has failed`, { cause });
        });
        tell(`${name}: ${countOf(run, 'didWrite')} of ${run.length} visits can write`);
        runs.push(run);
      }
      rows.push([choiceName, groupName, ...figuresOf(runs)]);
    }
  }
  return table(
    [
      'choice',
      'group',
      'visits',
      'can write',
      'worst and best seed',
      'can write, and see all earlier edits',
    ],
    rows,
  );
}

function figuresOf(runs: readonly (readonly Outcome[])[]): (string | number)[] {
  // Rounded down, so that 100 % means every visit.
  const percentOf = (outcomes: readonly Outcome[], fact: keyof Outcome): number =>
    Math.floor((100 * countOf(outcomes, fact)) / outcomes.length);
  const all = runs.flat();
  const bySeed = runs.map(run => percentOf(run, 'didWrite'));
  return [
    all.length,
    `${percentOf(all, 'didWrite')} %`,
    runs.length === 1 ? '' : `${Math.min(...bySeed)} to ${Math.max(...bySeed)} %`,
    `${percentOf(all, 'isCurrent')} %`,
  ];
}
