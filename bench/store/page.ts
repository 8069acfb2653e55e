import { Tabring } from '../../src/index.ts';

const FILL_PORTION_BYTES = 8 * 2 ** 20;
const FILL_PORTION_COUNT = 2_000;

let ring: Tabring;

const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms));

async function timed(job: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await job();
  return performance.now() - began;
}

/** Random bytes, because browsers compress what they store. */
function bytesOf(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at += 65_536) {
    crypto.getRandomValues(bytes.subarray(at, at + 65_536));
  }
  return bytes;
}

const storeBench = {
  /** Joins, and reads one key; resolves to the time that it took. */
  open: (): Promise<number> =>
    timed(async () => {
      ring = await Tabring.join({ network: 'store', timeoutMs: 120_000 });
      await ring.get('key 0');
    }),

  /** Resolves to the times from the call of `join` until it resolves, and until a key is read. */
  async join(): Promise<{ joinMs: number; readMs: number }> {
    const joinMs = await timed(async () => {
      ring = await Tabring.join({ network: 'store', timeoutMs: 120_000 });
    });
    return { joinMs, readMs: joinMs + (await timed(() => ring.get('key 0'))) };
  },

  /** Writes `count` values of this size; resolves to the time that it took. */
  async fill(count: number, bytes: number): Promise<number> {
    const began = performance.now();
    const step = Math.min(FILL_PORTION_COUNT, Math.ceil(FILL_PORTION_BYTES / bytes));
    for (let from = 0; from < count; from += step) {
      const keys = Array.from(
        { length: Math.min(step, count - from) },
        (_, i) => `key ${from + i}`,
      );
      await Promise.all(keys.map(key => ring.put(key, bytesOf(bytes), { timeoutMs: 60_000 })));
    }
    return performance.now() - began;
  },

  /** Reads these values one after the other; resolves to the time of each. */
  async read(count: number, bytes: number): Promise<number[]> {
    const times: number[] = [];
    for (let i = 1; i <= count; i++) {
      const began = performance.now();
      const value = await ring.get<Uint8Array>(`key ${i}`);
      times.push(performance.now() - began);
      if (value?.length !== bytes) throw new Error(`key ${i} has lost its value`);
    }
    return times;
  },

  /** Resolves when this page runs the peer of a closed sibling. */
  adopt: (): Promise<number> =>
    timed(async () => {
      const untilMs = performance.now() + 60_000;
      while (!ring.snapshot().hosted.some(({ status }) => status !== 'starting')) {
        if (performance.now() > untilMs) throw new Error('no peer was adopted');
        await sleep(100);
      }
    }),
};

declare global {
  interface Window {
    storeBench: typeof storeBench;
  }
}

window.storeBench = storeBench;
