// `npm run sim`: runs the storm of a layer, or passes its arguments to the simulator's own command.
import { integer, named, parseArguments, runCommand, UsageError } from '../scripts/arguments.ts';
import type { SimulationOptions } from '../src/simulation/index.ts';
import type { Ingredient } from './runtime/vault/group-life/life.ts';
import type { Program } from './services/collections/model/program.ts';
import type { Placed } from './support/placement.ts';
import type { StormReport } from './support/storm.ts';

const USAGE = `npm run sim -- LAYER [--seed N] [--count N] [options]

Runs a layer on simulated tabs under faults, and checks the outcome. --seed is the first seed (1),
and --count the number of seeds (1). Seeds 101 to 125, 201 to 225 and so on have six replicas, except in
checks, model, turnover and watchers. The layers and their options:

  transactions      the workloads append, bank, set and range in turn, on 5 to 7 peers
    --older         every second peer runs the core of the previous release
    --placement P   auto or spread; some seeds then have peers of the previous release, or change the placement
  turnover          transactions in a crowd: a third of the visits end in a crash, and nobody returns;
                    every fourth seed has four replicas
    --older         every second browser runs the core of the previous release
  collections       rows, splits and a new index
    --older         every second tab runs the core of the previous release
    --rows N        no faults, but 1,000 to 1,000,000 rows, and what calls cost among them
  queries           queries in transactions against a model, and constraints
    --control NAME  validate too little, so that seeds fail: outside, returned-rows or no-bounds
    --placement P   auto or spread; every second seed then has a tab of the previous release
  checks            six people edit a rota, partly offline or with an old page; no state may overfill a shift
  watchers          a crowd observes two runs and a join beside constant writers, while phones crash or lock
    --older         every second tab runs the core of the previous release
  model             generated programs on collections in all modes, against a reference model
    --program JSON  run this program instead, as printed after a difference
    --no-shrink     report a difference without looking for a smaller program
  offline           people edit offline collections, crash, and return in any order
  access            clients write and read, and are removed, while gateways crash and are cut off
    --control NAME  trust an outdated permission for writes, reads or groups, so that seeds fail
  keeping           a month of absences, wiped disks and merges, on a model of the ring
    --ring          a few minutes with short periods instead, on the simulated ring
  objects           calls, posts, alarms and transactions, with wrong clocks and departures
  queues            two queues in a row and a topic
    --thousands N   no faults, but 10 to 5,000 thousand messages through one lane; prints the memory
  snapshots         backups of a bank, with none, one or three always-on peers
    --without STEP  the controls: leave out fence, drain or former-items, so that seeds fail
    --explore       seeds 1 to 720 are the cases of one goodbye, view change, crash or pause at each message
  month             a team's month, in which the always-on peer and the signaling server restart
    --placement P   auto (default) or spread; some seeds have tabs of the previous release, or change the placement
    --no-peer       there is no always-on peer, and each day is a meeting that ends together
    --log           print each arrival, departure, restart and failed call
  merges            people work on different days and continue; no confirmed change may vanish
    --restores      backups replace the network on some days, and browsers of all earlier lineages return
    --log           print each arrival, departure, write and change of lineage
  vault             transactions while the runner of a vault is cut off or crashes, and the server restarts
  newcomers         the faults of vault, with offline rows, and new devices that write at once
  votes             those of newcomers, with lost votes, and edits that must commit once and in order
  rest              the same, with a quiet spell before each fault, so that it finds the tabs at rest
  founding          devices with default options come, go and lose their storage; no second network may confirm a write
  outage            browsers without a vault reload while the signaling server is down
  mishaps           the folder of a vault is lost or put back, snapshots are restored, and tabs close during repairs
    --log           print each arrival, mishap and write
  life              months of short visits to a group's page, among all features of a page with a vault
    --old-folder    the operator also puts an old folder back
    --without NAMES leave these ingredients out, such as photos,slow
    --log           print each visit, edit and rejection
  management        a shop with all built-in loops on
    --placement P   auto (default) or spread
    --short         end 25 s after the last fault, without the check that the loops come to rest
    --verbose       print every decision

Prints a line for each seed, and for a failure the command that repeats it. The last line is JSON.
The exit code is 1 after a violation, and 2 for a wrong option.`;

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
const COMMON = { seed: text, count: text, help: flag };
const FLAGS = {
  ring: flag,
  'no-peer': flag,
  log: flag,
  short: flag,
  verbose: flag,
  explore: flag,
  older: flag,
  restores: flag,
  'no-shrink': flag,
  'old-folder': flag,
};
const OPTIONS = {
  ...COMMON,
  ...FLAGS,
  control: text,
  placement: text,
  program: text,
  rows: text,
  thousands: text,
  without: text,
};

type Values = ReturnType<typeof parseArguments<{ options: typeof OPTIONS }>>['values'];

type Layer = {
  readonly options?: readonly (keyof Values)[];
  run(seed: number, values: Values): Promise<Omit<StormReport, 'traceHash'> & Partial<StormReport>>;
};

async function coresOf({ older }: Values): Promise<Pick<SimulationOptions, 'coreOf'>> {
  if (!older) return {};
  const { olderCores } = await import('./support/older-core.ts');
  return { coreOf: olderCores('20463286') };
}

function placementOf({ placement }: Values): Placed {
  const known = { auto: 'auto', spread: 'spread' } as const;
  return placement === undefined ? {} : { placement: named('--placement', known, placement) };
}

const LAYERS: Readonly<Record<string, Layer>> = {
  transactions: {
    options: ['older', 'placement'],
    run: async (seed, values) =>
      (await import('./core/transaction/storm.ts')).runStorm(seed, {
        ...placementOf(values),
        ...(await coresOf(values)),
      }),
  },
  turnover: {
    options: ['older'],
    run: async (seed, { older = false }) =>
      (await import('./system/turnover/storm.ts')).runStorm(seed, { hasOlder: older }),
  },
  collections: {
    options: ['rows', 'older'],
    run: async (seed, values) =>
      (await import('./services/collections/simulated/storm.ts')).runStorm(
        seed,
        await coresOf(values),
      ),
  },
  queries: {
    options: ['control', 'placement'],
    async run(seed, values) {
      const { control } = values;
      const { CONTROLS } = await import('./services/collections/rules/bookings.ts');
      const { runStorm } = await import('./services/collections/rules/storm/storm.ts');
      const controls = Object.fromEntries(CONTROLS.map(name => [name, name]));
      return runStorm(
        seed,
        control === undefined ? control : named('--control', controls, control),
        placementOf(values),
      );
    },
  },
  checks: {
    run: async seed => (await import('./services/collections/rules/rota-storm.ts')).runStorm(seed),
  },
  watchers: {
    options: ['older'],
    async run(seed, values) {
      const { runStorm } = await import('./services/collections/watchers/storm.ts');
      return runStorm(seed, await coresOf(values));
    },
  },
  model: {
    options: ['program', 'no-shrink'],
    async run(seed, { program, 'no-shrink': isKept }) {
      const { runModel } = await import('./services/collections/model/run.ts');
      const given = program === undefined ? seed : (JSON.parse(program) as Program);
      return runModel(given, { shrinks: !isKept && program === undefined });
    },
  },
  offline: {
    run: async seed =>
      (await import('./services/collections/offline/storm/storm.ts')).runStorm(seed),
  },
  access: {
    options: ['control'],
    async run(seed, { control }) {
      const { CONTROLS } = await import('./services/access/storm/controls.ts');
      const { runStorm } = await import('./services/access/storm/storm.ts');
      return runStorm(
        seed,
        control === undefined ? control : named('--control', CONTROLS, control),
      );
    },
  },
  keeping: {
    options: ['ring'],
    run: async (seed, { ring }) =>
      ring
        ? (await import('./services/files/keeping/on-ring.ts')).runOnRing(seed)
        : (await import('./services/files/keeping/month.ts')).runMonth(seed),
  },
  objects: {
    run: async seed => (await import('./services/objects/storm/storm.ts')).runStorm(seed),
  },
  queues: {
    options: ['thousands'],
    run: async seed => (await import('./services/queues/simulated/storm.ts')).runStorm(seed),
  },
  snapshots: {
    options: ['without', 'explore'],
    async run(seed, values) {
      const { CONTROLS, without } = await import('./snapshots/controls.ts');
      const run = values.explore
        ? (await import('./snapshots/explorer.ts')).explore
        : (await import('./snapshots/storm.ts')).runStorm;
      if (values.without === undefined) return run(seed);
      return without(named('--without', CONTROLS, values.without), () => run(seed));
    },
  },
  month: {
    options: ['no-peer', 'placement', 'log'],
    async run(seed, values) {
      const { 'no-peer': hasNoPeer, log } = values;
      const options = { ...placementOf(values), ...(log && { log: console.log }) };
      if (hasNoPeer) return (await import('./system/month/meetings.ts')).runMeetings(seed, options);
      const { runMonth } = await import('./system/month/storm.ts');
      return runMonth(seed, options);
    },
  },
  merges: {
    options: ['log', 'restores'],
    async run(seed, { log, restores = false }) {
      return (await import('./system/merges/storm.ts')).runStorm(seed, {
        hasRestores: restores,
        ...(log && { log: console.log }),
      });
    },
  },
  vault: {
    run: async seed => (await import('./runtime/vault/storm.ts')).runStorm(seed),
  },
  newcomers: {
    run: async seed => (await import('./runtime/vault/storm.ts')).runWithNewcomers(seed),
  },
  votes: {
    run: async seed => (await import('./runtime/vault/storm.ts')).runWithEdits(seed),
  },
  rest: {
    run: async seed => (await import('./runtime/vault/storm.ts')).runWithQuietSpells(seed),
  },
  founding: {
    run: async seed => (await import('./system/founding/storm.ts')).runStorm(seed),
  },
  outage: {
    run: async seed => (await import('./runtime/outage/storm.ts')).runStorm(seed),
  },
  mishaps: {
    options: ['log'],
    run: async (seed, { log = false }) =>
      (await import('./runtime/vault/mishaps.ts')).runMishaps(seed, { isVerbose: log }),
  },
  life: {
    options: ['log', 'without', 'old-folder'],
    async run(seed, { log = false, without, 'old-folder': hasOldFolder = false }) {
      const { INGREDIENTS, runLife } = await import('./runtime/vault/group-life/life.ts');
      const names = without?.split(',') ?? [];
      for (const name of names) named('--without', INGREDIENTS, name);
      return runLife(seed, { isVerbose: log, hasOldFolder, without: names as Ingredient[] });
    },
  },
  management: {
    options: ['short', 'verbose', 'placement'],
    async run(seed, values) {
      const { short = false, verbose } = values;
      const { runStorm } = await import('./services/management/built-in/storm.ts');
      return runStorm(seed, {
        isShort: short,
        ...placementOf(values),
        ...(verbose && { log: console.log }),
      });
    },
  },
};

async function runSeeds(name: string, layer: Layer, values: Values): Promise<void> {
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const runs = integer('count', values.count, [1, 1_000_000]) ?? 1;
  const flags = Object.keys(FLAGS).flatMap(option => (option in values ? `--${option}` : []));
  if (values.without !== undefined) flags.push('--without', values.without);
  if (values.control !== undefined) flags.push('--control', values.control);
  if (values.placement !== undefined) flags.push('--placement', values.placement);
  const failedSeeds: number[] = [];
  const sums: Record<string, number> = {};
  for (let seed = first; seed < first + runs; seed++) {
    const { violations, counts, traceHash } = await layer.run(seed, values);
    for (const [what, count] of Object.entries(counts)) sums[what] = (sums[what] ?? 0) + count;
    const outcome = violations.slice(0, 3).join('; ') || 'no violation';
    console.log(`seed ${seed}: ${outcome}${traceHash ? ` (trace ${traceHash})` : ''}`);
    if (violations.length === 0) continue;
    if (values.program === undefined) {
      console.log(['again: npm run sim --', name, '--seed', seed, ...flags].join(' '));
    }
    failedSeeds.push(seed);
    process.exitCode = 1;
  }
  console.log(JSON.stringify({ runs, ...sums, failedSeeds }));
}

async function runRows(rows: number): Promise<void> {
  const { runManyRows } = await import('./services/collections/simulated/many-rows.ts');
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

async function runMessages(count: number): Promise<void> {
  const { runManyMessages } = await import('./services/queues/simulated/many-messages.ts');
  const { heapBytes } = await import('../bench/heap.ts');
  await runManyMessages(count, sample => {
    const megabytes = Math.round((heapBytes() + process.memoryUsage().arrayBuffers) / 1e6);
    console.log(JSON.stringify({ ...sample, megabytes }));
  });
}

async function runLayer(name: string, args: string[]): Promise<void> {
  const layer = named('LAYER', LAYERS, name);
  const { values } = parseArguments({ args, options: OPTIONS });
  const known = new Set([...Object.keys(COMMON), ...(layer.options ?? [])]);
  const foreign = Object.keys(values).find(option => !known.has(option));
  if (foreign) throw new UsageError(`${name} has no option --${foreign}`);
  const rows = integer('rows', values.rows, [1_000, 1_000_000]);
  const thousands = integer('thousands', values.thousands, [10, 5_000]);
  if (values.help) console.log(USAGE);
  else if (rows !== null) await runRows(rows);
  else if (thousands !== null) await runMessages(1_000 * thousands);
  else await runSeeds(name, layer, values);
}

const [head = '-', ...others] = process.argv.slice(2);
if (head.startsWith('-')) {
  await import('./simulation/command/run.ts');
  if ([head, ...others].some(word => /^(--help|-h)$/.test(word))) console.log(`\n${USAGE}`);
} else await runCommand(USAGE, () => runLayer(head, others));
