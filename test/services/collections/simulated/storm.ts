import { inspect, isDeepStrictEqual } from 'node:util';
import type { Tabring } from '../../../../src/index.ts';
import { AimedCrashes } from '../../../../src/simulation/faults/aimed-crashes.ts';
import {
  FAULT_KINDS,
  planFaults,
  STORE_FAULT_KINDS,
} from '../../../../src/simulation/faults/fault-plan.ts';
import { FaultPlayer } from '../../../../src/simulation/faults/fault-player.ts';
import { LossGuard } from '../../../../src/simulation/faults/loss-guard.ts';
import {
  COLLECTING,
  HEAL_MS_MAX,
} from '../../../../src/simulation/verify/workloads/overlay-run.ts';
import type { Random } from '../../../../src/simulation/world/random.ts';
import { ReplicaWatch } from '../../../../src/simulation/checkers/replica-watch.ts';
import { RingWatch } from '../../../../src/simulation/checkers/ring-watch.ts';
import { stormLayout } from '../../../../src/simulation/world/simulated-blocks.ts';
import { Simulation, type SimulatedPeer } from '../../../../src/simulation/world/simulation.ts';
import { CardWork, isExpected, openPage, type Card, type Page } from './card-work.ts';
import { auditAll } from './index-audit.ts';
import { JOIN, untilWhole } from './world.ts';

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
 * split meanwhile, and pages with a new unique index appear beside the old ones.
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
  readonly #rings = new Map<SimulatedPeer, Tabring>();
  readonly #work: CardWork;
  readonly #pages = { old: new Map<Tabring, Page>(), new: new Map<Tabring, Page>() };
  readonly #lives = new Map<Live['field'], Live>();
  readonly #counts = { faults: 0, splits: 0, liveUpdates: 0, sharedPlans: 0 };

  constructor(seed: number) {
    const [degree, config] = [3 + (seed % 3), { replicas: COLLECTING }];
    const sim = new Simulation({
      seed,
      degree,
      config,
      slotCount: 16,
      hasCodec: false,
      hasOneNetwork: true,
      layout: stormLayout(seed),
    });
    this.#seed = seed;
    this.#sim = sim;
    this.#random = sim.random.fork();
    this.#watch = new RingWatch(sim);
    this.#guard = new LossGuard(sim, new ReplicaWatch(sim, found => this.#watch.report(found)));
    sim.application = async tab => void this.#rings.set(tab, await sim.join(JOIN, { tab }));
    sim.onEvent.push((_, event) => {
      const trace = event.type === 'transaction.traced' ? event.trace : null;
      if (trace && !trace.isSettled && trace.unitCount > 1) this.#counts.sharedPlans += 1;
    });
    this.#work = new CardWork(sim.random.fork(), text => this.#report(text));
  }

  async run(): Promise<StormReport> {
    const sim = this.#sim;
    const phase = (work: () => Promise<unknown>, withinMs: number) => sim.drive(work, { withinMs });
    try {
      await phase(() => this.#prepare(), 3 * HEAL_MS_MAX);
      await phase(() => this.#storm(), STORM_MS + HEAL_MS_MAX);
      await phase(() => untilWhole(sim), 3 * HEAL_MS_MAX);
      await phase(() => this.#checkEnd(), 2 * HEAL_MS_MAX);
    } catch (error) {
      this.#report(inspect(error));
    }
    return {
      violations: this.#watch.violations.map(({ text }) => text),
      counts: { ...this.#work.counts, ...this.#counts },
      traceHash: sim.traceHash,
    };
  }

  async #prepare(): Promise<void> {
    for (let i = 0; i < PEER_COUNT; i++) {
      this.#sim.addPeer();
      await this.#sim.sleep(500);
    }
    await untilWhole(this.#sim);
    await this.#work.prepare(this.#pageAt(this.#random.pick(this.#activeRings()), false));
  }

  /** The rings whose pages can work now. */
  #activeRings(): Tabring[] {
    const sim = this.#sim;
    const rings = sim.members
      .filter(host => !sim.isPaused(host))
      .map(host => this.#rings.get(host));
    return rings.filter(ring => ring !== undefined).filter(ring => sim.isOpen(ring));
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
      for (const ring of random.sample(this.#activeRings(), 1)) {
        const isNew = atMs >= deployedMs && sim.tabOf(ring).number % 2 === 0;
        calls.push(sim.whileOpen(ring, this.#work.act(this.#pageAt(ring, isNew))));
      }
      await sim.sleep(ACT_MS);
    }
    crashes.end();
    player.mend();
    this.#counts.faults = Object.values(player.counts).reduce((a, b) => a + b, crashes.count);
    await Promise.all(calls);
  }

  /** The ring's collection with the old or the new schema. One page of each schema has a live query. */
  #pageAt(ring: Tabring, isNew: boolean): Page {
    const pages = this.#pages[isNew ? 'new' : 'old'];
    const page = pages.get(ring) ?? openPage(ring, isNew);
    pages.set(ring, page);
    const field = isNew ? 'code' : 'rank';
    if (!this.#isLive(field)) this.#observe({ page, field, shown: [] });
    return page;
  }

  #isLive(field: Live['field']): boolean {
    const live = this.#lives.get(field);
    return live !== undefined && this.#sim.isOpen(live.page.ring);
  }

  #observe(live: Live): void {
    this.#lives.set(live.field, live);
    const show = (cards: readonly Card[]): void => {
      live.shown = cards;
      this.#counts.liveUpdates += 1;
      this.#work.checkShown(cards);
    };
    const onError = (error: unknown) => isExpected(error) || this.#report(inspect(error));
    queryOf(live).observe(show, { size: LIVE_SIZE, onError });
  }

  /** No page calls `ready`: the new index must become complete, and live queries right, by themselves. */
  async #checkEnd(): Promise<void> {
    const ring = this.#random.pick(this.#activeRings());
    if (!this.#isLive('code')) this.#pageAt(ring, true);
    const { cards, layout } = this.#pageAt(ring, false);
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
      await this.#sim.sleep(1_000);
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
