import { TabringError, type JoinOptions, type Tabring } from '../../../src/index.ts';
import {
  manage,
  type JournalEntry,
  type ManageOptions,
  type Manager,
  type PolicyPatch,
} from '../../../src/services/management/index.ts';
import {
  objects,
  ObjectsError,
  type Space,
  type SpaceOptions,
} from '../../../src/services/objects/index.ts';
import {
  Simulation,
  type SimulatedJoinOptions,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import { withOnly } from '../policy.ts';

export const JOIN = { network: 'managed', role: 'member' } as const;

/** The loops for replicas have the most to do in spread placement, so the benchmarks of loops use it. */
export const SPREAD = { ...JOIN, placement: 'spread' } as const;

export interface ManagedTab {
  readonly ring: Tabring;
  readonly space: Space;
  readonly manager: Manager;
}

export interface TabOptions {
  readonly join?: Partial<JoinOptions>;
  readonly peer?: SimulatedJoinOptions;
  readonly space?: SpaceOptions;
  readonly manage?: ManageOptions;
}

/** Simulated tabs with managers. Only the loops that `policy` names run. */
export class ManagedTabs {
  readonly sim: Simulation;
  readonly decisions: (JournalEntry & { readonly simMs: number })[] = [];
  readonly #policy: PolicyPatch;
  readonly #join: JoinOptions;
  readonly #tabs: ManagedTab[] = [];

  constructor(
    given: Simulation | SimulationOptions,
    policy: PolicyPatch,
    join: JoinOptions = JOIN,
  ) {
    this.#join = join;
    this.sim =
      given instanceof Simulation
        ? given
        : new Simulation({ slotCount: 16, hasCodec: false, ...given });
    this.#policy = withOnly(policy);
  }

  /** The tabs whose pages are open. */
  get tabs(): ManagedTab[] {
    return this.#tabs.filter(({ ring }) => this.sim.isOpen(ring) && ring.status !== 'left');
  }

  /** The actions of a loop so far. */
  actions(loop: string): ManagedTabs['decisions'] {
    return this.decisions.filter(entry => entry.loop === loop && entry.kind === 'action');
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    return this.sim.drive(work, { withinMs: 3_600_000 });
  }

  async open(options: TabOptions = {}): Promise<ManagedTab> {
    return this.add(await this.sim.join({ ...this.#join, ...options.join }, options.peer), options);
  }

  /** Gives a ring its space and its manager. */
  add(ring: Tabring, options: Pick<TabOptions, 'space' | 'manage'>): ManagedTab {
    const space = objects(ring, options.space);
    const manager = manage(ring, { space, defaults: this.#policy, ...options.manage });
    manager.onDecision(entry => this.decisions.push({ ...entry, simMs: this.sim.nowMs }));
    this.#tabs.push({ ring, space, manager });
    return { ring, space, manager };
  }

  /** Opens tabs one after the other, and gives the replicas time to spread. */
  async openAll(
    count: number,
    optionsOf: (index: number) => TabOptions = () => ({}),
  ): Promise<ManagedTab[]> {
    const tabs: ManagedTab[] = [];
    while (tabs.length < count) {
      tabs.push(await this.open(optionsOf(tabs.length)));
      await this.sim.sleep(500);
    }
    await this.sim.sleep(5_000);
    return tabs;
  }

  /** A watched ring is sampled every two seconds, and not every thirty. */
  hurry(): void {
    this.tabs.at(-1)?.manager.watch(() => {});
  }

  /** Resolves to whether the condition came to hold in time. */
  async until(isDone: () => boolean | Promise<boolean>, withinMs: number): Promise<boolean> {
    const endMs = this.sim.nowMs + withinMs;
    while (!(await isDone())) {
      if (this.sim.nowMs >= endMs) return false;
      await this.sim.sleep(500);
    }
    return true;
  }

  /** Starts a call at fixed intervals, whether or not earlier ones have ended, and waits for all of them. */
  async timeCalls(
    pace: { readonly everyMs: number; readonly forMs: number },
    call: (index: number) => Promise<unknown>,
  ): Promise<Timed> {
    const timed = { timesMs: [] as number[], failedCount: 0 };
    const calls: Promise<unknown>[] = [];
    for (let i = 0; i < pace.forMs / pace.everyMs; i++) {
      const startMs = this.sim.nowMs;
      const done = didSucceed(call(i)).then(isOk => {
        timed.timesMs.push(this.sim.nowMs - startMs);
        if (!isOk) timed.failedCount += 1;
      });
      calls.push(done);
      await this.sim.sleep(pace.everyMs);
    }
    await Promise.all(calls);
    return timed;
  }
}

export type Timed = { readonly timesMs: readonly number[]; readonly failedCount: number };

/** False if the ring or an object refused the call. Any other error is a defect, and is passed on. */
export async function didSucceed(call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (error instanceof TabringError || error instanceof ObjectsError) return false;
    throw error;
  }
}
