import { integer, parseArguments, UsageError } from '../../../../../scripts/arguments.ts';
import { runStorm } from './storm.ts';

const USAGE = `npm run sim:offline -- [--seed N] [--count N]

People edit offline collections on simulated tabs, crash, and return in any order.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --help      this text
The last line is JSON; the exit code is 1 when anything was violated.`;

async function runSeeds(first: number, count: number): Promise<boolean> {
  const failedSeeds: number[] = [];
  const sums: Record<string, number> = {};
  for (let seed = first; seed < first + count; seed++) {
    const { violations, counts } = await runStorm(seed).catch((error: unknown) => ({
      violations: [error instanceof Error ? String(error.stack) : String(error)],
      counts: {},
    }));
    for (const [name, value] of Object.entries<number>(counts)) {
      sums[name] = (sums[name] ?? 0) + value;
    }
    if (violations.length > 0) failedSeeds.push(seed);
    console.log(`seed ${seed}: ${violations.slice(0, 3).join('; ') || 'right'}`);
  }
  console.log(JSON.stringify({ runs: count, ...sums, failedSeeds }));
  return failedSeeds.length === 0;
}

try {
  const { values } = parseArguments({
    options: { seed: { type: 'string' }, count: { type: 'string' }, help: { type: 'boolean' } },
  });
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const count = integer('count', values.count, [1, 1_000_000]) ?? 1;
  if (values.help) console.log(USAGE);
  else process.exitCode = (await runSeeds(first, count)) ? 0 : 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
