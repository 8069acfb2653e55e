import { inspect } from 'node:util';
import type { Tabring } from '../../src/index.ts';
import {
  AimedCrashes,
  FAULT_KINDS,
  FaultPlayer,
  HEAL_MS_MAX,
  LossGuard,
  planFaults,
  ReplicaWatch,
  RingWatch,
  STORE_FAULT_KINDS,
  type FaultKind,
  type Random,
  type SimulatedPeer,
} from '../../src/simulation/index.ts';
import { JOIN, World, type WorldOptions } from './world.ts';

type Counts = Readonly<Record<string, number>>;

export type StormReport = {
  readonly violations: readonly string[];
  /** What has happened, to show that the faults had an effect. */
  readonly counts: Counts;
  readonly traceHash: string;
};

/**
 * One seeded run under faults. A layer supplies its workload and its audit. The storm opens the tabs, plays the
 * simulator's faults and collects the violations. A layer with faults of its own needs only `phase` and `result`.
 */
export class Storm extends World {
  readonly violations: string[] = [];
  /** Faults that the layer has caused by itself. */
  ownFaultCount = 0;
  /** Begins each violation, for example with the time. */
  prefix = '';
  readonly #seed: number;
  readonly #rings = new Map<SimulatedPeer, Tabring>();
  readonly #calls: Promise<unknown>[] = [];
  #ringWatch: RingWatch | null = null;
  #guard: LossGuard | null = null;
  #player: FaultPlayer | null = null;
  #aimed: { crashes: AimedCrashes; random: Random; share: number } | null = null;

  constructor(seed: number, options: WorldOptions = {}) {
    // A tab that restarts during the faults may have to wait for their end.
    super({ join: { ...JOIN, timeoutMs: HEAL_MS_MAX }, ...options, seed });
    this.#seed = seed;
  }

  /** Records a violation, given as a text or an error. */
  readonly report = (problem: unknown): void => {
    this.violations.push(this.prefix + (typeof problem === 'string' ? problem : inspect(problem)));
  };

  /** Runs a part of the storm, unless an earlier part has found a violation. An error is a violation, too. */
  async phase(work: () => Promise<unknown>, withinMs: number): Promise<void> {
    if (this.violations.length === 0) await this.sim.drive(work, { withinMs }).catch(this.report);
  }

  /** Also checks the invariants of the ring after every step. Call it before the first tab opens. */
  watchRing(): void {
    this.#ringWatch = new RingWatch(this.sim);
  }

  /** Opens tabs, `gapMs` apart, and checks their replicas. Each start of a tab, also after a fault, calls `load`. */
  async addTabs(
    { count, gapMs }: { readonly count: number; readonly gapMs: number },
    load: (ring: Tabring, tab: SimulatedPeer) => unknown = () => {},
  ): Promise<void> {
    const { sim } = this;
    this.#guard = new LossGuard(sim, new ReplicaWatch(sim, ({ text }) => this.report(text)));
    sim.application = async tab => {
      const ring = await sim.join(this.joinOptions, { tab });
      this.#rings.set(tab, ring);
      await load(ring, tab);
    };
    for (let i = 0; i < count; i++) {
      sim.addPeer();
      if (gapMs > 0) await sim.sleep(gapMs);
    }
  }

  /** The rings of `addTabs` whose pages can work now. */
  get activeRings(): Tabring[] {
    const { sim } = this;
    return sim.members
      .filter(tab => !sim.isPaused(tab))
      .flatMap(tab => this.#rings.get(tab) ?? [])
      .filter(ring => sim.isOpen(ring));
  }

  /** Schedules the seed's plan of faults. They last until `mend`, and lose no data that must survive. */
  startFaults(
    durationMs: number,
    kinds: readonly FaultKind[] = [...FAULT_KINDS, ...STORE_FAULT_KINDS],
  ): void {
    const tabs = [...this.sim.hosts.values()];
    this.#player = new FaultPlayer(this.sim, tabs, this.#guard);
    this.#player.play(planFaults({ seed: this.#seed, nodes: tabs.length, durationMs, kinds }));
  }

  /** Makes this share of the steps of `repeat` also crash a tab in the middle of a commit. */
  aimCrashes(random: Random, share: number): void {
    this.#aimed = { crashes: new AimedCrashes(this.sim, random.fork()), random, share };
  }

  /** Runs the steps of a workload. */
  async repeat(
    { forMs, everyMs }: { readonly forMs: number; readonly everyMs: number },
    step: (atMs: number) => unknown,
  ): Promise<void> {
    const aimed = this.#aimed;
    for (let atMs = 0; atMs < forMs; atMs += everyMs) {
      if (aimed && aimed.random.next() < aimed.share) aimed.crashes.arm();
      await step(atMs);
      await this.sim.sleep(everyMs);
    }
  }

  /** Tracks a call that a page has started. A rejection is a violation. */
  track(ring: Tabring, call: Promise<unknown>): void {
    this.#calls.push(this.sim.whileOpen(ring, call.catch(this.report)));
  }

  /** Waits until each tracked call, or its page, has ended. */
  async untilCallsEnd(): Promise<void> {
    await Promise.all(this.#calls);
  }

  /** Ends all faults. */
  mend(): void {
    this.#aimed?.crashes.end();
    this.#player?.mend();
  }

  /** The report, with the layer's counts. After `startFaults` it also has the count `faults`. */
  result(counts: Counts = {}): StormReport {
    const planned = Object.values(this.#player?.counts ?? {}).reduce((a, b) => a + b, 0);
    const faults = planned + (this.#aimed?.crashes.count ?? 0) + this.ownFaultCount;
    const ofRing = this.#ringWatch?.violations.map(({ text }) => text) ?? [];
    return {
      violations: [...ofRing, ...this.violations],
      counts: { ...counts, ...(this.#player && { faults }) },
      traceHash: this.sim.traceHash,
    };
  }
}
