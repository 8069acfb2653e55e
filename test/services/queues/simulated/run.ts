import { integer, parseArguments, UsageError } from '../../../../scripts/arguments.ts';
import { runManyMessages } from './many-messages.ts';
import { runStorm } from './storm.ts';

const USAGE = `npm run sim:queues -- [--seed N] [--count N] [--thousands N]

Two queues in a row and a topic, on simulated tabs under all faults.
  --seed N        the first seed (1)
  --count N       how many seeds (1)
  --thousands N   no faults, but 10 to 5,000 thousand messages through one lane; prints the memory
                  (start Node with --expose-gc for exact figures)
  --help          this text
Each line is JSON. The exit code is 1 if anything was violated.`;

async function runSeeds(first: number, count: number): Promise<void> {
  const failedSeeds: number[] = [];
  const sums = new Map<string, number>();
  for (let seed = first; seed < first + count; seed++) {
    const report = await runStorm(seed);
    for (const [name, n] of Object.entries(report.counts)) {
      sums.set(name, n + (sums.get(name) ?? 0));
    }
    if (report.violations.length === 0) continue;
    failedSeeds.push(seed);
    process.exitCode = 1;
    console.log(JSON.stringify({ seed, violations: report.violations.slice(0, 3) }));
  }
  console.log(JSON.stringify({ runs: count, ...Object.fromEntries(sums), failedSeeds }));
}

function runMessages(count: number): Promise<void> {
  return runManyMessages(count, sample => {
    globalThis.gc?.();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    console.log(
      JSON.stringify({ ...sample, megabytes: Math.round((heapUsed + arrayBuffers) / 1e6) }),
    );
  });
}

try {
  const text = { type: 'string' } as const;
  const options = { seed: text, count: text, thousands: text, help: { type: 'boolean' } } as const;
  const { values } = parseArguments({ options });
  const thousands = integer('thousands', values.thousands, [10, 5_000]);
  if (values.help) console.log(USAGE);
  else if (thousands !== null) await runMessages(1_000 * thousands);
  else {
    const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
    await runSeeds(first, integer('count', values.count, [1, 1_000_000]) ?? 1);
  }
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
