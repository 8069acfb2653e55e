import { KEY_COUNT } from '../../support/scale.ts';
import type { Tab } from '../../../scripts/lab/tab.ts';

const LANES = 16;

/** Writes all keys, some at a time: what is confirmed must never be missed. */
export async function putAll(tab: Tab): Promise<void> {
  await tab.evaluate(
    async ([count, lanes]) => {
      const write = async (lane: number): Promise<void> => {
        for (let i = lane; i < count; i += lanes) {
          await window.ring?.put(`key ${i}`, `value ${i}`, { timeoutMs: 20_000 });
        }
      };
      await Promise.all(Array.from({ length: lanes }, (_, lane) => write(lane)));
    },
    [KEY_COUNT, LANES] as const,
  );
}

/**
 * Reads all keys in this tab; returns those that are wrong, and how long all of it took. `timeoutMs` is
 * the patience of each reading, by default that of the library.
 */
export async function readAll(
  tab: Tab,
  timeoutMs = 10_000,
): Promise<{ wrong: string[]; ms: number }> {
  return tab.evaluate(
    async ([count, lanes, patienceMs]) => {
      const startMs = performance.now();
      const wrong: string[] = [];
      const read = async (lane: number): Promise<void> => {
        for (let i = lane; i < count; i += lanes) {
          const value = await window.ring
            ?.get(`key ${i}`, { timeoutMs: patienceMs })
            .catch((error: unknown) => error);
          if (value !== `value ${i}`) wrong.push(`key ${i}: ${String(value)}`);
        }
      };
      await Promise.all(Array.from({ length: lanes }, (_, lane) => read(lane)));
      return { wrong, ms: Math.round(performance.now() - startMs) };
    },
    [KEY_COUNT, LANES, timeoutMs] as const,
  );
}
