import { quantile } from '../../quantile.ts';
import type { Mode } from '../policy.ts';
import { didSucceed, ManagedTabs, SPREAD } from './managed-tabs.ts';

export interface ProtectionRun {
  readonly seed: number;
  readonly mode: Mode;
  readonly tabCount: number;
  readonly broadcastsPerSecond: number;
  /** The flood runs for both times; the other tabs' `put` calls are timed during the second. */
  readonly learnMs: number;
  readonly measureMs: number;
}

const BATCH_MS = 20;
const LISTENER_MS = 1;

/** One guest broadcasts at a fixed rate, without waiting for results. The other pages spend a millisecond on each broadcast. */
export function runProtection({
  seed,
  mode,
  tabCount,
  broadcastsPerSecond,
  learnMs,
  measureMs,
}: ProtectionRun) {
  const world = new ManagedTabs({ seed }, { protection: { mode } }, SPREAD);
  const { sim } = world;
  return world.run(async () => {
    const honest = await world.openAll(tabCount - 1);
    const [flooder] = await world.openAll(1, () => ({ join: { role: 'guest' } }));
    const put = (i: number): Promise<void> =>
      honest[i % honest.length]!.ring.put(`key ${i % 50}`, i);
    const p90Of = async (): Promise<number> =>
      quantile((await world.timeCalls({ everyMs: 50, forMs: measureMs }, put)).timesMs, 0.9);
    const quietMs = await p90Of();
    for (const { ring } of honest) {
      let busyUntilMs = 0;
      ring.on('broadcast', () => {
        busyUntilMs = Math.max(busyUntilMs, sim.nowMs) + LISTENER_MS;
        sim.pause(ring, busyUntilMs - sim.nowMs);
      });
    }
    const flood = (): void => {
      for (let i = 0; i < (broadcastsPerSecond * BATCH_MS) / 1_000; i++) {
        void didSucceed(flooder!.ring.broadcast('flood', { timeoutMs: 200 }));
      }
    };
    for (let atMs = 0; atMs < learnMs + measureMs; atMs += BATCH_MS) sim.after(atMs, flood);
    await sim.sleep(learnMs);
    const p90Ms = await p90Of();
    const limited = honest.flatMap(({ ring }) =>
      ring.metrics({ slots: false }).senders.filter(({ dropped }) => dropped > 0),
    );
    return {
      quietMs,
      p90Ms,
      honestLimitedCount: limited.filter(({ peer }) => peer !== flooder!.ring.id).length,
      decisions: world.decisions,
    };
  });
}
