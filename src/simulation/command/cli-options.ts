import { parseArgs } from 'node:util';
import {
  FAULT_KINDS,
  parsePlan,
  STORE_FAULT_KINDS,
  type FaultKind,
  type FaultPlan,
  type Sessions,
} from '../faults/fault-plan.ts';
import { FINGER_CONFIG } from '../../routing/finger-table.ts';
import { parseLatency } from '../world/latency.ts';
import type { SimulatedNetwork } from '../world/network.ts';
import {
  FINGER_MS_MAX,
  HEAL_MS_MAX,
  DATA_WORKLOADS,
  WORKLOADS,
  type WorkloadName,
} from '../workloads/overlay-run.ts';

export const USAGE = `npm run sim -- [options]

Runs whole peers in virtual time. The same options give the same run, event for event.

What is run
  --workload none|lookup|broadcast
                    a ring grows, faults go over it while its peers do this, all faults end, and the
                    ring must become perfect again
  --workload register
                    the same with data: readers and writers of a few keys, at many peers at once;
                    each key must behave as one register, and no acknowledged write may be lost
  --workload append|bank|set|range
                    the same with transactions, and peers that crash at every step of a commit: lists
                    that are read and appended to must stay strictly serializable; the total of
                    accounts must never change; sets must show what was added, and not what was
                    removed; ranges of partitions must have all of their rows and no phantoms; nothing
                    stays locked
  --workload store  a ring grows, stores keys, loses peers one at a time with time to repair
                    between, and reads everything back
                    (default: store; none as soon as one of --duration, --faults, --plan, --seeds and
                    --sessions is given)
  --load            tabs with processors get more work than they can carry: every call must succeed,
                    nobody may be taken for gone, and five seconds later all must be as fast as before;
                    with --seeds one such run for each
  --people          two to six people with a browser each, who come, work, close the tab, load it
                    anew, crash and return, most of the time few of them; with --seeds one such run
                    for each, and another one in which closing tabs have no last words. Tells the
                    share of the time in which somebody could not write, and why. For --duration
                    seconds (default 180); with --always-on beside an always-on peer
  --availability S  people who leave and never return; the peers that stay must go on. S is
                    visitors (short visits to one or two members), always-on (no key is blocked
                    for more than ten seconds) or closing (all but one close, ten seconds apart)
  --explore         tries orders of messages and timers among a few peers, instead of one run
  --explore-views SCENARIO
                    goes through all states of changes of one slot's view among a few peers
  --explore-commit  one transaction of two items, again and again: each time another peer crashes
                    behind another step, whoever's that was
  --explore-commit-orders SCENARIO
                    tries orders in which the messages of one commit may arrive
  --nodes N         peers to grow the ring to, 1 to 10,000 (default 32; to explore 2 to 5, default 3);
                    with --seeds also a range, 16..256: each seed has its number
  --seed N          seed of all that is random, 0 to 4294967295 (default 1)
  --seeds A..B      one run for each of these seeds
  --plain           hand messages over without encoding them: faster (default above 256 peers, but
                    not for store; --no-plain encodes)

Faults, for all workloads but store
  --duration S      virtual seconds in which faults begin, 0 to 86,400 (default 30)
  --faults LIST     none, all, or some of these, with commas (default none):
                    crash      tabs die unnoticed; most come back, some without their store
                    partition  the network falls apart in two, for 2 to 40 s
                    suspect    neighbours are suspected that are there
                    pause      tabs freeze for up to 40 s and wake with their old state
                    churn      sessions end (leave, goodbye or crash) and others begin
                    link       links are lost, one-way blocks, groups that cannot hear each other
                    drift      clocks run at 0.8 to 1.25 of their rate
                    flash      many join at once
                    latency    every message takes 5 to 60 times as long
                    and where there is data also these, which all includes then:
                    loss       a peer is gone for good, with its store: as soon as a majority of
                               each of its slots' groups can do without it
                    disk       stores run full, lose or tear what was being written, or have
                               records that cannot be read any more
                    No other fault loses more than that then: peers come back with
                    their stores when the data could not do without them.
  --sessions DIST   of churn, in seconds: exponential:MEAN (arrivals and departures are Poisson) or
                    pareto:LEAST,SHAPE (heavy-tailed) (default: one of both by the seed, a mean of
                    four times the duration)
  --plan JSON|FILE  faults as data, instead of --faults: what a failing run prints

Network
  --latency DIST    one way, in milliseconds: 1..20 (even, the default), exponential:MEAN,LEAST,
                    lognormal:MEDIAN,SIGMA or pareto:LEAST,SHAPE,MOST
  --per-pair        each pair of peers draws a latency once, and its messages stay near it
  --regions N,MS    so many regions, and so much more between two of them
  --unlinkable P    this share of pairs, 0 to 0.5, can never have a link (then branches may stay:
                    claims and lookups are checked, not the perfect ring)
  --link-failure S  a link over which nothing gets through fails after so long (default 15)
  --one-browser     all are tabs of one browser, whose locks tell when one of them is gone
  --processors N    each N peers share a machine of two cores and one disk, and what they do takes time
  --mixed           every second peer speaks like a later release, which has more to say
  (none of these with store)

Protocol
  --degree N        replicas of each key, 1 to 8 (default 4); register and store have keys
  --slots N         slots of the key space, a power of two up to 65,536 (default: store 1,024,
                    else 64)
  --arity N         arity of the search, 2 to 16 (default ${FINGER_CONFIG.arity})

Store and register
  --keys N          keys, up to 100,000 (default: store 64, register 16, two of them hot)
  --crashes N       store: peers to crash, at most N - 4 (default: a quarter of the peers)

Explore
  --schedules N     orders to try at most, 1 to 10,000,000 (default 2,000)
  --depth N         steps of one order at most (default 400)
  --scenario NAME   join (all at one acceptor; the default), crash, leave or drop (a link)
  --schedule LIST   the choices of one order, with commas: what a violation prints

Explore commit
  --degree N        replicas of each item, 1 to 8 (default 3); one more peer than that is there

Explore commit orders
  SCENARIO          one (a write), groups (two keys in two groups), rivals (two transactions write the
                    same), change (somebody else becomes an owner meanwhile), rivals-change (both)
  --degree N        replicas, each another peer's: 2 to 5 (default 3)
  --late N          ends of a manager's patience, 0 to 3 (default 0)
  --leads N         owners that end the transaction in its manager's place, 0 to 3 (default 1)
  --crashes N       crashes, with a restart from what was durable, 0 to 3 (default 0)
  --lost N          messages that get lost, 0 to 3 (default 0)
  --schedules N     orders to try at most, 1 to 10,000,000 (default 2,000)
  --schedule LIST   the choices of one order, with commas: what a violation prints

Explore views
  SCENARIO          same (two candidates want the same cell), different (two cells), newcomer (two
                    cells, while the owner of a change before is still learning), owner (a candidate
                    and another owner want the same), one (a single candidate), pair (two own half
                    of the cells each, and want one of each other), guest (and a newcomer wants one),
                    trio (one owns half of the cells, two others the rest)
  --degree N        replicas, each another peer's at first: 2 to 5 (default 3)
  --crashes N       crashes of owners, all together, 0 to 15 (default: 0 with these, else 1)
  --goodbyes N      ends of owners on purpose, with last words, all together, 0 to 15 (default: 2
                    with pair, guest and trio, else 0)
  --suspicions N    times that an owner takes half of the cells for vanished, 0 to 2 (default 0);
                    with --degree 4 and the scenarios junior or juniors
  --claims N        attempts of each candidate on its own, 1 or 2 (default 1)
  --late N          ends of a peer's patience, which finishes what others began: 0 to 2 (default 0)
  --timeouts N      questions of new owners that are given up (default 0)
  --duplicates N    messages that come twice (default 0)
  --writer          an item is written meanwhile, and must not be missed
  --learners        new owners ask for their data (default: with a writer)
  --release         former owners ask whether they may forget theirs
  --states N        states after which to stop, exhaustive or not (default 20,000,000)

Checks
  Safety, after every step: while peers only join, no two claim the same identifier (at every change
  of a ring state, exactly, at any size), following successors leads from everybody into one cycle
  that winds around the circle once (at every change up to 128 peers, above that at the share of
  them that the output states as cycleSample); whom a peer follows has a place on the same ring;
  whoever answers a lookup claimed its key. After the first suspicion, departure or failed link, of
  which onlyJoinsMs tells when it was, both are counted while the network is not split: changes
  after which two claimed the same (overlaps), and those, of cycleLooks looked at, after which there
  was not one cycle of those who are there (cycleGaps).
  Liveness: within --bound seconds after the last fault one perfect ring (default ${HEAL_MS_MAX / 1_000}): successors and
  predecessors in order, right successor lists, no branch, nobody suspected; ${FINGER_MS_MAX / 1_000} s later every
  finger is there, and right; then every lookup is answered, rightly.
  Data, after every step that changes some: one view for each lineage, slot and epoch; cells only
  where their view has them; no promise taken back, in restarts neither; an acknowledged write on the
  disks of a majority. At the end: every key's history is linearizable, and within --bound seconds of
  the perfect ring every cell is active where the ring has it, and all replicas of a key are equal.

  --bound S         that bound, 1 to 3,600

Output
  --json            print one JSON object as the last line
  --no-shrink       do not look for a smaller run that fails in the same way (takes up to a minute;
                    batches do not)
  --help            this text

The exit code is 1 when anything was violated, and then the command that repeats it is printed; 2
when an option is wrong.`;

export class UsageError extends Error {}

export type Values = ReturnType<typeof parse>;

export function parse(args: readonly string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  try {
    return parseArgs({
      args: [...args],
      allowNegative: true,
      options: {
        workload: text,
        nodes: text,
        seed: text,
        seeds: text,
        duration: text,
        faults: text,
        sessions: text,
        plan: text,
        latency: text,
        'per-pair': flag,
        regions: text,
        unlinkable: text,
        'link-failure': text,
        'one-browser': flag,
        processors: text,
        mixed: flag,
        degree: text,
        slots: text,
        arity: text,
        keys: text,
        crashes: text,
        load: flag,
        people: flag,
        'always-on': flag,
        availability: text,
        explore: flag,
        'explore-views': text,
        'explore-commit': flag,
        'explore-commit-orders': text,
        leads: text,
        lost: text,
        claims: text,
        goodbyes: text,
        suspicions: text,
        late: text,
        timeouts: text,
        duplicates: text,
        writer: flag,
        learners: flag,
        release: flag,
        states: text,
        schedules: text,
        depth: text,
        scenario: text,
        schedule: text,
        bound: text,
        plain: flag,
        json: flag,
        shrink: flag,
        help: { type: 'boolean', short: 'h' },
      },
    }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** Parses an integer; null when the option is missing. Throws `UsageError` unless it is an integer in the range. */
export function integer(
  name: string,
  text: string | undefined,
  range: readonly [number, number],
): number | null {
  const value = number(name, text, range, 'an integer');
  if (value !== null && !Number.isInteger(value)) throw outOfRange(name, text, range, 'an integer');
  return value;
}

export function number(
  name: string,
  text: string | undefined,
  range: readonly [number, number],
  kind = 'a number',
): number | null {
  if (text === undefined) return null;
  const value = Number(text);
  const [least, most] = range;
  if (text.trim() === '' || !Number.isFinite(value) || value < least || value > most) {
    throw outOfRange(name, text, range, kind);
  }
  return value;
}

function outOfRange(
  name: string,
  text: string | undefined,
  [least, most]: readonly [number, number],
  kind: string,
): UsageError {
  return new UsageError(`--${name} must be ${kind} from ${least} to ${most}, got "${text}"`);
}

/** Parses `A..B`; null for any other form. */
export function range(
  name: string,
  text: string | undefined,
  bounds: readonly [number, number],
): readonly [number, number] | null {
  const match = /^(\d+)\.\.(\d+)$/.exec(text ?? '');
  if (!match) return null;
  const from = integer(name, match[1], bounds) ?? 0;
  const to = integer(name, match[2], bounds) ?? 0;
  if (from > to)
    throw new UsageError(
      `--${name} must be a range from the lower to the higher number, got "${text}"`,
    );
  return [from, to];
}

type Option = keyof Values;

/** Options of the default run: a growing ring, a storm of faults, and calm. */
const OVERLAY: readonly Option[] = [
  ...(['workload', 'nodes', 'seed', 'seeds', 'duration', 'faults', 'sessions', 'plan'] as const),
  ...([
    'latency',
    'per-pair',
    'regions',
    'unlinkable',
    'link-failure',
    'one-browser',
    'processors',
  ] as const),
  ...(['degree', 'slots', 'arity', 'bound', 'plain', 'shrink', 'mixed'] as const),
];

type Exploration =
  | 'load'
  | 'people'
  | 'availability'
  | 'explore'
  | 'explore-views'
  | 'explore-commit'
  | 'explore-commit-orders';

/** The options that apply to each kind of run; `json` applies to all. */
const MEANT = {
  none: OVERLAY,
  lookup: OVERLAY,
  broadcast: OVERLAY,
  register: [...OVERLAY, 'keys'],
  append: OVERLAY,
  bank: OVERLAY,
  set: OVERLAY,
  range: OVERLAY,
  store: ['workload', 'nodes', 'seed', 'degree', 'slots', 'keys', 'crashes', 'plain'],
  load: ['load', 'seed', 'seeds'],
  people: ['people', 'seed', 'seeds', 'plain', 'duration', 'always-on'],
  availability: ['availability', 'seed', 'seeds', 'plain'],
  explore: ['explore', 'nodes', 'seed', 'schedules', 'depth', 'scenario', 'schedule'],
  'explore-commit': ['explore-commit', 'seed', 'degree'],
  'explore-commit-orders': [
    ...(['explore-commit-orders', 'seed', 'degree', 'late', 'leads', 'crashes', 'lost'] as const),
    ...(['schedules', 'schedule'] as const),
  ],
  'explore-views': [
    ...([
      'explore-views',
      'degree',
      'crashes',
      'goodbyes',
      'suspicions',
      'claims',
      'late',
      'timeouts',
      'duplicates',
    ] as const),
    ...(['writer', 'learners', 'release', 'states'] as const),
  ],
} as const satisfies Readonly<Record<WorkloadName | 'store', readonly Option[]>> &
  Readonly<Record<Exploration, readonly Option[]>>;

/** Throws `UsageError` for an option that would have no effect. */
export function refuseStrange(values: Values, what: keyof typeof MEANT): void {
  const meant: readonly string[] = MEANT[what];
  const strange = Object.keys(values).find(name => name !== 'json' && !meant.includes(name));
  if (strange === undefined) return;
  const isExploring =
    ['load', 'people', 'availability'].includes(what) || what.startsWith('explore');
  throw new UsageError(
    `--${strange} cannot be used with --${isExploring ? what : `workload ${what}`}`,
  );
}

/** Parses the choices of one order; null when the option is missing. */
export function scheduleOf({ schedule }: Values): number[] | null {
  if (schedule === undefined) return null;
  const choices = schedule === '' ? [] : schedule.split(',').map(Number);
  if (choices.every(choice => Number.isInteger(choice) && choice >= 0)) return choices;
  throw new UsageError('--schedule must be a comma-separated list of non-negative integers');
}

export function workloadOf(values: Values): WorkloadName | 'store' {
  const overlay = [values.duration, values.faults, values.plan, values.seeds, values.sessions];
  const isOverlay = overlay.some(value => value !== undefined);
  const name = values.workload ?? (isOverlay ? 'none' : 'store');
  const known = [...WORKLOADS, 'store'] as const;
  const workload = known.find(one => one === name);
  if (!workload)
    throw new UsageError(`--workload must be one of ${known.join(', ')}, got "${name}"`);
  refuseStrange(values, workload);
  return workload;
}

/** Reads the fault plan; null when the option is missing. */
export function planOf(values: Values, readFile: (name: string) => string): FaultPlan | null {
  if (values.plan === undefined) return null;
  if (values.faults !== undefined)
    throw new UsageError('--plan and --faults cannot be used together');
  const isInline = values.plan.trimStart().startsWith('[');
  const plan = parsePlan(isInline ? values.plan : readFile(values.plan));
  if (typeof plan === 'string') throw new UsageError(`--plan: ${plan}`);
  return plan;
}

/** Parses the kinds of faults. `all`: those that apply to the workload. */
export function faultsOf(values: Values, workload: WorkloadName): readonly FaultKind[] {
  const list = values.faults ?? 'none';
  const known: readonly FaultKind[] = DATA_WORKLOADS.has(workload)
    ? [...FAULT_KINDS, ...STORE_FAULT_KINDS]
    : FAULT_KINDS;
  if (list === 'none') return [];
  if (list === 'all') return known;
  return list.split(',').map(name => {
    const kind = known.find(one => one === name.trim());
    if (kind) return kind;
    const names = [...known, 'all', 'none'].join(', ');
    throw new UsageError(`--faults must be a comma-separated list of ${names}, got "${name}"`);
  });
}

export function sessionsOf(text: string | undefined): Sessions | null {
  if (text === undefined) return null;
  const [, type, list = ''] = /^(exponential|pareto):([\d.,]+)$/.exec(text) ?? [];
  const [a = 0, b = 0, ...rest] = list.split(',').map(Number);
  if (a > 0 && rest.length === 0) {
    if (type === 'exponential' && !list.includes(',')) return { type, meanMs: 1_000 * a };
    if (type === 'pareto' && b > 0) return { type, leastMs: 1_000 * a, shape: b };
  }
  throw new UsageError(`--sessions must be exponential:MEAN or pareto:LEAST,SHAPE, got "${text}"`);
}

export function networkOf(values: Values): SimulatedNetwork {
  const latency = values.latency === undefined ? null : parseLatency(values.latency);
  if (values.latency !== undefined && !latency) {
    throw new UsageError(
      `--latency must be a distribution such as 1..20 or exponential:MEAN,LEAST, got "${values.latency}"`,
    );
  }
  const regions = /^(\d+),([\d.]+)$/.exec(values.regions ?? '');
  if (values.regions !== undefined && !regions) {
    throw new UsageError(`--regions must be COUNT,MS, got "${values.regions}"`);
  }
  const unlinkableShare = number('unlinkable', values.unlinkable, [0, 0.5]);
  const failureS = number('link-failure', values['link-failure'], [0.1, 3_600]);
  return {
    ...(latency && { latency }),
    ...(values['per-pair'] && { isPerPair: true }),
    ...(regions && {
      regions: {
        count: integer('regions', regions[1], [1, 1_000]) ?? 1,
        farMs: number('regions', regions[2], [0, 60_000]) ?? 0,
      },
    }),
    ...(unlinkableShare !== null && { unlinkableShare }),
    ...(failureS !== null && { linkFailureMs: 1_000 * failureS }),
  };
}
