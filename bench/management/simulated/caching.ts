import type { CachingSettings } from '../../../src/services/management/index.ts';
import { Random } from '../../../src/simulation/index.ts';
import { ManagedTabs, SPREAD } from './managed-tabs.ts';

/** The default weights of the policy. */
const WEIGHTS = { delay: 1, byte: 0.01, stale: 100 };

/** Rates per second. Each favours another strategy. */
const PATTERNS = [
  { reads: 4, writes: 0.02 },
  { reads: 1, writes: 6 },
  { reads: 6, writes: 0.5 },
  { reads: 0.5, writes: 0 },
];

const VALUE_BYTES = 8_000;
const STALE_MS_MAX = 60_000;

export interface CachingRun {
  readonly seed: number;
  /** Null for a run without reads, which tells the traffic that is not the cache's. */
  readonly policy: Partial<CachingSettings> | null;
  readonly phaseCount: number;
  readonly phaseMs: number;
}

type Access = { readonly atMs: number; readonly key: string; readonly isWrite: boolean };

/** Each of four keys has another pattern, and they trade patterns with each phase. */
function accesses({ seed, phaseCount, phaseMs }: CachingRun): Access[] {
  const random = new Random(seed);
  const all: Access[] = [];
  for (let phase = 0; phase < phaseCount; phase++) {
    PATTERNS.forEach(({ reads, writes }, i) => {
      const key = `key ${(i + phase) % PATTERNS.length}`;
      const gapMs = (): number => random.exponential(1_000 / (reads + writes));
      for (let atMs = gapMs(); atMs < phaseMs; atMs += gapMs()) {
        all.push({
          atMs: phase * phaseMs + atMs,
          key,
          isWrite: random.next() * (reads + writes) < writes,
        });
      }
    });
  }
  return all;
}

/** The cost is measured, not replayed: the delays of the calls, the bytes of the whole ring, and the stale results. */
export function runCaching(run: CachingRun) {
  const world = new ManagedTabs(
    { seed: run.seed, hasCodec: true },
    { caching: { ...run.policy } },
    SPREAD,
  );
  const { sim } = world;
  return world.run(async () => {
    const [writer] = await world.openAll(4);
    const [reader] = await world.openAll(1, () => ({ join: { role: 'guest' } }));
    const written = new Map<string, number>();
    const totals = { delayMs: 0, staleCount: 0 };
    const write = async (key: string): Promise<void> => {
      const atMs = sim.nowMs;
      await writer!.ring.put(key, { atMs, text: 'x'.repeat(VALUE_BYTES) });
      written.set(key, Math.max(atMs, written.get(key) ?? 0));
    };
    const read = async (key: string): Promise<void> => {
      const [startMs, newestMs] = [sim.nowMs, written.get(key) ?? 0];
      const value = await reader!.manager.cache.get<{ atMs: number }>(key, {
        staleMsMax: STALE_MS_MAX,
      });
      totals.delayMs += sim.nowMs - startMs;
      if ((value?.atMs ?? 0) < newestMs) totals.staleCount += 1;
    };
    await Promise.all(PATTERNS.map((_, i) => write(`key ${i}`)));
    const startBytes = sim.messageBytes;
    // After `sim.after`, promises would settle only with a page's next event, which would add a delay to each hit.
    const calls = accesses(run)
      .filter(({ isWrite }) => isWrite || run.policy)
      .map(({ atMs, key, isWrite }) => sim.sleep(atMs).then(() => (isWrite ? write : read)(key)));
    await sim.sleep(run.phaseCount * run.phaseMs + 1_000);
    await Promise.all(calls);
    const bytes = sim.messageBytes - startBytes;
    const cost =
      WEIGHTS.delay * totals.delayMs + WEIGHTS.byte * bytes + WEIGHTS.stale * totals.staleCount;
    return { cost, bytes, ...totals, decisions: world.decisions };
  });
}
