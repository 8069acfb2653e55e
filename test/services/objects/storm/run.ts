import { integer, parseArguments, UsageError } from '../../../../scripts/arguments.ts';
import { runStorm } from './storm.ts';

const USAGE = `node --import tsx test/services/objects/storm/run.ts [--seed N] [--count N]

Objects on simulated tabs under all faults: calls, posts, alarms, in and a collection.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --help      this text
The last line is JSON; the exit code is 1 when anything was violated.`;

try {
  const { values } = parseArguments({
    options: { seed: { type: 'string' }, count: { type: 'string' }, help: { type: 'boolean' } },
  });
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const runs = values.help ? 0 : (integer('count', values.count, [1, 1_000_000]) ?? 1);
  const failedSeeds: number[] = [];
  const sums = new Map<string, number>();
  for (let seed = first; seed < first + runs; seed++) {
    const { violations, counts } = await runStorm(seed);
    for (const [name, count] of Object.entries(counts)) {
      sums.set(name, count + (sums.get(name) ?? 0));
    }
    if (violations.length > 0) failedSeeds.push(seed);
    for (const text of violations.slice(0, 3)) console.log(`seed ${seed}: ${text}`);
  }
  console.log(
    values.help ? USAGE : JSON.stringify({ runs, ...Object.fromEntries(sums), failedSeeds }),
  );
  process.exitCode = failedSeeds.length === 0 ? 0 : 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
