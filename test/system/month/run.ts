import { fork } from 'node:child_process';
import { once } from 'node:events';
import { integer, parseArguments, UsageError } from '../../../scripts/arguments.ts';
import type { StormReport } from '../../services/objects/storm/storm.ts';
import type { Batch } from './batch.ts';

const USAGE = `npm run sim:month -- [--seed N] [--count N] [--no-mark] [--log]

A team's month on simulated tabs: people come and go while the always-on peer and the signaling server restart.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --no-mark   the control: the signaling server does not know of the always-on peer, so every seed fails
  --log       print each arrival, departure, restart and failed call
  --help      this text
Prints a line for each seed. The last line is JSON; the exit code is 1 when anything was violated.`;

/** Node never frees a signal of `AbortSignal.any` that has listeners, and with it a whole month of about 25 MB. */
const BATCH_SEED_COUNT = 20;

type Report = StormReport & { readonly seed: number };

async function runBatch(batch: Batch, onReport: (report: Report) => void): Promise<void> {
  const child = fork(new URL('batch.ts', import.meta.url), [JSON.stringify(batch)]);
  child.on('message', onReport);
  const [code, signal] = await once(child, 'close');
  if (code !== 0) throw new Error(`seeds ${batch.seeds.join()} ended with ${signal ?? code}`);
}

async function runSeeds(
  first: number,
  count: number,
  options: Omit<Batch, 'seeds'>,
): Promise<boolean> {
  const failedSeeds: number[] = [];
  const sums: Record<string, number> = {};
  const onReport = ({ seed, violations, counts, traceHash }: Report): void => {
    for (const [name, value] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + value;
    if (violations.length === 0) {
      return console.log(`seed ${seed}: no violation (trace ${traceHash})`);
    }
    failedSeeds.push(seed);
    console.log(`seed ${seed}: ${violations.slice(0, 3).join('; ')}`);
    console.log(
      `  npm run sim:month -- --seed ${seed}${options.hasMark ? '' : ' --no-mark'} --log`,
    );
  };
  for (let done = 0; done < count; done += BATCH_SEED_COUNT) {
    const length = Math.min(BATCH_SEED_COUNT, count - done);
    const seeds = Array.from({ length }, (_, i) => first + done + i);
    await runBatch({ ...options, seeds }, onReport);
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
  const options = { hasMark: !values['no-mark'], isLogged: values.log === true };
  if (values.help) console.log(USAGE);
  else process.exitCode = (await runSeeds(first, count, options)) ? 0 : 1;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
