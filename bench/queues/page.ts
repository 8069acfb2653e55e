import { Tabring } from '../../src/index.ts';
import { queue, type Consumer, type Queue } from '../../src/services/queues/index.ts';
import { partitionOf, type Head } from '../../src/services/queues/rows.ts';

declare global {
  interface Window {
    queuesBench: typeof bench | undefined;
  }
}

/** What the consumer has recorded of one sender. */
export type Tally = { next: number; missing: number; repeated: number };

/** With its number, a body has 100 bytes. */
type Body = readonly [number: number, text: string];
const TEXT = 'x'.repeat(94);
const OVERLOAD = { capacity: 2 ** 18, handlerMs: 10, concurrency: 8, tickMs: 100 };

const ring = await Tabring.join({ network: 'bench of queues', placement: 'spread' });
const sender = crypto.randomUUID().slice(0, 8);
const sleep = (delayMs: number): Promise<void> => new Promise(done => ring.after(delayMs, done));
const named = (name: string): Queue<Body> =>
  queue(ring, name, name === 'overload' ? { capacity: OVERLOAD.capacity } : {});

let consumer: Consumer | null = null;
const stream = { sent: 0, confirmed: 0, failed: 0, isOn: false, clients: Promise.resolve(0) };

/** Runs clients that each repeat a call while `isOn`, and resolves to the number of calls. */
async function repeat(clients: number, isOn: () => boolean, call: () => Promise<unknown>) {
  let count = 0;
  const client = async (): Promise<void> => {
    for (; isOn(); count++) await call();
  };
  await Promise.all(Array.from({ length: clients }, client));
  return count;
}

function during(durationMs: number): () => boolean {
  const endMs = performance.now() + durationMs;
  return () => performance.now() < endMs;
}

const bench = {
  isSettled(): boolean {
    const { activeCells, frozenCells, learningCells } = ring.snapshot().replicas;
    return activeCells > 0 && frozenCells + learningCells === 0;
  },

  isConsuming: (): boolean => (consumer?.lanes.length ?? 0) > 0,
  stats: (name: string) => named(name).stats(),
  laneBytes: async (name: string) => (await ring.partition(partitionOf(name, 0)).size()).bytes,
  stop: async (): Promise<void> => consumer?.stop(),

  work(name: string): void {
    const isSlow = name === 'overload';
    const handler = (): unknown => isSlow && sleep(OVERLOAD.handlerMs);
    consumer = named(name).work(handler, { concurrency: OVERLOAD.concurrency });
  },

  puts: (clients: number, durationMs: number): Promise<number> =>
    repeat(clients, during(durationMs), () =>
      ring.put(`key ${Math.floor(Math.random() * 1_000)}`, [0, TEXT]),
    ),

  sends: (name: string, clients: number, durationMs: number): Promise<number> =>
    repeat(clients, during(durationMs), () => named(name).send([0, TEXT])),

  /** One call at a time, in turns. A message is done when this tab hears of its acknowledgement. */
  async singles(name: string, count: number) {
    const times = { put: [] as number[], send: [] as number[], done: [] as number[] };
    let [done, onDone] = [-1, (): void => undefined];
    const next = (): Promise<void> => new Promise(resolve => (onDone = resolve));
    const stop = ring
      .partition<Head>(partitionOf(name, 0))
      .observe({ prefix: 'head/' }, ([row]) => {
        if (row?.value && row.value.counts.done > done) onDone();
        done = row?.value?.counts.done ?? done;
      });
    await next();
    for (let i = 0; i < count; i++) {
      await sleep(30);
      const putMs = performance.now();
      await ring.put(`key ${i}`, [0, TEXT]);
      times.put.push(performance.now() - putMs);
      await sleep(30);
      const [acknowledged, sendMs] = [next(), performance.now()];
      await named(name).send([0, TEXT]);
      times.send.push(performance.now() - sendMs);
      await acknowledged;
      times.done.push(performance.now() - sendMs);
    }
    stop();
    return times;
  },

  /** Tallies the messages of all tabs in transactions. */
  tally(name: string): void {
    consumer = named(name).transact(async ({ key, body: [number] }, tx) => {
      const tallies = tx.partition<Tally>(name);
      const tally = (await tallies.get(key)) ?? { next: 0, missing: 0, repeated: 0 };
      if (number < tally.next) tally.repeated += 1;
      else tally.missing += number - tally.next;
      tallies.put(key, { ...tally, next: Math.max(tally.next, number + 1) });
    });
  },

  /** Sends numbered messages until `endStream`. */
  startStream(name: string, clients: number): void {
    const send = (number: number): Promise<unknown> =>
      named(name)
        .send([number, TEXT], { key: sender })
        .then(
          () => (stream.confirmed = Math.max(stream.confirmed, number + 1)),
          () => (stream.failed += 1),
        );
    Object.assign(stream, { sent: 0, confirmed: 0, failed: 0, isOn: true });
    stream.clients = repeat(
      clients,
      () => stream.isOn,
      () => send(stream.sent++),
    );
  },

  streamed: () => ({ sender, confirmed: stream.confirmed, failed: stream.failed }),

  async endStream(): Promise<void> {
    stream.isOn = false;
    await stream.clients;
  },

  tallies: async (name: string) => (await ring.partition<Tally>(name).range()).entries,

  /** Sends at a fixed rate, whatever happens. Four messages of five are droppable. */
  async offer(perSecond: number, durationMs: number) {
    const counts = { stored: 0, dropped: 0, wronglyDropped: 0, failed: 0 };
    const send = async (number: number): Promise<void> => {
      const isDroppable = number % 5 > 0;
      const sending = named('overload').send([number, TEXT], { isDroppable });
      const result = await sending.catch(() => 'failed' as const);
      if (result === 'dropped') counts[isDroppable ? 'dropped' : 'wronglyDropped'] += 1;
      else counts[result === 'stored' ? 'stored' : 'failed'] += 1;
    };
    const sends: Promise<void>[] = [];
    for (const startMs = performance.now(); performance.now() - startMs < durationMs;) {
      await sleep(OVERLOAD.tickMs);
      const due = (perSecond * (performance.now() - startMs)) / 1_000;
      while (sends.length < due) sends.push(send(sends.length));
    }
    await Promise.all(sends);
    return counts;
  },
};

window.queuesBench = bench;
