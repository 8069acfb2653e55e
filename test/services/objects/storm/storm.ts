import { inspect } from 'node:util';
import { objects } from '../../../../src/services/objects/index.ts';
import { AimedCrashes } from '../../../../src/simulation/faults/aimed-crashes.ts';
import { STORE_FAULT_KINDS } from '../../../../src/simulation/faults/fault-plan.ts';
import {
  FAULT_KINDS,
  FaultPlayer,
  LossGuard,
  planFaults,
  ReplicaWatch,
  Simulation,
} from '../../../../src/simulation/index.ts';
import { HEAL_MS_MAX } from '../../../../src/simulation/verify/workloads/overlay-run.ts';
import type { SimulatedPeer } from '../../../../src/simulation/world/simulation.ts';
import { JOIN, untilWhole } from '../../collections/simulated/world.ts';
import { bankOf } from './bank.ts';
import { ACCOUNTS, Work, type Page } from './work.ts';

const TAB_COUNT = 5;
const STORM_MS = 6_000;
const ACT_MS = 150;
/** The share of acts that also crash a tab in the middle of a commit, or freeze the acting page. */
const AIMED_SHARE = 0.03;
/** Longer than a caller's row is kept. */
const SKIPPED_MS = 2 * 3_600_000;
/** After the ring has healed, posts and alarms must have run within this time. */
const REST_MS_MAX = 60_000;

export type StormReport = {
  readonly violations: readonly string[];
  /** What has happened, to show that the faults had an effect. */
  readonly counts: Readonly<Record<string, number>>;
  readonly traceHash: string;
};

/** Pages move money between objects, in every way there is, under all faults of the simulator. */
export function runStorm(seed: number): Promise<StormReport> {
  return new Storm(seed).run();
}

class Storm {
  readonly #seed: number;
  readonly #sim: Simulation;
  readonly #guard: LossGuard;
  readonly #work: Work;
  readonly #pages = new Map<SimulatedPeer, Page>();
  readonly #violations: string[] = [];
  #pageCount = 0;
  #faultCount = 0;
  #skippedMs = 0;

  constructor(seed: number) {
    const degree = 3 + (seed % 2);
    const sim = new Simulation({
      seed,
      degree,
      slotCount: 4,
      hasCodec: false,
      hasOneNetwork: true,
    });
    this.#seed = seed;
    this.#sim = sim;
    this.#guard = new LossGuard(
      sim,
      new ReplicaWatch(sim, ({ text }) => this.#violations.push(text)),
    );
    this.#work = new Work(sim, text => this.#violations.push(text));
    sim.application = tab => this.#open(tab);
  }

  async run(): Promise<StormReport> {
    try {
      await this.#sim.drive(() => this.#play(), { withinMs: 8 * HEAL_MS_MAX });
    } catch (error) {
      this.#violations.push(inspect(error));
    }
    const counts = { ...this.#work.counts, faults: this.#faultCount };
    return { violations: this.#violations, counts, traceHash: this.#sim.traceHash };
  }

  async #open(tab: SimulatedPeer): Promise<void> {
    const ring = await this.#sim.join(JOIN, { tab });
    const { environment } = ring;
    environment.wallMs = () => Math.floor(environment.now()) + this.#skippedMs;
    const bank = bankOf(ring);
    const space = objects(ring, { classes: bank.classes, host: tab.number % 4 !== 3 });
    this.#pages.set(tab, { number: this.#pageCount++, space, bank });
  }

  async #play(): Promise<void> {
    const sim = this.#sim;
    for (let i = 0; i < TAB_COUNT; i++) {
      sim.addPeer();
      await sim.sleep(200);
    }
    await untilWhole(sim);
    const acts = await this.#storm();
    await untilWhole(sim);
    await Promise.all(acts);
    // The faults may have left only tabs that do not host.
    const page = this.#activePages()[0]!;
    objects(page.space.ring, { classes: page.bank.classes, host: true });
    for (
      const endMs = sim.nowMs + REST_MS_MAX;
      !(await this.#work.isAtRest(page));
      await sim.sleep(1_000)
    ) {
      if (sim.nowMs > endMs) throw new Error('posts or alarms have not run');
    }
    for (const ref of ACCOUNTS) await page.space.get(ref).deposit(0);
    await this.#work.checkEnd(page);
  }

  async #storm(): Promise<Promise<unknown>[]> {
    const [sim, random] = [this.#sim, this.#sim.random.fork()];
    const kinds = [...FAULT_KINDS, ...STORE_FAULT_KINDS];
    const player = new FaultPlayer(sim, [...sim.hosts.values()], this.#guard);
    player.play(planFaults({ seed: this.#seed, nodes: TAB_COUNT, durationMs: STORM_MS, kinds }));
    const crashes = new AimedCrashes(sim, random.fork());
    const skipMs = random.between(0, 2 * STORM_MS);
    const acts: Promise<unknown>[] = [];
    for (let atMs = 0; atMs < STORM_MS; atMs += ACT_MS) {
      if (random.next() < AIMED_SHARE) crashes.arm();
      if (atMs >= skipMs) this.#skippedMs = SKIPPED_MS;
      for (const page of random.sample(this.#activePages(), 1)) {
        const { ring } = page.space;
        acts.push(sim.whileOpen(ring, this.#work.act(page)));
        if (random.next() >= AIMED_SHARE) continue;
        await sim.sleep(random.between(0, 50));
        if (sim.isOpen(ring)) sim.freeze(ring, random.between(100, 3_000));
        this.#faultCount += 1;
      }
      await sim.sleep(ACT_MS);
    }
    crashes.end();
    player.mend();
    this.#faultCount += Object.values(player.counts).reduce((a, b) => a + b, crashes.count);
    return acts;
  }

  /** The pages that can work now. */
  #activePages(): Page[] {
    const sim = this.#sim;
    const pages = sim.members.filter(tab => !sim.isPaused(tab)).map(tab => this.#pages.get(tab));
    return pages
      .filter(page => page !== undefined)
      .filter(({ space: { ring } }) => sim.isOpen(ring) && ring.status !== 'paused');
  }
}
