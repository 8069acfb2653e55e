import type { Mode } from '../policy.ts';
import { ManagedTabs, SPREAD } from './managed-tabs.ts';

/** Counts the messages of a ring without calls. */
export function runUpkeep(run: {
  readonly seed: number;
  readonly mode: Mode;
  readonly tabCount: number;
  readonly measureMs: number;
}) {
  const world = new ManagedTabs({ seed: run.seed }, { upkeep: { mode: run.mode } }, SPREAD);
  const { sim } = world;
  return world.run(async () => {
    await world.openAll(run.tabCount);
    await sim.sleep(75_000);
    const startCount = sim.messageCount;
    await sim.sleep(run.measureMs);
    const messagesPerSecond = (1_000 * (sim.messageCount - startCount)) / run.measureMs;
    return { messagesPerSecond, decisions: world.decisions };
  });
}
