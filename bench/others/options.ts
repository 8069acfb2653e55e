import { chosen, integer, parseArguments, UsageError } from '../../scripts/arguments.ts';
import type { Comparison } from './comparison.ts';
import { FEATURES, OFFLINE, RECORDS, TABLES } from './comparisons.ts';

const ROUNDS = 3;
const ROUND_COUNT_MAX = 50;

const namesOf = ({ libraries }: Comparison): readonly string[] => Object.keys(libraries);
const othersOf = (comparison: Comparison): string => namesOf(comparison).slice(1).join(', ');

export const USAGE = `npm run bench -- others [options]

Measures tabring next to ${othersOf(RECORDS)}, in real tabs of this machine, and prints a table in
Markdown. Nothing leaves the machine, except that the first run installs the others with npm. A round
takes some minutes, and the machine should have nothing else to do.
  --tables      measures collections instead, next to tables of ${othersOf(TABLES)}
  --offline     measures offline collections instead, next to ${othersOf(OFFLINE)}
  --features    measures the calls of many features instead, next to ${othersOf(FEATURES)}
  --rounds N    how often everything is measured, 1 to ${ROUND_COUNT_MAX} (default ${ROUNDS})
  --only LIST   some of these libraries and tabring, with commas
  --write       puts the table into bench/others/README.md, if nothing is missing in it
  --help        this text

The exit code is 1 when something could not be measured, 2 when an option is wrong.`;

export type OthersOptions = {
  readonly rounds: number;
  readonly comparison: Comparison;
  readonly libraries: readonly string[];
  readonly isWritten: boolean;
};

/** Null when help is asked for. Throws `UsageError`. */
export function readOptions(args: readonly string[]): OthersOptions | null {
  const { values } = parseArguments({
    args: [...args],
    options: {
      features: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
      offline: { type: 'boolean' },
      only: { type: 'string' },
      rounds: { type: 'string' },
      tables: { type: 'boolean' },
      write: { type: 'boolean' },
    },
  });
  const { help = false, only, write = false } = values;
  if (help) return null;
  const rounds = integer('rounds', values.rounds, [1, ROUND_COUNT_MAX]) ?? ROUNDS;
  if (write && only !== undefined) {
    throw new UsageError('--write needs the whole table, not --only');
  }

  const given = [values.tables && TABLES, values.offline && OFFLINE, values.features && FEATURES];
  const [comparison = RECORDS, another] = given.filter(one => !!one);
  if (another) throw new UsageError('give only one of --tables, --offline and --features');

  const libraries = chosen(namesOf(comparison), only);
  return { comparison, libraries, rounds, isWritten: write };
}
