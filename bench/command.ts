import { integer, named, runCommand } from '../scripts/arguments.ts';
import { readOptions, USAGE, type BenchOptions } from './options.ts';
import * as others from './others/options.ts';
import { pageOf, writeTable } from './results.ts';
import { SimulatedRings } from './simulated-rings.ts';

/** Resolves to the tables. */
type Benchmark = () => Promise<string | null> | string;

/** Benchmarks of real tabs bring the browser and the bundler with them, so each is imported on demand. */
function benchmarksOf(options: BenchOptions, rings: SimulatedRings): Record<string, Benchmark> {
  const { words, tabs, rows } = options;
  const parts = words.length > 0 ? words : undefined;
  const countOf = (name: string) => integer(name, words[0], [1, 10_000_000]);
  return {
    tabs: async () => (await import('./real-tabs.ts')).measureTabs(options, parts),
    browsers: async () => (await import('./browsers.ts')).measure(options.samples),
    growth: async () => (await import('./growth.ts')).measure(options.growthNodes),
    collections: async () => (await import('./collections.ts')).measureCollections(tabs, rows),
    objects: async () => (await import('./objects/measure.ts')).measure(),
    queues: async () => (await import('./queues/measure.ts')).measure(),
    pipes: async () => (await import('./pipes/measure.ts')).measure(),
    streams: async () => (await import('./streams/measure.ts')).measure(parts),
    files: async () => (await import('./files/measure.ts')).measure(),
    playback: async () => (await import('./playback/measure.ts')).measure(parts),
    management: async () => (await import('./management/measure.ts')).measure(parts),
    offline: async () => (await import('./offline/measure.ts')).measure(),
    store: async () => (await import('./store/measure.ts')).measure(),
    bulk: async () => (await import('./bulk/measure.ts')).measure(),
    'nine-tabs': async () => (await import('./nine-tabs/measure.ts')).measure(),
    'six-tabs': async () => (await import('./six-tabs/measure.ts')).measure(),
    overlay: () => rings.overlay(),
    claims: () => rings.claims(),
    balance: () => rings.balance(),
    moves: () => rings.moves(),
    turnover: async () => (await import('./turnover/measure.ts')).measure(options),
    orders: async () => (await import('./orders/measure.ts')).measure(countOf('SEEDS') ?? 3),
    commits: () => rings.commits(),
    priority: async () =>
      (await import('./imports.ts')).measurePriority(countOf('RECORDS') ?? 3_000),
    import: async () => (await import('./imports.ts')).measureBlocking(countOf('LINES') ?? 100_000),
    queries: async () => (await import('./queries.ts')).measure(words[0], options.count),
    turns: async () => (await import('./turns/measure.ts')).measure(words[0] ?? 'HEAD'),
    siblings: async () => (await import('./siblings.ts')).measure(),
    access: async () => (await import('./access.ts')).measure(),
    audience: async () =>
      (await import('./audience.ts')).measure({
        visitorCount: integer('VISITORS', words[0], [1, 1_500]) ?? 1_000,
        writerCount: integer('WRITERS', words[1], [1, 500]) ?? 50,
        seconds: integer('SECONDS', words[2], [2, 600]) ?? 30,
      }),
    async lecture() {
      const { CASES, measure } = await import('./lecture/measure.ts');
      const phoneCount = integer('PHONES', words[0], [2, 1_000]) ?? 300;
      const names = words.length > 1 ? words.slice(1) : ['plain', 'vault', 'runs'];
      const cases = names.map(word => named('CASE', CASES, word));
      return measure({ seed: options.seed, phoneCount }, cases);
    },
    snapshots: async () =>
      (await import('./snapshots/measure.ts')).measure(countOf('ROWS') ?? undefined),
    member: async () => (await import('./member/size.ts')).measure(countOf('KEYS') ?? undefined),
    damages: async () =>
      (await import('./member/damages.ts')).measure(options.seed, countOf('SEEDS') ?? 100),
    soak: async () => (await import('./member/soak.ts')).measure(countOf('MINUTES') ?? undefined),
    vault: async () => (await import('./vault.ts')).measure(),
    visits: async () =>
      (await import('./visits/measure.ts')).measure(integer('ROWS', words[0], [100, 100_000])),
    'tapped-link': async () => (await import('./tapped-link/measure.ts')).measure(),
    idle: async () =>
      (await import('./tapped-link/idle.ts')).measure(integer('MINUTES', words[0], [1, 60]) ?? 5),
    'read-links': async () => (await import('./read-links/measure.ts')).measure(words[0]),
    age: async () =>
      (await import('./age.ts')).measure(integer('VISITS', words[0], [100, 100_000]) ?? undefined),
    phones: async () => (await import('./phones.ts')).measure(),
    tunnels: async () => (await import('./tunnels.ts')).measure(),
    'vault-server': async () => (await import('./vault-server.ts')).measure(),
    'vault-storage': async () => (await import('./vault-server.ts')).measureStorages(),
    standby: async () => (await import('./standby.ts')).measure(),
    continuing: async () => (await import('./continuing.ts')).measure(),
    'next-day': async () =>
      (await import('./next-day/measure.ts')).measure(options.seed, countOf('SEEDS') ?? 1),
    'free-riders': async () => (await import('./files/crowd-table.ts')).measureFreeRiders(),
    'relay-tree': async () =>
      (await import('./streams/simulated/crowd-table.ts')).measureRelayTree(options),
  };
}

async function runOwn(args: readonly string[]): Promise<void> {
  const options = readOptions(args);
  if (!options) return console.log(USAGE);
  const rings = new SimulatedRings(options);
  for (const name of options.names) {
    const tables = await named('NAME', benchmarksOf(options, rings), name)();
    if (!tables) continue;
    console.log(tables);
    // Simulated rings write each row as soon as it is measured.
    if (!options.isWritten || name in rings.measured) continue;
    if (pageOf(name)) writeTable(name, tables);
    else console.error(`Not written: no page of results has <!-- ${name} -->.`);
  }
  if (options.isJson) console.log(JSON.stringify(rings.measured));
}

async function runOthers(args: readonly string[]): Promise<void> {
  const options = others.readOptions(args);
  if (!options) return console.log(others.USAGE);
  await import('../scripts/node-guard.ts'); // Ends the servers of the other libraries with this process.
  await (await import('./others/rounds.ts')).measureRounds(options);
}

/** `npm run bench`. The comparison with other libraries has options of its own. */
export function main(args: readonly string[]): Promise<void> {
  return args[0] === 'others'
    ? runCommand(others.USAGE, () => runOthers(args.slice(1)))
    : runCommand(USAGE, () => runOwn(args));
}
