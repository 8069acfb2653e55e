import { DEFAULT_DEGREE } from '../src/api/arguments.ts';
import { FINGER_CONFIG } from '../src/core/routing/finger-table.ts';
import { ARITY_MAX, ARITY_MIN } from '../src/core/routing/ideals.ts';
import { chosen, integer, integers, parseArguments, UsageError } from '../scripts/arguments.ts';

/** The benchmarks that run when none is named, and that `--only` chooses from. */
const STANDARD =
  `tabs collections objects queues pipes streams files playback management offline store bulk
  nine-tabs overlay claims balance moves commits`.split(/\s+/);

/** The benchmarks that take further words after their name. */
const WITH_WORDS = new Set([
  'tabs',
  'read-links',
  'idle',
  'turns',
  'streams',
  'playback',
  'management',
  'priority',
  'import',
  'queries',
  'access',
  'audience',
  'lecture',
  'snapshots',
  'next-day',
  'orders',
  'member',
  'soak',
  'damages',
  'visits',
  'age',
]);

const SIZES = [16, 64, 256, 1_000, 4_000, 10_000];

const BALANCE_SIZES = [2, 3, 4, 5, 8, 16, 64, 256, 1_000];

const GROWTH_SIZES = [16, 64, 256, 1_000];

const MOVE_SIZES = [4, 8, 16, 64];

const COMMIT_SIZES = [16];

const CROWD_SIZES = [10, 30, 200];

export const USAGE = `npm run bench -- [NAME] [options]

Measures tabring, and prints tables. Without a name, it runs all from tabs to commits. Most take minutes.

Real tabs
  tabs [PART …]       one browser, next to a bare data channel and a bare IndexedDB put;
                      the parts are rest, calls, writes, import and reload
    --tabs N            tabs of the ring, 4 to 16 (default 8)
    --samples N         operations of each kind, 10 to 10,000 (default 200)
  collections         a collection, next to put and get; also takes --tabs
    --rows N            rows with two indexes, 2,000 to 100,000 (default 10,000)
  objects, queues, pipes, files, offline, store, bulk
                      each layer against its targets; a part of pipes needs root
  streams [PART …], playback [PART …], management [PART …]
                      the same; an unknown PART lists the parts
  nine-tabs           the demo's first page, opened in nine tabs at once over WebRTC
  six-tabs            writes on that page while tabs open and close, beside one busy process

Simulated rings
  overlay             hops, tables, messages, joins, churn, broadcasts, crashes and merges
    --nodes LIST        sizes, 8 to 20,000 each, with commas (default ${SIZES.join()})
    --arity K           of the fingers, ${ARITY_MIN} to ${ARITY_MAX} (default ${FINGER_CONFIG.arity})
    --seed N            0 to 4294967295 (default 1)
    --linear-max N      leave out the slow linear merge above this size, 0 to 20,000 (default 4,000)
  claims              instants with two claimants of an identifier, next to Chord
    --claim-nodes LIST  sizes, 8 to 1,000 each (default 64,256)
    --claim-seeds N     schedules of each kind, 1 to 100 (default 5)
  balance             how evenly peers share the cells
    --balance-nodes LIST  sizes, 2 to 2,000 each (default ${BALANCE_SIZES.join()})
    --balance-runs N    runs of each, of which the worst counts, 1 to 100 (default 5); one above 64 peers
  moves               what joins, leaves and crashes cost the replicas, and the memory of items
    --move-nodes LIST   sizes, 4 to 256 each (default ${MOVE_SIZES.join()})
  commits             what transactions cost, next to two-phase commit; also takes --seed
    --commit-nodes LIST sizes, 8 to 64 each (default ${COMMIT_SIZES.join()})

Only by name
  browsers            four browsers over WebRTC, with default options; also takes --samples
  growth              reads and transactions on large simulated rings; also takes --nodes (default ${GROWTH_SIZES.join()})
  others              next to other libraries; \`others --help\` lists its options
  turns [COMMIT]      single calls in real tabs, by turns with the code of that commit (default HEAD)
  turnover            the time of repairs, and blocks for good, in simulated crowds; also takes --seed
    --browsers LIST     mean sizes, 6 to 1,000 each (default ${CROWD_SIZES.join()})
    --degrees LIST      replicas, 1 to 8 each (default ${DEFAULT_DEGREE})
    --minutes N         simulated time of each size, 0 to 100,000 (default 1,200 up to 10 browsers, 120 up to 100, else 30)
    --starts N          further crowds of up to 10 browsers that run for five minutes, 0 to 10,000 (default 100)
    --slots N           1, 2, 4 and so on up to 1,024 (default 1 up to 256 browsers, else 16)
  siblings            processor time of calls with one, three and eight tabs of one browser
  priority [RECORDS]  a put during an import of the same tab (default 3,000 records)
  import [LINES]      how long the import of a file blocks the page (default 100,000 lines)
  queries             a query in a transaction under writes into its range; --count is the number of seeds
  access              a client's write against a peer's, a removal under load, and one change for many clients
  audience [VISITORS [WRITERS [SECONDS]]]
                      visitors of tabring-member watch two lists while people write (default 1,000, 50 and 30)
  lecture [PHONES [CASE…]]
                      simulated phones watch a poll and vote (default 300); the cases are plain, vault and
                      runs, and on request offline and control
  queries COMMIT      an insert without constraints, with the code of that commit and of this checkout
  snapshots [ROWS]    backup and restore of a tenth of the rows, and of all (default 100,000)
  orders [SEEDS]      eight simulated clerks in an order system after TPC-C (default 3 seeds)
  member [KEYS]       memory of the built tabring-member: empty, filled, and during a backup (default 100,000)
  soak [MINUTES]      its memory under light use, with a sample each minute (default 120)
  damages [SEEDS]     starts it after seeded damages of its folder; also takes --seed (default 100 seeds)
  vault               a change of a vault's runner, and a lone person's put
  visits [ROWS]       short visits of phones to a vault, next to Yjs (default 2,000, 20,000 and 100,000 rows)
  tapped-link         the tutorial's list on mobile lines, next to Yjs; needs a build and openssl
  idle [MINUTES]      that list at rest: alone, through the server and over WebRTC; needs the same (default 5)
  read-links [PART]   a reader on a mobile line next to Yjs, 1,000 readers, and a publisher's time; needs a build and openssl
  age [VISITS]        a simulated vault after 100 and after more short visits by five devices (default 1,000)
  phones              moves of a simulated game among phones that lock, with and without a vault
  tunnels             a join, a put beside an upload, and the server's load for a class without direct links
  vault-server        memory of the built signaling server with 1,000 vaults, under use and under refused traffic
  vault-storage       appends a second and memory with 1,000 and 10,000 vaults, in a folder and in PostgreSQL
  standby             what standby copies add to a put among twelve simulated browsers
  continuing          what a group stores after a simulated year of continuing, and what a reunion sends
  next-day [SEEDS]    the share of visits that can write on later days, with each choice; also takes --seed
                      (default 1 seed; waiting runs four times as many)
  free-riders         a swarm of 200 simulated readers, a quarter of which never upload
  relay-tree          a stream's simulated viewers join, come and go, and half leave; also takes --seed
    --count N           how many seeds (default 1); the exit code is 1 when one misses a target
    --viewers N         20 to 1,000 (default 1,000)
    --steady            no viewer leaves; prints the moves and changes of level in each 30 s

Options
  --only LIST         several names, with commas
  --write             put the tables into their page of results, without their targets
  --json              print the figures of simulated rings as the last line
  --help              this text

The exit code is 2 when an option is wrong.`;

export type BenchOptions = NonNullable<ReturnType<typeof readOptions>>;

/** Null when help is asked for. Throws `UsageError`. */
export function readOptions(args: readonly string[]) {
  const { values, positionals } = parse(args);
  if (values.help) return null;
  const [name, ...words] = positionals;
  if (name !== undefined && values.only !== undefined) {
    throw new UsageError(`give either a name or --only, got '${name}' and --only`);
  }
  if (words.length > 0 && !WITH_WORDS.has(name ?? '')) {
    throw new UsageError(`only options may follow ${name}, got '${words[0]}'`);
  }
  return {
    names: name === undefined ? chosen(STANDARD, values.only) : [name],
    words,
    tabs: integer('tabs', values.tabs, [4, 16]) ?? 8,
    samples: integer('samples', values.samples, [10, 10_000]) ?? 200,
    rows: integer('rows', values.rows, [2_000, 100_000]) ?? 10_000,
    nodes: integers('nodes', values.nodes, [8, 20_000]) ?? SIZES,
    growthNodes: integers('nodes', values.nodes, [8, 20_000]) ?? GROWTH_SIZES,
    arity: integer('arity', values.arity, [ARITY_MIN, ARITY_MAX]) ?? FINGER_CONFIG.arity,
    seed: integer('seed', values.seed, [0, 2 ** 32 - 1]) ?? 1,
    linearMax: integer('linear-max', values['linear-max'], [0, 20_000]) ?? 4_000,
    claimNodes: integers('claim-nodes', values['claim-nodes'], [8, 1_000]) ?? [64, 256],
    claimSeeds: integer('claim-seeds', values['claim-seeds'], [1, 100]) ?? 5,
    balanceNodes: integers('balance-nodes', values['balance-nodes'], [2, 2_000]) ?? BALANCE_SIZES,
    balanceRuns: integer('balance-runs', values['balance-runs'], [1, 100]) ?? 5,
    moveNodes: integers('move-nodes', values['move-nodes'], [4, 256]) ?? MOVE_SIZES,
    commitNodes: integers('commit-nodes', values['commit-nodes'], [8, 64]) ?? COMMIT_SIZES,
    count: integer('count', values.count, [1, 1_000_000]) ?? 1,
    viewers: integer('viewers', values.viewers, [20, 1_000]) ?? 1_000,
    turnover: {
      sizes: integers('browsers', values.browsers, [6, 1_000]) ?? CROWD_SIZES,
      degrees: integers('degrees', values.degrees, [1, 8]) ?? [DEFAULT_DEGREE],
      minutes: integer('minutes', values.minutes, [0, 100_000]),
      startCount: integer('starts', values.starts, [0, 10_000]) ?? 100,
      slotCount: slotCountOf(values.slots),
    },
    isSteady: values.steady ?? false,
    isWritten: values.write ?? false,
    isJson: values.json ?? false,
  };
}

function slotCountOf(text: string | undefined): number | null {
  const count = integer('slots', text, [1, 1_024]);
  if (count !== null && !Number.isInteger(Math.log2(count))) {
    throw new UsageError(`--slots must be a power of two, got '${text}'`);
  }
  return count;
}

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  return parseArguments({
    args: [...args],
    allowPositionals: true,
    options: {
      only: text,
      tabs: text,
      samples: text,
      rows: text,
      nodes: text,
      arity: text,
      seed: text,
      'linear-max': text,
      'claim-nodes': text,
      'claim-seeds': text,
      'balance-nodes': text,
      'balance-runs': text,
      'move-nodes': text,
      'commit-nodes': text,
      count: text,
      viewers: text,
      browsers: text,
      degrees: text,
      minutes: text,
      starts: text,
      slots: text,
      steady: flag,
      write: flag,
      json: flag,
      help: { type: 'boolean', short: 'h' },
    },
  });
}
