import { integer, parseArguments, UsageError } from '../../../scripts/arguments.ts';
import { crowdTable } from './crowd-table.ts';
import { missedTargets, runCrowd, runSteady, type CrowdResult } from './crowd.ts';

const USAGE = `node --import tsx bench/streams/simulated/run.ts [--seed N] [--count N] [--viewers N] [--steady]

The relay tree of a stream on a model of pipes: all viewers join, they come and go, and half leave.
  --seed N      the first seed (1)
  --count N     how many seeds (1)
  --viewers N   20 to 1,000 viewers (1,000)
  --steady      no viewer leaves; prints the moves and changes of level in each 30 s
  --help        this text
Each seed prints a line of JSON. The exit code is 1 when a seed has missed a target.`;

const STEADY_PERIODS_MS = [30_000, 30_000, 30_000, 30_000];

function runCrowds(seeds: readonly number[], viewers: number): void {
  const results = seeds.map((seed): CrowdResult => {
    const result = runCrowd(seed, viewers);
    const missed = missedTargets(result);
    if (missed.length > 0) process.exitCode = 1;
    console.log(JSON.stringify({ seed, ...result, missed }));
    return result;
  });
  console.log(crowdTable(results));
}

try {
  const { values } = parseArguments({
    options: {
      seed: { type: 'string' },
      count: { type: 'string' },
      viewers: { type: 'string' },
      steady: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const length = integer('count', values.count, [1, 1_000_000]) ?? 1;
  const viewers = integer('viewers', values.viewers, [20, 1_000]) ?? 1_000;
  const seeds = Array.from({ length }, (_, i) => first + i);
  if (values.help) console.log(USAGE);
  else if (!values.steady) runCrowds(seeds, viewers);
  else {
    for (const seed of seeds) {
      console.log(JSON.stringify({ seed, changes: runSteady(seed, viewers, STEADY_PERIODS_MS) }));
    }
  }
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
