import { expect } from 'chai';
import type { Tabring, Transaction, Value } from '../../../src/index.ts';
import type { Consumer, Queue, QueueStats } from '../../../src/services/queues/index.ts';
import { Simulation, type SimulationOptions } from '../../../src/simulation/index.ts';

export const JOIN = { network: 'queues', role: 'member' } as const;

export type Rings = readonly [Tabring, Tabring, Tabring, Tabring, ...Tabring[]];

/** Runs a test in virtual time, on a settled ring. With one tab, it costs next to nothing. */
export function withTabs(
  count: number,
  test: (rings: Rings, sim: Simulation) => Promise<void>,
  options: Partial<SimulationOptions> = {},
): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false, ...options });
  const run = async (): Promise<void> => {
    const rings: Tabring[] = [];
    while (rings.length < count) rings.push(await sim.join(JOIN));
    if (count > 1) await sim.sleep(4_000);
    await test(rings as unknown as Rings, sim);
  };
  return sim.drive(run, { withinMs: 3_600_000 });
}

/** Waits in virtual time, and fails after a minute. */
export async function until(sim: Simulation, isDone: () => unknown): Promise<void> {
  for (const startMs = sim.nowMs; !(await isDone());) {
    const waitedMs = sim.nowMs - startMs;
    expect(waitedMs, `waiting for ${String(isDone)}`).to.be.below(60_000);
    await sim.sleep(50 + waitedMs / 4);
  }
}

/** Resolves to the statistics once no message waits. */
export async function drained(sim: Simulation, queue: Pick<Queue, 'stats'>): Promise<QueueStats> {
  await until(sim, async () => (await queue.stats()).waiting === 0);
  return queue.stats();
}

export async function consuming(sim: Simulation, consumer: Consumer): Promise<Consumer> {
  await until(sim, () => consumer.lanes.length > 0);
  return consumer;
}

/** The code of the error that a call throws or rejects with. */
export async function codeOf(call: Promise<unknown> | (() => unknown)): Promise<unknown> {
  try {
    await (typeof call === 'function' ? call() : call);
    return 'no error';
  } catch (error) {
    return (error as { code?: unknown }).code ?? error;
  }
}

/** An effect that shows every repetition, and the order. */
export async function append(tx: Transaction, key: string, value: Value): Promise<void> {
  tx.put(key, [...((await tx.get<Value[]>(key)) ?? []), value]);
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

export const ignore = (): void => {};
export const forever = (): Promise<never> => new Promise(() => undefined);
