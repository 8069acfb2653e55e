import type { Tabring } from '../index.ts';

/** A backup or an upload of a folder makes many transfers. The gaps between them are shorter than this. */
const GAP_MS_MAX = 30_000;

const byRing = new WeakMap<Tabring, { count: number; endedMs: number }>();

/** Marks work that a reload of the page would break, such as a broadcast. Call the result once, when the work ends. */
export function beginActivity(ring: Tabring): () => void {
  const state = byRing.get(ring) ?? { count: 0, endedMs: -Infinity };
  byRing.set(ring, state);
  state.count += 1;
  return () => {
    state.count -= 1;
    state.endedMs = ring.environment.now();
  };
}

/** Whether such work is under way, or has only just ended. */
export function hasActivity(ring: Tabring): boolean {
  const { count = 0, endedMs = -Infinity } = byRing.get(ring) ?? {};
  return count > 0 || ring.environment.now() - endedMs < GAP_MS_MAX;
}
