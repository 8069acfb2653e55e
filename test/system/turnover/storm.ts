// Eight people come and go while all of them run transactions on lists. A third of the visits end in a crash, and nobody
// returns. No guard holds a departure back, so a crowd can lose a majority: that is a counted outcome. It is a violation
// if the history is not strictly serializable, or if calls fail although every slot has its majority.
import { CROWD_NETWORK, Visits, type Departure } from '../../../bench/turnover/visits.ts';
import { TabringError, type Tabring } from '../../../src/index.ts';
import { checkSerializability } from '../../simulation/checkers/serializability.ts';
import { ListPlanner } from '../../simulation/workloads/list-planner.ts';
import { ReplicaWatch, type Random, type SimulatedPeer } from '../../../src/simulation/index.ts';
import type { ListOp, ListTransaction } from '../../simulation/checkers/list-history.ts';
import { olderCores } from '../../support/older-core.ts';
import { Storm, type StormReport } from '../../support/storm.ts';

const SIZE = 8;

/** Visits and probation are an eighth of their usual length, so that a short run has many departures. */
const VISIT_MS = 30_000;
const PROBATION_MS = 7_500;
const TURNOVER_MS = 45_000;

/** The time between the first arrivals and the turnover. The visitors are still on probation then. */
const GATHER_MS = 3_000;

/** The time after the last departure in which the data must be available again. */
const HEAL_MS = 15_000;

/** After that, the senior's half ends and the last cells move. Then no view may change for `REST_MS`. */
const SETTLE_MS = 15_000;
const REST_MS = 15_000;

/** The mean pause between two transactions of one person. */
const PAUSE_MS = 3_000;
const LISTS = { keyCount: 4, opCountMax: 3, appendShare: 0.6, appendCountMax: 24 };

/** A call may fail when several repairs follow each other, and take longer than its timeout together. */
const FAILED_SHARE_MAX = 0.05;

export type TurnoverOptions = {
  /** Every second browser runs the core of release 0.9.0. */
  readonly hasOlder?: boolean;
};

class TurnoverStorm extends Storm {
  readonly counts = {
    committed: 0,
    failed: 0,
    /** Departures of browsers that had cells. */
    ownerCrashes: 0,
    ownerCloses: 0,
    /** Those of them that had the older core. */
    olderOwners: 0,
    blocks: 0,
  };
  readonly #random: Random;
  readonly #planner: ListPlanner;
  readonly #replicas: ReplicaWatch;
  readonly #isOlder: (tab: SimulatedPeer) => boolean;
  readonly #history: ListTransaction[] = [];
  readonly #rings = new Set<Tabring>();
  readonly #keys = new Set<string>();
  #elementCount = 0;
  #isOver = false;
  /** The last time at which every slot had a majority. */
  #majorityMs = 0;

  constructor(seed: number, { hasOlder = false }: TurnoverOptions) {
    const isOlder = (tab: SimulatedPeer): boolean => hasOlder && tab.number % 2 === 0;
    super(seed, {
      degree: seed % 4 === 1 ? 4 : 6,
      slotCount: 2,
      network: CROWD_NETWORK,
      config: { probationMs: PROBATION_MS },
      hasOneNetwork: true,
      coreOf: olderCores('20463286', isOlder),
      join: { network: 'turnover', timeoutMs: 600_000 },
    });
    this.#isOlder = isOlder;
    this.#random = this.sim.random.fork();
    this.#planner = new ListPlanner(this.#random, LISTS);
    this.#replicas = new ReplicaWatch(this.sim, ({ text }) => this.report(text));
    this.watchRing();

    this.sim.application = async tab => {
      const ring = await this.sim.join(this.joinOptions, { tab });
      this.#rings.add(ring);
      this.track(ring, this.#work(ring));
    };
  }

  async run(): Promise<void> {
    const { sim } = this;
    const visits = new Visits(sim, {
      size: SIZE,
      visitMs: VISIT_MS,
      arrive: device => sim.addPeer(device),
      depart: (tab, how) => this.#depart(tab, how),
    });

    await this.#gather();
    visits.start(sim.livePeers);
    await this.#watchMajority(TURNOVER_MS);

    visits.stop();
    this.#isOver = true;
    await this.#watchMajority(HEAL_MS);
    await this.untilCallsEnd();

    await this.#checkRest();
    await this.#checkLastCalls();
    this.#checkFailures();
  }

  /** Also checks the history of a run that has ended early. */
  finish(): StormReport {
    const { violations } = checkSerializability(this.#history);
    for (const { type, text } of violations) this.report(`${type}: ${text}`);
    return this.result(this.counts);
  }

  /** The first people arrive, and the replicas spread. Transactions already run meanwhile. */
  async #gather(): Promise<void> {
    for (let i = 0; i < SIZE; i++) {
      this.sim.addPeer();
      await this.sim.sleep(500);
    }
    await this.sim.sleep(GATHER_MS);
  }

  #depart(tab: SimulatedPeer, how: Departure): void {
    if (tab.peer?.keeper?.cellsIn('active').length) {
      this.counts[how === 'crash' ? 'ownerCrashes' : 'ownerCloses'] += 1;
      if (this.#isOlder(tab)) this.counts.olderOwners += 1;
    }
    this.sim[how](tab);
  }

  async #work(ring: Tabring): Promise<void> {
    while (!this.#isOver && this.sim.isOpen(ring)) {
      await this.#transact(ring, this.#planner.next());
      await this.sim.sleep(this.#random.exponential(PAUSE_MS));
    }
  }

  /** Records the call before it begins: if its page crashes, it never returns, and may still commit. */
  async #transact(
    ring: Tabring,
    steps: readonly Pick<ListOp, 'type' | 'key'>[],
  ): Promise<ListTransaction['outcome']> {
    const ops: ListOp[] = [];
    const index = this.#history.length;
    const call = { id: `t${index}`, process: ring.id, invokedMs: this.sim.nowMs, ops };
    this.#history.push({ ...call, returnedMs: null, outcome: 'unknown' });

    const transaction = ring.transaction(async tx => {
      // An earlier attempt must have had no effect. If it had, the checker finds elements that no call has appended.
      ops.length = 0;
      for (const { type, key } of steps) {
        this.#keys.add(key);
        const list = (await tx.get<number[]>(key)) ?? [];
        ops.push({ type: 'read', key, list });
        if (type === 'read') continue;

        const element = ++this.#elementCount;
        ops.push({ type: 'append', key, element });
        tx.put(key, [...list, element]);
      }
    });
    const outcome = await transaction.then(() => 'committed' as const, outcomeOf);

    this.#history[index] = { ...call, returnedMs: this.sim.nowMs, outcome };
    return outcome;
  }

  async #watchMajority(forMs: number): Promise<void> {
    await this.repeat({ forMs, everyMs: 500 }, () => {
      if (this.#hasMajority()) this.#majorityMs = this.sim.nowMs;
    });
  }

  /** Whether, in the newest view of each slot, most cells belong to browsers that are online and have the data. */
  #hasMajority(): boolean {
    return [...this.#replicas.slots].every(slot => {
      const { owners } = this.#replicas.newestView(slot)!;
      const serving = owners.filter((owner, replica) => {
        const record = this.sim.hosts.get(owner)?.peer?.keeper?.slot(slot);
        const state = record?.cells.get(replica);
        return state === 'active' || state === 'frozen';
      });
      return 2 * serving.length > owners.length;
    });
  }

  /** Once nobody comes or goes, the views must stop changing. Hosts that undo each other's moves would go on for ever. */
  async #checkRest(): Promise<void> {
    const epochs = (): string =>
      [...this.#replicas.slots].map(slot => this.#replicas.newestView(slot)!.epoch).join();

    await this.sim.sleep(SETTLE_MS);
    const before = epochs();
    await this.sim.sleep(REST_MS);
    if (epochs() !== before) {
      this.report(`the views change at rest: epochs ${before}, then ${epochs()}`);
    }
  }

  /** Everybody who is left appends to all lists, which also shows the checker their final state. */
  async #checkLastCalls(): Promise<void> {
    const steps = [...this.#keys].map(key => ({ type: 'append', key }) as const);
    const rings = [...this.#rings].filter(ring => this.sim.isOpen(ring));
    if (rings.length < this.sim.liveCount) this.report('a newcomer has not been able to join');

    for (const ring of rings) {
      if ((await this.#transact(ring, steps)) === 'committed') continue;
      if (this.#hasMajority()) this.report(`${ring.id} cannot write, although no majority is lost`);
      else this.counts.blocks = 1;
      return;
    }
  }

  /** Calls that end after the loss of a majority must fail, so only the earlier ones count. */
  #checkFailures(): void {
    const untilMs = this.counts.blocks > 0 ? this.#majorityMs : Infinity;
    const ended = this.#history.filter(
      ({ returnedMs }) => returnedMs !== null && returnedMs <= untilMs,
    );
    const committed = ended.filter(({ outcome }) => outcome === 'committed').length;
    const failed = ended.length - committed;
    Object.assign(this.counts, { committed, failed });

    if (failed > FAILED_SHARE_MAX * ended.length) {
      this.report(`${failed} of ${ended.length} transactions have failed`);
    }
  }
}

/** The errors that a missing owner may cause. Any other one is a violation. */
function outcomeOf(error: unknown): 'aborted' | 'unknown' {
  const code = error instanceof TabringError ? error.code : null;
  if (code === 'outcome-unknown') return 'unknown';
  if (code === 'no-majority' || code === 'timeout' || code === 'conflict') return 'aborted';
  throw error;
}

/** Every fourth seed has four replicas, as a network that an earlier release has founded. */
export async function runStorm(seed: number, options: TurnoverOptions = {}): Promise<StormReport> {
  const storm = new TurnoverStorm(seed, options);
  await storm.phase(() => storm.run(), 600_000);
  return storm.finish();
}
