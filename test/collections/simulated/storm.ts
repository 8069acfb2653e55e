import { inspect, isDeepStrictEqual } from 'node:util';
import { AimedCrashes } from '../../../src/simulation/faults/aimed-crashes.ts';
import {
  FAULT_KINDS,
  planFaults,
  STORE_FAULT_KINDS,
} from '../../../src/simulation/faults/fault-plan.ts';
import { FaultPlayer } from '../../../src/simulation/faults/fault-player.ts';
import { LossGuard } from '../../../src/simulation/faults/loss-guard.ts';
import { COLLECTING, HEAL_MS_MAX } from '../../../src/simulation/workloads/overlay-run.ts';
import type { Random } from '../../../src/simulation/world/random.ts';
import { ReplicaWatch } from '../../../src/simulation/checkers/replica-watch.ts';
import { RingWatch } from '../../../src/simulation/checkers/ring-watch.ts';
import { Simulation, type SimulatedPeer } from '../../../src/simulation/world/simulation.ts';
import { CardWork, isExpected, openPage, type Card, type Page } from './card-work.ts';
import { auditAll } from './index-audit.ts';
import { SimulatedTab } from './simulated-tab.ts';
import { VirtualTime } from './virtual-time.ts';
import { grow, untilWhole } from './world.ts';

const PEER_COUNT = 6;
const STORM_MS = 10_000;
const ACT_MS = 100;
/** The share of work that also crashes a peer in the middle of a commit. */
const AIMED_SHARE = 0.02;
/** Rows of a live query: more than a run has after a split. */
const LIVE_SIZE = 200;

export type StormReport = {
  readonly violations: readonly string[];
  /** What has happened, to show that the storm was one. */
  readonly counts: Readonly<Record<string, number>>;
  readonly traceHash: string;
};

/** A live query, and what it shows. */
type Live = { readonly page: Page; readonly field: 'rank' | 'code'; shown: readonly Card[] };

/**
 * Pages work on a collection while all faults of the simulator go over their ring, of 3, 4 or 5 replicas. Runs are
 * split meanwhile, and pages with a new unique index appear beside the old ones. One storm at a time in a process.
 */
export function runStorm(seed: number): Promise<StormReport> {
  return new Storm(seed).run();
}

class Storm {
  readonly #seed: number;
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #watch: RingWatch;
  readonly #guard: LossGuard;
  readonly #time: VirtualTime;
  readonly #work: CardWork;
  readonly #pages = new Map<string, Page>();
  readonly #lives = new Map<Live['field'], Live>();
  readonly #counts = { faults: 0, splits: 0, liveUpdates: 0 };

  constructor(seed: number) {
    const [degree, config] = [3 + (seed % 3), { replicas: COLLECTING }];
    const sim = new Simulation({
      seed,
      degree,
      config,
      slotCount: 16,
      hasCodec: false,
      hasOneNetwork: true,
    });
    this.#seed = seed;
    this.#sim = sim;
    this.#random = sim.random.fork();
    this.#watch = new RingWatch(sim);
    this.#guard = new LossGuard(sim, new ReplicaWatch(sim, found => this.#watch.report(found)));
    this.#time = new VirtualTime(sim, error => this.#report(inspect(error)));
    this.#work = new CardWork(sim.random.fork(), text => this.#report(text));
  }

  async run(): Promise<StormReport> {
    const [sim, time] = [this.#sim, this.#time];
    try {
      await grow(sim, time, PEER_COUNT);
      await time.finish(this.#work.prepare(this.#pageAt(sim.anyMember()!, false)), HEAL_MS_MAX);
      await this.#storm();
      await untilWhole(sim, time);
      await time.finish(this.#checkEnd(), 2 * HEAL_MS_MAX);
    } catch (error) {
      this.#report(inspect(error));
    } finally {
      time.end();
    }
    return {
      violations: this.#watch.violations.map(({ text }) => text),
      counts: { ...this.#work.counts, ...this.#counts },
      traceHash: sim.traceHash,
    };
  }

  async #storm(): Promise<void> {
    const [sim, random] = [this.#sim, this.#random];
    const kinds = [...FAULT_KINDS, ...STORE_FAULT_KINDS];
    const player = new FaultPlayer(sim, [...sim.hosts.values()], this.#guard);
    player.play(planFaults({ seed: this.#seed, nodes: PEER_COUNT, durationMs: STORM_MS, kinds }));
    const crashes = new AimedCrashes(sim, random.fork());
    const deployedMs = random.between(0, STORM_MS / 2);
    const calls: Promise<void>[] = [];
    for (let atMs = 0; atMs < STORM_MS; atMs += ACT_MS) {
      if (random.next() < AIMED_SHARE) crashes.arm();
      const host = sim.anyMember(random);
      const isNew = atMs >= deployedMs && (host?.number ?? 0) % 2 === 0;
      if (host && !sim.isPaused(host)) calls.push(this.#work.act(this.#pageAt(host, isNew)));
      await this.#time.run(ACT_MS);
    }
    crashes.end();
    player.mend();
    this.#counts.faults = Object.values(player.counts).reduce((a, b) => a + b, crashes.count);
    await this.#time.finish(Promise.all(calls), HEAL_MS_MAX);
  }

  /** The page of this run of the peer. One page of each schema has a live query. */
  #pageAt(host: SimulatedPeer, isNew: boolean): Page {
    const name = (of: boolean) => `${host.id} ${host.incarnation} ${of}`;
    let page = this.#pages.get(name(isNew));
    if (!page) {
      const tab = this.#pages.get(name(!isNew))?.tab;
      page = openPage(tab ?? new SimulatedTab(this.#sim, this.#time, host), isNew);
      this.#pages.set(name(isNew), page);
    }
    const field = isNew ? 'code' : 'rank';
    if (this.#lives.get(field)?.page.tab.isGone ?? true) this.#observe({ page, field, shown: [] });
    return page;
  }

  #observe(live: Live): void {
    this.#lives.set(live.field, live);
    const show = (cards: readonly Card[]): void => {
      live.shown = cards;
      this.#counts.liveUpdates += 1;
      this.#work.checkShown(cards);
    };
    const onError = (error: unknown) => isExpected(error) || reportError(error);
    queryOf(live).observe(show, { size: LIVE_SIZE, onError });
  }

  /** No page calls `ready`: the new index must become complete, and live queries right, by themselves. */
  async #checkEnd(): Promise<void> {
    const host = this.#sim.anyMember()!;
    if (this.#lives.get('code')?.page.tab.isGone ?? true) this.#pageAt(host, true);
    const { cards, layout } = this.#pageAt(host, false);
    for (const live of this.#lives.values()) await this.#untilRight(live);
    const { faults, splitCount } = await auditAll(layout);
    for (const fault of faults) this.#report(fault);
    this.#counts.splits = splitCount;
    this.#work.checkEnd(await cards.where({}).all());
  }

  async #untilRight(live: Live): Promise<void> {
    for (let waitedMs = 0; waitedMs < HEAL_MS_MAX; waitedMs += 1_000) {
      const page = live.shown.length > 0 && (await queryOf(live).page({ size: LIVE_SIZE }));
      if (page && isDeepStrictEqual(page.rows, live.shown)) return;
      await new Promise(resolve => setTimeout(resolve, 1_000));
    }
    this.#report(`the live query by ${live.field} stays wrong, with ${live.shown.length} rows`);
  }

  #report(text: string): void {
    this.#watch.report({ check: 'transactions', text });
  }
}

function queryOf({ page, field }: Live) {
  return page.cards.where({}).orderBy(field);
}
