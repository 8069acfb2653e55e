import type { Mode } from '../policy.ts';
import { World } from './world.ts';

/** Counts the messages of a ring without calls, and then times how long a crash goes unnoticed. */
export function runUpkeep(run: {
  readonly seed: number;
  readonly mode: Mode;
  readonly tabCount: number;
  readonly measureMs: number;
}) {
  const world = new World({ seed: run.seed }, { upkeep: { mode: run.mode } });
  const { sim } = world;
  return world.run(async () => {
    const tabs = await world.openAll(run.tabCount);
    await sim.sleep(75_000);
    const startCount = sim.messageCount;
    await sim.sleep(run.measureMs);
    const messagesPerSecond = (1_000 * (sim.messageCount - startCount)) / run.measureMs;
    const { ring } = tabs.find(({ manager }) => !manager.isHost)!;
    const [id, crashMs] = [ring.id, sim.nowMs];
    sim.crash(ring);
    while (!world.tabs.some(tab => tab.ring.snapshot().suspected.includes(id))) await sim.sleep(50);
    return { messagesPerSecond, noticeMs: sim.nowMs - crashMs, decisions: world.decisions };
  });
}
