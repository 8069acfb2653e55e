import { expose, wrap, type Remote } from 'comlink';
import { Tabring } from '../../src/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { nowMs, timed } from '../others/pages/clock.ts';

declare global {
  interface Window {
    objectsBench: typeof bench;
  }
}

export type Single = keyof typeof singles;
export type Load = keyof typeof loads;

/** The calls of one tab around a kill. */
export interface KillReport {
  readonly replies: readonly number[];
  readonly longestMs: number;
}

class Counter extends RingObject<{ count: number }> {
  static type = 'counter';
  static create = () => ({ count: 0 });
  static reads = ['count'];

  add(): number {
    return ++this.state.count;
  }

  count(): number {
    return this.state.count;
  }
}

const ring = await Tabring.join({ network: 'bench of objects', placement: 'spread' });
const space = objects(ring, { classes: [Counter] });
const shared = space.get(Counter, 'shared');

/** The same counter in the memory of one tab, for Comlink. */
const plain = {
  count: 0,
  add(): number {
    return ++this.count;
  },
};
let remote: Remote<typeof plain>;

const singles = {
  put: (i: number) => ring.put(`key ${i}`, i),
  get: (i: number) => ring.get(`key ${i}`),
  call: () => shared.add(),
  read: () => shared.count(),
  comlink: () => remote.add(),
};

/** One step of a client. */
const loads = {
  oneObject: () => shared.add(),
  oneKey: () =>
    ring.transaction(async tx => tx.put('hot', ((await tx.get<number>('hot')) ?? 0) + 1), {
      attempts: 1_000,
      timeoutMs: 60_000,
    }),
  comlink: () => remote.add(),
  ownKey: (client: number) => ring.put(`${ring.id} ${client}`, client),
  ownObject: (client: number) => space.get(Counter, `${ring.id} ${client}`).add(),
};

let isCalling = false;
let calling: Promise<KillReport>;

async function keepCalling(name: string, callerCount: number): Promise<KillReport> {
  const counter = space.get(Counter, name);
  const replies: number[] = [];
  let longestMs = 0;
  const caller = async (): Promise<void> => {
    const [tookMs = 0] = await timed(1, async () => replies.push(await counter.add()));
    longestMs = Math.max(longestMs, tookMs);
    if (isCalling) await caller();
  };
  await Promise.all(Array.from({ length: callerCount }, caller));
  return { replies, longestMs };
}

const bench = {
  /** Whether the ring has so many peers, and this tab's replicas are in place. */
  async isSettled(peerCount: number): Promise<boolean> {
    const { replicas, hosted } = ring.snapshot();
    if (replicas.frozenCells + replicas.learningCells + hosted.length > 0) return false;
    return (await ring.survey()).length === peerCount;
  },

  share: (objectsPerCommit: number): void => void objects(ring, { objectsPerCommit }),

  /** Creates a counter in this tab, which becomes its host. */
  async host(name: string): Promise<void> {
    await space.get(Counter, name).add();
    await space.move(space.get(Counter, name), ring.id);
  },

  count: (name: string): Promise<number> => space.get(Counter, name).count(),

  /** Comlink connects two ends, so each calling tab has a channel of its own. */
  serveComlink(tabCount: number): void {
    for (let i = 0; i < tabCount; i++) expose(plain, new BroadcastChannel(`comlink ${i}`));
  },

  connectComlink(tab: number): void {
    remote = wrap(new BroadcastChannel(`comlink ${tab}`));
  },

  time: (kind: Single, count: number): Promise<number[]> => timed(count, singles[kind]),

  /** Resolves to the number of steps, when the last one that began in time has ended. */
  async load(kind: Load, clientCount: number, forMs: number): Promise<number> {
    const untilMs = nowMs() + forMs;
    let count = 0;
    const client = async (_: unknown, i: number): Promise<void> => {
      while (nowMs() < untilMs) {
        await loads[kind](i);
        count += 1;
      }
    };
    await Promise.all(Array.from({ length: clientCount }, client));
    return count;
  },

  startCalls(name: string, callerCount: number): void {
    isCalling = true;
    calling = keepCalling(name, callerCount);
  },

  stopCalls(): Promise<KillReport> {
    isCalling = false;
    return calling;
  },

  /** Writes a key again and again, so that a kill finds the tab in a commit. */
  async keepWriting(key: string): Promise<void> {
    for (let i = 0; i < 100_000; i++) await ring.put(key, i);
  },

  async timePut(key: string): Promise<number> {
    const [tookMs = NaN] = await timed(1, () => ring.put(key, 0, { timeoutMs: 60_000 }));
    return tookMs;
  },
};

window.objectsBench = bench;
