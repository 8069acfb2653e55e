import {
  manage,
  type ManageOptions,
  type Manager,
} from '../../../src/services/management/index.ts';
import { Simulation, type SimulationOptions } from '../../../src/simulation/index.ts';
import { JOIN } from '../simulated/managed-tabs.ts';

export { JOIN };

const JOIN_BATCH = 200;

export interface Tabs {
  readonly simulation: Simulation;
  readonly managers: readonly [Manager, ...Manager[]];
}

export interface TabsOptions {
  readonly count: number;
  readonly seed?: number;
  readonly simulation?: Partial<SimulationOptions>;
  /** Built-in loops are off unless this turns them on. */
  readonly manage?: (index: number) => ManageOptions;
}

/** Runs `work` in virtual time on a calm ring, in which every tab has a manager and one of them is the host. */
export function withTabs<T>(options: TabsOptions, work: (tabs: Tabs) => Promise<T>): Promise<T> {
  const { count, seed = 1 } = options;
  const simulation = new Simulation({ seed, slotCount: 16, ...options.simulation });
  const join = async (): Promise<Manager['ring']> => {
    const ring = await simulation.join(JOIN);
    // Heartbeats would take most of the time of a run.
    ring.configure({ heartbeatMs: 2_000, stabilizeMs: 3_000 });
    return ring;
  };
  const run = async (): Promise<T> => {
    const rings = [await join()];
    while (rings.length < count) {
      const length = Math.min(JOIN_BATCH, rings.length, count - rings.length);
      rings.push(...(await Promise.all(Array.from({ length }, join))));
    }

    await simulation.sleep(3_000);
    const managers = rings.map((ring, at) =>
      manage(ring, { builtIns: false, ...options.manage?.(at) }),
    );
    await until(simulation, () => managers.some(({ isHost }) => isHost));
    return work({ simulation, managers: managers as [Manager, ...Manager[]] });
  };
  return simulation.drive(run, { withinMs: 3_600_000 });
}

/** Waits in virtual time. Throws if the condition does not hold in time. */
export async function until(
  simulation: Simulation,
  condition: () => boolean,
  withinMs = 60_000,
): Promise<void> {
  const endMs = simulation.nowMs + withinMs;
  while (!condition()) {
    if (simulation.nowMs > endMs) {
      throw new Error(`not within ${withinMs} ms: ${String(condition)}`);
    }
    await simulation.sleep(50);
  }
}
