import { quantile } from '../../quantile.ts';
import type { Mode } from '../policy.ts';
import { ManagedTabs, SPREAD } from './managed-tabs.ts';

const PAUSE_MS = 3_000;
const CYCLE_MS = 8_000;

/** Two of eight tabs pause for 3 s in every 8. The `put` calls of the others are timed after `learnMs`. */
export function runReliability(run: {
  readonly seed: number;
  readonly mode: Mode;
  readonly learnMs: number;
  readonly measureMs: number;
}) {
  const world = new ManagedTabs({ seed: run.seed }, { reliability: { mode: run.mode } }, SPREAD);
  const { sim } = world;
  return world.run(async () => {
    const tabs = (await world.openAll(8)).sort((a, b) => a.ring.position - b.ring.position);
    // Tabs a quarter of the ring apart hold replicas of the same keys, so that those keys lose their majority.
    const pausers = [tabs[1]!, tabs[3]!];
    const steady = tabs.filter(tab => !pausers.includes(tab));
    for (let atMs = 0; atMs < run.learnMs + run.measureMs; atMs += CYCLE_MS) {
      sim.after(atMs, () => pausers.forEach(({ ring }) => sim.pause(ring, PAUSE_MS)));
    }
    const put = (i: number): Promise<void> =>
      steady[i % steady.length]!.ring.put(`key ${i % 200}`, i);
    await world.timeCalls({ everyMs: 1_000, forMs: run.learnMs }, put);
    const { timesMs, failedCount } = await world.timeCalls(
      { everyMs: 100, forMs: run.measureMs },
      put,
    );
    const guests = (of: typeof tabs): number =>
      of.filter(({ ring }) => ring.role === 'guest').length;
    return {
      p90Ms: quantile(timesMs, 0.9),
      failedCount,
      pausingGuests: guests(pausers),
      steadyGuests: guests(steady),
      decisions: world.decisions,
    };
  });
}
