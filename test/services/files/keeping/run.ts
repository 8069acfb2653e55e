import { integer, parseArguments, UsageError } from '../../../../scripts/arguments.ts';
import { runMonth } from './month.ts';
import { runOnRing } from './on-ring.ts';

const USAGE = `npm run sim:keeping -- [--seed N] [--count N] [--ring]

The keepers of files during a month of absences, wiped disks and merges, on a model of the ring.
  --seed N    the first seed (1)
  --count N   how many seeds (1)
  --ring      a few minutes with short periods instead, on the simulated ring with the real swarm
  --help      this text
Each line is JSON. The exit code is 1 if anything was violated.`;

try {
  const text = { type: 'string' } as const;
  const { values } = parseArguments({
    options: { seed: text, count: text, ring: { type: 'boolean' }, help: { type: 'boolean' } },
  });
  if (values.help) console.log(USAGE);
  else {
    const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
    const count = integer('count', values.count, [1, 1_000_000]) ?? 1;
    const failedSeeds: number[] = [];
    const sums: Record<string, number> = {};
    for (let seed = first; seed < first + count; seed++) {
      const { violations, counts } = await (values.ring ? runOnRing : runMonth)(seed);
      for (const [name, n] of Object.entries(counts)) sums[name] = n + (sums[name] ?? 0);
      if (violations.length === 0) continue;
      failedSeeds.push(seed);
      process.exitCode = 1;
      console.log(JSON.stringify({ seed, violations: violations.slice(0, 2) }));
    }
    console.log(JSON.stringify({ runs: count, ...sums, failedSeeds }));
  }
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
