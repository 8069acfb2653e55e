import { integer, parseArguments, UsageError } from '../../scripts/arguments.ts';
import { runMonth, type MonthOptions } from './storm.ts';

const USAGE = `npm run sim:month -- [--seed N] [--count N] [--no-mark] [--log]

A team's month on simulated tabs: people come and go while the always-on peer and the signaling server restart.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --no-mark   the control: the signaling server does not know of the always-on peer, so every seed fails
  --log       print each arrival, departure, restart and failed call
  --help      this text
Prints a line for each seed. The last line is JSON; the exit code is 1 when anything was violated.`;

async function runSeeds(first: number, count: number, options: MonthOptions): Promise<boolean> {
  const failedSeeds: number[] = [];
  const sums: Record<string, number> = {};
  for (let seed = first; seed < first + count; seed++) {
    const { violations, counts, traceHash } = await runMonth(seed, options);
    for (const [name, value] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + value;
    if (violations.length === 0) {
      console.log(`seed ${seed}: no violation (trace ${traceHash})`);
      continue;
    }
    failedSeeds.push(seed);
    console.log(`seed ${seed}: ${violations.slice(0, 3).join('; ')}`);
    console.log(
      `  npm run sim:month -- --seed ${seed}${options.hasMark ? '' : ' --no-mark'} --log`,
    );
  }
  console.log(JSON.stringify({ runs: count, ...sums, failedSeeds }));
  return failedSeeds.length === 0;
}

try {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const { values } = parseArguments({
    options: { seed: text, count: text, 'no-mark': flag, log: flag, help: flag },
  });
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const count = integer('count', values.count, [1, 1_000_000]) ?? 1;
  const options = { hasMark: !values['no-mark'], ...(values.log && { log: console.log }) };
  if (values.help) console.log(USAGE);
  else process.exitCode = (await runSeeds(first, count, options)) ? 0 : 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
