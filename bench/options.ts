import { FINGER_CONFIG } from '../src/core/routing/finger-table.ts';
import { ARITY_MAX, ARITY_MIN } from '../src/core/routing/ideals.ts';
import { chosen, integer, integers, parseArguments } from '../scripts/arguments.ts';

/** Each has a folder whose `run.ts` exports `measure`. */
export const LAYERS = [
  'objects',
  'queues',
  'pipes',
  'streams',
  'files',
  'playback',
  'management',
  'offline',
  'store',
  'bulk',
  'nine-tabs',
] as const;

export const PARTS = [
  'tabs',
  'collections',
  ...LAYERS,
  'overlay',
  'claims',
  'balance',
  'moves',
  'commits',
] as const;

export type Part = (typeof PARTS)[number];

export type BenchOptions = {
  readonly parts: readonly Part[];
  /** Of the part `tabs`, only what is measured while nobody uses the ring. */
  readonly isRestOnly: boolean;
  readonly tabs: number;
  readonly samples: number;
  readonly rows: number;
  readonly nodes: readonly number[];
  readonly arity: number;
  readonly seed: number;
  readonly linearMax: number;
  readonly claimNodes: readonly number[];
  readonly claimSeeds: number;
  readonly balanceNodes: readonly number[];
  readonly balanceRuns: number;
  readonly moveNodes: readonly number[];
  readonly commitNodes: readonly number[];
  readonly isWritten: boolean;
  readonly isJson: boolean;
};

const SIZES = [16, 64, 256, 1_000, 4_000, 10_000];

const BALANCE_SIZES = [2, 3, 4, 5, 8, 16, 64, 256, 1_000];

const MOVE_SIZES = [4, 8, 16, 64];

const COMMIT_SIZES = [16];

export const USAGE = `npm run bench -- [options]

Measures tabring, and prints tables.
  --only LIST     some of these, with commas (default: all)
                  tabs     real tabs of one browser, next to what they stand on in the same run: a
                           bare data channel and a bare IndexedDB put (some minutes)
                  collections  a collection of rows in real tabs, next to put and get of the same run
                           (some minutes)
                  objects, queues, pipes, streams, files, playback, management, offline, store, bulk
                           each layer against its targets (some minutes each; pipes needs root)
                  nine-tabs  the demo's first page, opened in nine tabs at once over WebRTC (a minute)
                  overlay  simulated rings of growing size: hops, tables, messages, joins, churn,
                           broadcasts, crashes, merges (minutes: a ring of 10,000 takes most of them)
                  claims   instants with two claimants of an identifier, next to Chord on the same
                           schedule (some minutes)
                  balance  how evenly peers share the cells, however they came to their places
                           (some minutes)
                  moves    what joins, leaves and crashes cost the replicas, and what items take of
                           memory (some minutes)
                  commits  what transactions cost, next to two-phase commit: delays, messages,
                           processor time, conflicts, takeovers (some minutes)
  --write         put the tables where they belong, between their markers: into
                  BENCHMARKS.md (of simulated rings the rows of the sizes that were measured)
  --json          print one JSON object as the last line: overlay, claims, balance, moves,
                  commits
  --help          this text

tabs
  --tabs N        tabs of the ring, 4 to 16 (default 8)
  --rest          only what they cost at rest, and how long one more takes to join (two minutes)
  --samples N     operations measured of each kind, 10 to 10,000 (default 200)

collections
  --tabs N        as above
  --rows N        rows with two indexes, 2,000 to 100,000 (default 10,000)

overlay
  --nodes LIST    sizes, 8 to 20,000 each, with commas (default ${SIZES.join()})
  --arity K       of the fingers, ${ARITY_MIN} to ${ARITY_MAX} (default ${FINGER_CONFIG.arity})
  --seed N        0 to 4294967295 (default 1)
  --linear-max N  the linear merge is left out above this size, 0 to 20,000 (default 4,000): its time
                  grows with the size, and so does the work of every moment of it

claims
  --claim-nodes LIST  sizes, 8 to 1,000 each (default 64,256)
  --claim-seeds N     schedules of each kind, 1 to 100 (default 5)

balance
  --balance-nodes LIST  sizes, 2 to 2,000 each (default ${BALANCE_SIZES.join()})
  --balance-runs N      runs of each, of which the worst is told, 1 to 100 (default 5); one above
                        64 peers

moves
  --move-nodes LIST     sizes, 4 to 256 each (default ${MOVE_SIZES.join()})

commits
  --commit-nodes LIST   sizes, 8 to 64 each (default ${COMMIT_SIZES.join()})

The exit code is 2 when an option is wrong.`;

/** Null when help is asked for. Throws `UsageError`. */
export function readOptions(args: readonly string[]): BenchOptions | null {
  const values = parse(args);
  if (values.help) return null;
  return {
    parts: chosen(PARTS, values.only),
    isRestOnly: values.rest ?? false,
    tabs: integer('tabs', values.tabs, [4, 16]) ?? 8,
    samples: integer('samples', values.samples, [10, 10_000]) ?? 200,
    rows: integer('rows', values.rows, [2_000, 100_000]) ?? 10_000,
    nodes: integers('nodes', values.nodes, [8, 20_000]) ?? SIZES,
    arity: integer('arity', values.arity, [ARITY_MIN, ARITY_MAX]) ?? FINGER_CONFIG.arity,
    seed: integer('seed', values.seed, [0, 2 ** 32 - 1]) ?? 1,
    linearMax: integer('linear-max', values['linear-max'], [0, 20_000]) ?? 4_000,
    claimNodes: integers('claim-nodes', values['claim-nodes'], [8, 1_000]) ?? [64, 256],
    claimSeeds: integer('claim-seeds', values['claim-seeds'], [1, 100]) ?? 5,
    balanceNodes: integers('balance-nodes', values['balance-nodes'], [2, 2_000]) ?? BALANCE_SIZES,
    balanceRuns: integer('balance-runs', values['balance-runs'], [1, 100]) ?? 5,
    moveNodes: integers('move-nodes', values['move-nodes'], [4, 256]) ?? MOVE_SIZES,
    commitNodes: integers('commit-nodes', values['commit-nodes'], [8, 64]) ?? COMMIT_SIZES,
    isWritten: values.write ?? false,
    isJson: values.json ?? false,
  };
}

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  return parseArguments({
    args: [...args],
    options: {
      only: text,
      tabs: text,
      samples: text,
      rows: text,
      rest: flag,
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
      write: flag,
      json: flag,
      help: { type: 'boolean', short: 'h' },
    },
  }).values;
}
