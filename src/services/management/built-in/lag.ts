import { sleep } from '../../../kit/waiting.ts';
import type { Kit } from '../kit.ts';

const PROBE_COUNT = 4;
const PROBE_MS = 40;

/** Timers of an idle page are late by up to this much. */
const CALM_MS = 10;

/** The mean delay of a few timers. Unlike `Metrics.lagMs`, it does not show one long task for five seconds. */
export async function measureLag(kit: Kit): Promise<number> {
  const { lagMs } = kit.metrics();
  if (lagMs <= CALM_MS) return lagMs;
  const { environment } = kit.ring;
  const startMs = environment.now();
  for (let i = 0; i < PROBE_COUNT; i++) await sleep(environment, PROBE_MS, kit.signal);
  return Math.max(0, (environment.now() - startMs) / PROBE_COUNT - PROBE_MS);
}
