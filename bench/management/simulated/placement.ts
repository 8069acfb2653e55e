import { Counter } from '../counter.ts';
import type { Mode } from '../policy.ts';
import { mean } from '../../quantile.ts';
import { ManagedTabs, SPREAD } from './managed-tabs.ts';

/** Tabs with even and odd numbers are in two regions, with a round trip of 80 ms between them. */
export const TWO_REGIONS = {
  latency: { type: 'uniform', minMs: 1, maxMs: 3 },
  regions: { count: 2, farMs: 40 },
} as const;

/** An object is created in one region, and called by two tabs of the other. */
export function runPlacement(run: {
  readonly seed: number;
  readonly mode: Mode;
  readonly forMs: number;
}) {
  const world = new ManagedTabs(
    { seed: run.seed, network: TWO_REGIONS },
    { placement: { mode: run.mode } },
    SPREAD,
  );
  return world.run(async () => {
    const tabs = await world.openAll(6, () => ({ space: { classes: [Counter] } }));
    await tabs[0]!.space.create(tabs[0]!.space.get(Counter, 'visits'));
    const callers = [tabs[1]!, tabs[3]!];
    const add = (i: number): Promise<number> => callers[i % 2]!.space.get(Counter, 'visits').add();
    const { timesMs, failedCount } = await world.timeCalls({ everyMs: 300, forMs: run.forMs }, add);
    const { state } = await tabs[0]!.space.inspect(tabs[0]!.space.get(Counter, 'visits'));
    return {
      meanMs: mean(timesMs),
      failedCount,
      lostCount: timesMs.length - state.count,
      decisions: world.decisions,
    };
  });
}
