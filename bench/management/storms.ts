// node --import tsx bench/management/storms.ts [--seed N] [--count N] [--short] [--verbose]
import { integer, parseArguments, UsageError } from '../../scripts/arguments.ts';
import { runStorm } from './simulated/storm.ts';

const USAGE = `node --import tsx bench/management/storms.ts [--seed N] [--count N] [--short] [--verbose]

Runs all built-in loops on simulated tabs under all faults.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --short     end 25 s after the last fault, without the check that the loops come to rest
  --verbose   print every decision
  --help      this text
The last line is JSON; the exit code is 1 when anything was violated.`;

async function runSeeds(
  first: number,
  count: number,
  { short: isShort = false, verbose: isVerbose = false },
): Promise<boolean> {
  const failedSeeds: number[] = [];
  const sums: Record<string, number> = {};
  for (let seed = first; seed < first + count; seed++) {
    const { violations, counts, decisions } = await runStorm(seed, { isShort });
    for (const [name, value] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + value;
    for (const { simMs, loop, kind, tab, text } of isVerbose ? decisions : []) {
      console.log(`${(simMs / 1_000).toFixed(1)} s ${loop} ${kind} ${tab ?? ''}: ${text}`);
    }
    if (violations.length > 0) failedSeeds.push(seed);
    const results = violations.length > 0 ? violations.slice(0, 3) : [JSON.stringify(counts)];
    for (const text of results) console.log(`seed ${seed}: ${text}`);
  }
  console.log(JSON.stringify({ runs: count, ...sums, failedSeeds }));
  return failedSeeds.length === 0;
}

try {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const { values } = parseArguments({
    options: { seed: text, count: text, short: flag, verbose: flag, help: flag },
  });
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const count = integer('count', values.count, [1, 1_000_000]) ?? 1;
  if (values.help) console.log(USAGE);
  else process.exitCode = (await runSeeds(first, count, values)) ? 0 : 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
