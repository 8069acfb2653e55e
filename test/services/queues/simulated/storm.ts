import { inspect } from 'node:util';
import type { Tabring } from '../../../../src/index.ts';
import {
  AimedCrashes,
  FAULT_KINDS,
  FaultPlayer,
  LossGuard,
  planFaults,
  ReplicaWatch,
  Simulation,
  STORE_FAULT_KINDS,
  type SimulatedPeer,
} from '../../../../src/simulation/index.ts';
import {
  COLLECTING,
  HEAL_MS_MAX,
} from '../../../../src/simulation/verify/workloads/overlay-run.ts';
import { JOIN, untilWhole } from '../../collections/simulated/world.ts';
import { codeOf, range } from '../world.ts';
import { Pipeline } from './pipeline.ts';

const TAB_COUNT = 4;
const STORM_MS = 5_000;
const ACT_MS = 250;
/** The share of steps that also crash a tab in the middle of a commit. */
const AIMED_SHARE = 0.05;

export type StormReport = {
  readonly violations: readonly string[];
  /** What has happened, to show that the faults had an effect. */
  readonly counts: Readonly<Record<string, number>>;
  readonly traceHash: string;
};

/** Tabs send through a pipeline of queues, and consume it, under all faults of the simulator. */
export function runStorm(seed: number): Promise<StormReport> {
  return new Storm(seed).run();
}

class Storm {
  readonly #seed: number;
  readonly #sim: Simulation;
  readonly #guard: LossGuard;
  readonly #pipeline: Pipeline;
  readonly #rings = new Map<SimulatedPeer, Tabring>();
  readonly #violations: string[] = [];
  #faultCount = 0;

  constructor(seed: number) {
    const world = { slotCount: 4, hasCodec: false, hasOneNetwork: true };
    const sim = new Simulation({
      seed,
      degree: 3,
      config: { replicas: COLLECTING },
      ...world,
    });
    this.#seed = seed;
    this.#sim = sim;
    this.#guard = new LossGuard(
      sim,
      new ReplicaWatch(sim, ({ text }) => this.#violations.push(text)),
    );
    this.#pipeline = new Pipeline(sim.random.fork());
    sim.application = async tab => {
      const ring = await sim.join(JOIN, { tab });
      this.#rings.set(tab, ring);
      const code = await codeOf(this.#pipeline.open(ring));
      if (code !== 'no error' && code !== 'left') {
        throw new Error(`a page failed: ${inspect(code)}`);
      }
    };
  }

  async run(): Promise<StormReport> {
    const phases = async (): Promise<void> => {
      await this.#prepare();
      await this.#storm();
      await this.#checkEnd();
    };
    try {
      await this.#sim.drive(phases, { withinMs: 5 * HEAL_MS_MAX });
    } catch (error) {
      this.#violations.push(inspect(error));
    }
    const counts = { ...this.#pipeline.counts, faults: this.#faultCount };
    return { violations: this.#violations, counts, traceHash: this.#sim.traceHash };
  }

  async #prepare(): Promise<void> {
    for (let i = 0; i < TAB_COUNT; i++) {
      this.#sim.addPeer();
      await this.#sim.sleep(300);
    }
    await untilWhole(this.#sim);
  }

  #activeRings(): Tabring[] {
    const sim = this.#sim;
    const rings = sim.members
      .filter(tab => !sim.isPaused(tab))
      .flatMap(tab => this.#rings.get(tab) ?? []);
    return rings.filter(ring => sim.isOpen(ring) && this.#pipeline.isOpen(ring));
  }

  async #storm(): Promise<void> {
    const sim = this.#sim;
    const random = sim.random.fork();
    const kinds = [...FAULT_KINDS, ...STORE_FAULT_KINDS];
    const player = new FaultPlayer(sim, [...sim.hosts.values()], this.#guard);
    player.play(planFaults({ seed: this.#seed, nodes: TAB_COUNT, durationMs: STORM_MS, kinds }));
    const crashes = new AimedCrashes(sim, random.fork());
    const calls: Promise<unknown>[] = [];
    const report = (error: unknown): number => this.#violations.push(inspect(error));
    for (let atMs = 0; atMs < STORM_MS; atMs += ACT_MS) {
      if (random.next() < AIMED_SHARE) crashes.arm();
      for (const ring of random.sample(this.#activeRings(), 1)) {
        const sends = range(1 + random.below(4)).map(() => this.#pipeline.send(ring).catch(report));
        calls.push(sim.whileOpen(ring, Promise.all(sends)));
      }
      await sim.sleep(ACT_MS);
    }
    crashes.end();
    player.mend();
    this.#faultCount = Object.values(player.counts).reduce((a, b) => a + b, crashes.count);
    await Promise.all(calls);
  }

  /** The queues must empty by themselves. */
  async #checkEnd(): Promise<void> {
    const sim = this.#sim;
    const pipeline = this.#pipeline;
    for (const endMs = sim.nowMs + HEAL_MS_MAX; sim.nowMs < endMs;) {
      await sim.sleep(4_000);
      const [ring] = this.#activeRings();
      const faults = ring && (await sim.whileOpen(ring, pipeline.auditIfEmpty(ring)));
      if (faults) return void this.#violations.push(...faults);
    }
    throw new Error('the queues did not empty');
  }
}
