import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import { collection, live } from '../../../../src/services/collections/index.ts';
import { Random, type SimulationOptions } from '../../../../src/simulation/index.ts';
import { Storm, type StormReport } from '../../../support/storm.ts';
import { until } from '../../../support/world.ts';

/** In spread placement, eight members are two groups of owners. So the runs mostly have different tellers. */
const MEMBER_COUNT = { compact: 4, spread: 8 };

/** The share of the copies of rounds that get lost. The reports of one run then lag far behind those of another. */
const LOST_SHARE = 0.05;

const PHONE_COUNT = 9;
const WRITING_MS = 12_000;

/** With these, nine phones are a crowd, and their tree has three levels. */
const CROWDS = { crowdCount: 2, fanCount: 2 };

/** Enough rows to split a run. */
const FILLER_COUNT = 250;

/**
 * Transfers move `cash` between the two runs of `accounts`, and `gold` between `accounts` and `safes`. `step` is raised
 * in the first run, then in the last one, then in the safe, each time by another tab, and in a commit of its own.
 */
const row = v.object({ id: v.string(), cash: v.number(), gold: v.number(), step: v.number() });

type Row = v.InferOutput<typeof row>;

const rowOf = (id: string): Row => ({ id, cash: 0, gold: 0, step: 0 });

const FIRST_IDS = ['a 1', 'a 2', 'a 3'];
const LAST_IDS = ['z 1', 'z 2', 'z 3'];
const STEP_IDS = ['a step', 'z step', 'step'] as const;

function open(ring: Tabring, isOffline = false) {
  const options = { row, offline: isOffline };
  return {
    accounts: collection(ring, 'accounts', options),
    safes: collection(ring, 'safes', options),
  };
}

/** What a phone shows. Without `safes`, it observes only the accounts. */
type Shown = { readonly accounts: readonly Row[]; readonly safes?: readonly Row[] };

type Phone = { readonly ring: Tabring; readonly isOffline: boolean; shown: Shown | null };

function stepsOf({ accounts, safes = [] }: Shown): number[] {
  const rows = [...accounts, ...safes];
  return STEP_IDS.flatMap(id => rows.find(one => one.id === id)?.step ?? []);
}

/** Why this state has never existed, or cannot follow the former one; null if it can. */
function flawOf(shown: Shown, { isOffline, shown: former }: Phone): string | null {
  const { accounts, safes } = shown;
  const sum = (rows: readonly Row[], field: 'cash' | 'gold'): number =>
    rows.reduce((total, one) => total + one[field], 0);
  if (sum(accounts, 'cash') !== 0) return 'a transfer between the runs is torn';
  if (safes && sum([...accounts, ...safes], 'gold') !== 0) return 'a transfer to a safe is torn';

  // Offline copies promise whole commits, but no order among them.
  if (isOffline) return null;
  const steps = stepsOf(shown);
  const [first = 0] = steps;
  const isInOrder = steps.every((step, at) => step <= (steps[at - 1] ?? step) && step >= first - 1);
  if (!isInOrder) return `commits are out of order: steps ${steps.join(', ')}`;

  const isBack = former && stepsOf(former).some((step, at) => step > (steps[at] ?? 0));
  return isBack ? `it went back to the steps ${steps.join(', ')}` : null;
}

/**
 * A crowd of phones observes two runs of one collection, or joins them with a second collection, while members write to
 * all three without a pause. A third of the phones crash or lock meanwhile, and some rounds get lost. Every state that a phone shows must have
 * existed, and in the end all phones must be current.
 *
 * Even seeds have spread placement. In every third seed an owner that reports to the crowd crashes, in every fourth one
 * a run is split, and every fifth one has a vault.
 */
export async function runStorm(
  seed: number,
  options: Pick<SimulationOptions, 'coreOf'> = {},
): Promise<StormReport> {
  const hasVault = seed % 5 === 0;
  const isSpread = seed % 2 === 0 && !hasVault;
  const losses = new Random(seed);
  let isWriting = false;

  const storm = new Storm(seed, {
    ...options,
    tamper(_, __, message) {
      const isSent = message.type === 'route.forward' && message.trail.length === 1;
      const isRound = isSent && message.payload.type === 'observe.pass';
      return isWriting && isRound && losses.next() < LOST_SHARE ? null : message;
    },
    slotCount: 16,
    config: { replicas: { crowds: CROWDS } },
    network: { latency: { type: 'uniform', minMs: 10, maxMs: 60 }, isPerPair: true },
    join: {
      network: 'watchers',
      role: 'member',
      ...(isSpread && { placement: 'spread' }),
      ...(hasVault && {
        vault: true,
        secret: 'a-long-secret-for-the-simulated-crowd-0123456789',
        signaling: 'http://localhost/signaling',
      }),
    },
  });
  const { sim } = storm;
  const random = sim.random.fork();
  const counts = { shown: 0, shownWhileWriting: 0, commits: 0, passedOn: 0, faults: 0 };
  const phones: Phone[] = [];
  let members: Tabring[] = [];

  /** The tabs that have passed a round on, and those that have begun one. */
  const branches = new Set<string>();
  const tellers = new Set<string>();
  sim.onSend.push(({ id }, message) => {
    if (message.type !== 'route.forward' || message.trail.length > 1) return;
    const { payload } = message;
    if (payload.type !== 'observe.pass' || !('teller' in payload)) return;
    const isTeller = payload.teller.peer === id;
    (isTeller ? tellers : branches).add(id);
    if (!isTeller) counts.passedOn += 1;
  });

  const fillersAt = (prefix: string): Row[] =>
    Array.from({ length: FILLER_COUNT }, (_, at) => rowOf(`${prefix} ${at}`));

  const prepare = async (): Promise<void> => {
    members = [...(await storm.joinAll(MEMBER_COUNT[isSpread ? 'spread' : 'compact']))];
    await sim.sleep(5_000);
    const { accounts, safes } = open(members[0]!);
    await safes.insertAll([rowOf('safe'), rowOf('step')]);

    // The fillers lie between the first and the last rows. The two runs stay when they are deleted.
    const ids = [...FIRST_IDS, ...LAST_IDS, 'a step', 'z step'];
    await accounts.insertAll([...ids.map(rowOf), ...fillersAt('m')]);
    await accounts.where({ id: { prefix: 'm' } }).delete();
  };

  const addPhone = async (number: number): Promise<void> => {
    const ring = await sim.join({ ...storm.joinOptions, role: 'guest' }, { isPhone: true });
    const phone: Phone = { ring, isOffline: number === 0, shown: null };
    phones.push(phone);
    const show = (shown: Shown): void => {
      const flaw = flawOf(shown, phone);
      if (flaw) storm.report(`${ring.id} at ${Math.round(sim.nowMs)} ms: ${flaw}`);
      phone.shown = shown;
      counts.shown += 1;
      if (isWriting) counts.shownWhileWriting += 1;
    };

    // A query that has failed tries again. The audit finds one that does not recover.
    const { accounts, safes } = open(ring, phone.isOffline);
    if (number % 2 === 1) {
      const observing = { size: 1_000, onError: () => {} };
      accounts.where({}).observe(rows => show({ accounts: rows }), observing);
      return;
    }
    const joined = live(ring, async tx => ({
      accounts: await accounts.in(tx).where({}).all(),
      safes: await safes.in(tx).where({}).all(),
    }));
    joined.subscribe(({ value }) => value && show(value));
  };

  /** Runs a write in any of the members that never crash. One that the crowd has made fail is a violation. */
  const write = async (work: (ring: Tabring) => Promise<unknown>): Promise<void> => {
    await work(random.pick(members.slice(1, 3)));
    counts.commits += 1;
  };

  const transfer = (field: 'cash' | 'gold'): Promise<void> =>
    write(ring => {
      const { accounts, safes } = open(ring);
      const fromId = random.pick(FIRST_IDS);
      const [target, toId] = field === 'cash' ? [accounts, random.pick(LAST_IDS)] : [safes, 'safe'];
      return ring.transaction(async tx => {
        const [from, to] = await Promise.all([
          accounts.in(tx).get(fromId),
          target.in(tx).get(toId),
        ]);
        await accounts.in(tx).put({ ...from!, [field]: from![field] - 1 });
        await target.in(tx).put({ ...to!, [field]: to![field] + 1 });
      });
    });

  let step = 0;
  const raiseStep = async (): Promise<void> => {
    step += 1;
    for (const id of STEP_IDS) {
      await write(ring =>
        open(ring)[id === 'step' ? 'safes' : 'accounts'].put({ ...rowOf(id), step }),
      );
    }
  };

  const repeat = async (work: () => Promise<void>): Promise<void> => {
    const isOn = (): boolean => isWriting;
    while (isOn()) await work();
  };

  const harmPhones = async (): Promise<void> => {
    for (let count = 0; count < PHONE_COUNT / 3; count++) {
      await sim.sleep(random.between(500, 2_500));
      const [phone] = random.sample(
        phones.filter(({ ring }) => branches.has(ring.id)),
        1,
      );
      if (!phone) continue;

      const { ring } = phone;
      counts.faults += 1;
      phones.splice(phones.indexOf(phone), 1);
      if (random.next() < 0.5) {
        sim.crash(ring);
        continue;
      }
      sim.lock(ring, { hasEvent: random.next() < 0.5 });
      sim.after(WRITING_MS / 3, () => {
        sim.unlock(ring);
        phones.push(phone);
      });
    }
  };

  const harmOwners = async (): Promise<void> => {
    await sim.sleep(random.between(2_000, 6_000));
    const teller = members.toSpliced(1, 2).find(({ id }) => tellers.has(id));
    if (seed % 3 === 0 && teller) {
      counts.faults += 1;
      sim.crash(teller);
    }
    if (seed % 4 === 0) await write(ring => open(ring).accounts.insertAll(fillersAt('b')));
  };

  const audit = async (): Promise<void> => {
    const { accounts, safes } = open(members[1]!);
    const last = { accounts: await accounts.where({}).all(), safes: await safes.where({}).all() };
    const isCurrent = ({ shown }: Phone): boolean =>
      JSON.stringify(shown) === JSON.stringify(shown?.safes ? last : { accounts: last.accounts });
    await until(sim, () => phones.every(isCurrent), { withinMs: 30_000 });
  };

  await storm.phase(async () => {
    await prepare();
    for (let number = 0; number < PHONE_COUNT; number++) await addPhone(number);
    await until(sim, () => phones.every(({ shown }) => shown));

    isWriting = true;
    const end = sim.sleep(WRITING_MS).then(() => (isWriting = false));
    const writers = [raiseStep, () => transfer('cash'), () => transfer('gold')].map(repeat);
    await Promise.all([end, ...writers, harmPhones(), harmOwners()]);
    await audit();
  }, 180_000);
  return storm.result(counts);
}
