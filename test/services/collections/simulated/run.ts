import { integer, parseArguments, UsageError } from '../../../../scripts/arguments.ts';
import { runManyRows } from './many-rows.ts';
import { runStorm } from './storm.ts';

const USAGE = `npm run sim:collections -- [--seed N] [--count N] [--rows N]

Collections on simulated peers, under all faults, with splits and a new index in the middle.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --rows N    no faults, but a collection of 1,000 to 1,000,000 rows, and what calls cost in it
  --help      this text
The last line is JSON; the exit code is 1 when anything was violated.`;

async function runSeeds(first: number, count: number): Promise<boolean> {
  const failedSeeds: number[] = [];
  const sums: Record<string, number> = {};
  for (let seed = first; seed < first + count; seed++) {
    const { violations, counts } = await runStorm(seed);
    for (const [name, value] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + value;
    if (violations.length > 0) failedSeeds.push(seed);
    for (const text of violations.slice(0, 3)) console.log(`seed ${seed}: ${text}`);
  }
  console.log(JSON.stringify({ runs: count, ...sums, failedSeeds }));
  return failedSeeds.length === 0;
}

async function runRows(rows: number): Promise<void> {
  let tenths = 0;
  const operations = await runManyRows(rows, count => {
    if (10 * count < (tenths + 1) * rows) return;
    tenths += 1;
    const { user } = process.cpuUsage();
    const megabytes = Math.round(process.memoryUsage.rss() / 1e6);
    console.error(`${count} rows, ${Math.round(user / 1e6)} s of processor time, ${megabytes} MB`);
  });
  console.log(JSON.stringify({ rows, operations }));
}

try {
  const { values } = parseArguments({
    options: {
      seed: { type: 'string' },
      count: { type: 'string' },
      rows: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const count = integer('count', values.count, [1, 1_000_000]) ?? 1;
  const rows = integer('rows', values.rows, [1_000, 1_000_000]);
  if (values.help) console.log(USAGE);
  else if (rows !== null) await runRows(rows);
  else process.exitCode = (await runSeeds(first, count)) ? 0 : 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
