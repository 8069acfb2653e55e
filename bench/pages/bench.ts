import { nowMs, timed } from '../others/pages/clock.ts';
import { Tabring, TabringError } from '../../src/index.ts';

/**
 * A page of the benchmark: joins when it is opened, and can measure the floor that tabring stands
 * on, in the same page and the same run.
 */
declare global {
  interface Window {
    /** When the page has heard of changes that `bench.tell` has made elsewhere. */
    heardMs: Promise<readonly number[]>;
    benchRing: Tabring | undefined;
    /** Milliseconds from the beginning of the navigation, and from the call, until it was joined. */
    openedMs: number | undefined;
    joinMs: number | undefined;
    /** And from the beginning of the navigation until every cell that the peer has was active. */
    servingMs: number | undefined;
    bench: typeof bench;
    /** Ends what `bench.useNow` has begun. */
    stopUse: () => Promise<{ readonly read: number[]; readonly written: number[] }>;
  }
}

/** What clients of a page have done, and in how many runs of their transactions. */
export type Load = { readonly committed: number; readonly runs: number; readonly failed: number };

/** Accounts that clients move money between: two of them seldom meet at one. */
const ACCOUNT_COUNT = 1_000;

let connection: RTCPeerConnection | null = null;
let channel: RTCDataChannel | null = null;

function gathered(peer: RTCPeerConnection): Promise<string> {
  return new Promise(resolve => {
    const check = () => {
      if (peer.iceGatheringState === 'complete') resolve(JSON.stringify(peer.localDescription));
    };
    peer.addEventListener('icegatheringstatechange', check);
    check();
  });
}

function openDatabase(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open('tabring-bench-floor', 1);
    request.onupgradeneeded = () => request.result.createObjectStore('rows');
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error ?? new Error('refused'));
  });
}

/** Resolves when all that the ring gives to the peer is answered for. */
async function untilServing(ring: Tabring): Promise<void> {
  for (;;) {
    const { activeCells, frozenCells, learningCells } = ring.snapshot().replicas;
    if (activeCells > 0 && frozenCells + learningCells === 0) return;
    await new Promise<void>(resolve => {
      const stop = ring.on('ringchange', () => {
        stop();
        resolve();
      });
    });
  }
}

function join(): Promise<Tabring> {
  const query = new URLSearchParams(location.search);
  return Tabring.join({
    network: query.get('network') ?? 'bench',
    signaling: query.get('signaling') ?? undefined,
    placement: query.get('placement') === 'auto' ? 'auto' : 'spread',
  });
}

function ringOf(): Tabring {
  if (!window.benchRing) throw new Error('the page has not joined yet');
  return window.benchRing;
}

const bench = {
  /** Joins as a new peer, after the page has left; how long that took. */
  joinAgain: () => timed(1, async () => (window.benchRing = await join())),

  /** A bare data channel: offer, answer, and pings over it. */
  async offer(): Promise<string> {
    connection = new RTCPeerConnection();
    channel = connection.createDataChannel('bench');
    await connection.setLocalDescription();
    return gathered(connection);
  },

  async answer(offer: string): Promise<string> {
    connection?.close();
    connection = new RTCPeerConnection();
    connection.ondatachannel = ({ channel: incoming }) => {
      incoming.onmessage = ({ data }: MessageEvent<string>) => incoming.send(data);
    };
    await connection.setRemoteDescription(JSON.parse(offer) as RTCSessionDescriptionInit);
    await connection.setLocalDescription();
    return gathered(connection);
  },

  async ping(answer: string, count: number): Promise<number[]> {
    const [peer, pipe] = [connection, channel];
    if (!peer || !pipe) throw new Error('offer first');
    await peer.setRemoteDescription(JSON.parse(answer) as RTCSessionDescriptionInit);
    await new Promise(resolve =>
      pipe.readyState === 'open' ? resolve(0) : (pipe.onopen = resolve),
    );
    const ping = () =>
      new Promise(resolve => {
        pipe.onmessage = resolve;
        pipe.send('x'.repeat(100));
      });
    await timed(20, ping);
    return timed(count, ping).finally(() => peer.close());
  },

  /** A bare IndexedDB put of a small record, durable before the next one. */
  async diskPuts(count: number): Promise<number[]> {
    const database = await openDatabase();
    const put = (i: number) =>
      new Promise((resolve, reject) => {
        const tx = database.transaction('rows', 'readwrite', { durability: 'strict' });
        tx.objectStore('rows').put({ value: 'x'.repeat(100) }, i);
        tx.oncomplete = resolve;
        tx.onerror = () => reject(tx.error ?? new Error('refused'));
      });
    await timed(10, put);
    const times = await timed(count, put);
    database.close();
    return times;
  },

  /** Stores so many items of 100 bytes, some at a time. */
  async fill(count: number, lanes: number): Promise<void> {
    const lane = async (first: number): Promise<void> => {
      for (let i = first; i < count; i += lanes) {
        await ringOf().put(`item ${i}`, 'x'.repeat(100), { timeoutMs: 30_000 });
      }
    };
    await Promise.all(Array.from({ length: lanes }, (_, first) => lane(first)));
  },

  puts: (count: number) => timed(count, i => ringOf().put(`bench ${i}`, 'x'.repeat(100))),
  /** Transactions that each read and write so many keys, nobody else there. */
  transactions: (count: number, keyCount: number) =>
    timed(count, i =>
      ringOf().transaction(async tx => {
        const keys = Array.from({ length: keyCount }, (_, key) => `bench ${(i + key) % count}`);
        const values = await Promise.all(keys.map(key => tx.get(key)));
        keys.forEach((key, at) => tx.put(key, `${String(values[at]).slice(0, 99)}.`));
      }),
    ),
  /** For each of so many transactions of two keys: whether both keys have the same owners. */
  async haveSameOwners(count: number): Promise<boolean[]> {
    const owners: string[] = [];
    for (let i = 0; i < count; i++) {
      const replicas = await ringOf().replicas(`bench ${i}`);
      const peers = replicas.map(({ owner }) => owner?.peer ?? '');
      owners.push(peers.sort().join());
    }
    return owners.map((ofKey, i) => ofKey === owners[(i + 1) % count]);
  },

  /** Writes all these keys again and again for so long, each by a client of its own; nobody waits. */
  keepWriting(keys: readonly string[], forMs: number): void {
    const untilMs = performance.now() + forMs;
    const client = async (key: string): Promise<void> => {
      while (performance.now() < untilMs) await ringOf().put(key, 'x'.repeat(100));
    };
    for (const key of keys) void client(key);
  },
  /** Writes all these keys at once; the time that each took. */
  writeOnce: async (keys: readonly string[]) =>
    (await Promise.all(keys.map(key => timed(1, () => ringOf().put(key, 'mine'))))).flat(),

  /** So many clients that move money between random accounts, one transfer after the other. */
  async transfers(clientCount: number, forMs: number): Promise<Load> {
    const load = { committed: 0, runs: 0, failed: 0 };
    const untilMs = performance.now() + forMs;
    const account = () => `account ${Math.floor(Math.random() * ACCOUNT_COUNT)}`;
    const client = async (): Promise<void> => {
      while (performance.now() < untilMs) {
        const [from, to] = [account(), account()];
        if (from === to) continue;
        try {
          await ringOf().transaction(async tx => {
            load.runs += 1;
            const [a, b] = await Promise.all([tx.get(from), tx.get(to)]);
            tx.put(from, Number(a ?? 0) - 1);
            tx.put(to, Number(b ?? 0) + 1);
          });
          load.committed += 1;
        } catch (error) {
          if (!(error instanceof TabringError)) throw error;
          load.failed += 1;
        }
      }
    };
    await Promise.all(Array.from({ length: clientCount }, client));
    return load;
  },

  /** So many clients that write random keys of a thousand, one after the other. */
  async writes(clientCount: number, forMs: number): Promise<Load> {
    const load = { committed: 0, runs: 0, failed: 0 };
    const untilMs = performance.now() + forMs;
    const client = async (): Promise<void> => {
      while (performance.now() < untilMs) {
        const key = `written ${Math.floor(Math.random() * ACCOUNT_COUNT)}`;
        const isDone = await ringOf()
          .put(key, 'x'.repeat(100))
          .then(
            () => true,
            () => false,
          );
        if (!isDone) load.failed += 1;
        else if (performance.now() < untilMs) load.committed += 1;
      }
    };
    await Promise.all(Array.from({ length: clientCount }, client));
    return load;
  },

  /** Reads and writes in turn, some a second, until `stop`; how long each took. */
  useNow(): void {
    const times: { read: number[]; written: number[] } = { read: [], written: [] };
    const ended = new AbortController();
    const run = async () => {
      for (let i = 0; !ended.signal.aborted; i++) {
        const key = `own ${ringOf().id}`;
        const [list, call] =
          i % 2 === 0
            ? ([times.read, () => ringOf().get(key)] as const)
            : ([times.written, () => ringOf().put(key, i)] as const);
        list.push(...(await timed(1, call)));
        await new Promise(resolve => setTimeout(resolve, 50));
      }
      return times;
    };
    const done = run();
    window.stopUse = () => {
      ended.abort();
      return done;
    };
  },

  /** So many records at once. */
  async importAll(count: number): Promise<number> {
    const beganMs = performance.now();
    const records = Array.from({ length: count }, (_, i) => [`record ${i}`, { i }] as const);
    await Promise.all(records.map(([key, value]) => ringOf().put(key, value)));
    return performance.now() - beganMs;
  },

  /** When this page hears of each of so many changes of a key. */
  async hear(key: string, count: number): Promise<void> {
    const heard: number[] = [];
    window.heardMs = new Promise(resolve => {
      ringOf().observe<number>(key, value => {
        if (value === undefined || value < 0) return;
        heard[value] = nowMs();
        if (value === count - 1) resolve(heard);
      });
    });
    await ringOf().put(key, -1);
  },
  /** Changes the key so often, one after the other; when each was begun. */
  async tell(key: string, count: number): Promise<number[]> {
    const beganMs: number[] = [];
    for (let i = 0; i < count; i++) {
      beganMs.push(nowMs());
      await ringOf().put(key, i);
    }
    return beganMs;
  },
  /** One client that writes one key for so long: how often it did. */
  async writesOfOne(key: string, forMs: number): Promise<number> {
    const untilMs = performance.now() + forMs;
    let count = 0;
    while (performance.now() < untilMs) {
      await ringOf().put(key, count);
      count += 1;
    }
    return count;
  },

  gets: (count: number) => timed(count, i => ringOf().get(`bench ${i}`)),
  localGets: (count: number) =>
    timed(count, i => ringOf().get(`bench ${i}`, { consistency: 'local' })),
};

window.bench = bench;
const beganMs = performance.now();
const ring = await join();
window.benchRing = ring;
window.openedMs = performance.now();
window.joinMs = window.openedMs - beganMs;
await untilServing(ring);
window.servingMs = performance.now();
