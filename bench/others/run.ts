import { UsageError } from '../../scripts/arguments.ts';
import { writeTable } from '../write-table.ts';
import { readOptions, USAGE, type OthersOptions } from './options.ts';

function tell(text: string): void {
  const seconds = Math.round(process.uptime());
  console.error(`${String(seconds).padStart(5)} s  ${text}`);
}

/** Prints the table of all that could be measured; false if something could not. */
async function run(options: OthersOptions): Promise<boolean> {
  const { comparison, libraries, rounds, isWritten } = options;
  // Brings the browser and the bundler with it: only where they are wanted.
  const { measureRounds } = await import('./rounds.ts');
  const { table, failures } = await measureRounds(comparison, libraries, rounds, tell);
  console.log(table);
  for (const failure of failures) console.error(`\nNot measured: ${failure}`);
  const isWhole = failures.length === 0;
  if (isWhole && isWritten) writeTable('BENCHMARKS.md', comparison.marker, table);
  else if (isWritten) console.error('\nBENCHMARKS.md is left as it was.');
  return isWhole;
}

try {
  const options = readOptions(process.argv.slice(2));
  if (!options) console.log(USAGE);
  else if (!(await run(options))) process.exitCode = 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
