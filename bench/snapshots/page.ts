import * as v from 'valibot';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { backUp, restore } from '../../src/snapshots/index.ts';

const ROW = v.object({ id: v.number(), name: v.string(), note: v.string() });
const LARGE_BYTES = 64 * 1_024;
const LONG = { timeoutMs: 600_000 };

/** One tab may hold more rows than by default, so that every size runs in the same ring. */
const CONFIG = { replicas: { valueCountMax: 5_000_000, memoryBytesMax: 2 ** 32 } };

let ring: Tabring;
let stopWriting = (): Promise<number> => Promise.resolve(0);

const rows = () => collection(ring, 'rows', { row: ROW });

async function timed(job: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await job();
  return performance.now() - beganMs;
}

async function fileHandle(): Promise<FileSystemFileHandle> {
  return (await navigator.storage.getDirectory()).getFileHandle('snapshot', { create: true });
}

/** Each method that resolves to a number resolves to a time. */
const snapshotsBench = {
  join: (options: JoinOptions): Promise<number> =>
    timed(async () => (ring = await Tabring.join({ ...options, ...LONG, config: CONFIG }))),

  /** Inserts rows of about 100 bytes, and for each thousand a value that stays on disk. */
  async fill(from: number, to: number): Promise<void> {
    const rowOf = (id: number) => ({
      id,
      name: `customer ${id}`,
      note: crypto.randomUUID().repeat(2),
    });
    await rows().insertAll(
      Array.from({ length: to - from }, (_, i) => rowOf(from + i)),
      LONG,
    );
    for (let id = from; id < to; id += 1_000) {
      await ring.put(`large/${id}`, crypto.getRandomValues(new Uint8Array(LARGE_BYTES)), LONG);
    }
  },

  /** Writes one key again and again. */
  startWriting(): void {
    const stop = new AbortController();
    const write = async (): Promise<number> => {
      let longestMs = 0;
      while (!stop.signal.aborted) {
        longestMs = Math.max(longestMs, await timed(() => ring.put('typed', performance.now())));
      }
      return longestMs;
    };
    const writing = write();
    stopWriting = () => {
      stop.abort();
      return writing;
    };
  },

  /** Resolves to the time of the longest write. */
  stopWriting: (): Promise<number> => stopWriting(),

  backUp: (): Promise<number> =>
    timed(async () => backUp(ring).pipeTo(await (await fileHandle()).createWritable())),

  restore: (network: string): Promise<number> =>
    timed(async () => restore(await (await fileHandle()).getFile(), { network })),

  read: (id: number): Promise<number> =>
    timed(async () => {
      if (!(await rows().get(id, LONG))) throw new Error(`row ${id} was not restored`);
    }),

  /** Throws unless all that `fill` has written is there. */
  async check(count: number): Promise<void> {
    const found = await rows().where({}).count(LONG);
    if (found !== count) throw new Error(`${found} of ${count} rows were restored`);
    for (let id = 0; id < count; id += 1_000) {
      const value = await ring.get<Uint8Array>(`large/${id}`, LONG);
      if (value?.length !== LARGE_BYTES) throw new Error(`large value ${id} was not restored`);
    }
  },
};

declare global {
  interface Window {
    snapshotsBench: typeof snapshotsBench;
  }
}

window.snapshotsBench = snapshotsBench;
