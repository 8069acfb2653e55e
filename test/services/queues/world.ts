import type { Tabring, Transaction, Value } from '../../../src/index.ts';
import { sharedTime } from '../../../src/kit/time/index.ts';
import type { Consumer, Queue, QueueStats } from '../../../src/services/queues/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { until, withRings, type Rings, type WorldOptions } from '../../support/world.ts';

export { codeOf } from '../../support/errors.ts';
export { JOIN, until, type Rings } from '../../support/world.ts';

const skipped = new WeakMap<Simulation, number>();

/** Runs a test in virtual time, on a settled ring. With one tab, it costs next to nothing. */
export function withTabs(
  count: number,
  test: (rings: Rings, sim: Simulation) => Promise<void>,
  options: WorldOptions = {},
): Promise<void> {
  return withRings(
    { count, settleMs: count > 1 ? 4_000 : 0, withinMs: 3_600_000, ...options },
    test,
  );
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

/** Sets the clocks of all these tabs forward, which costs far less than sleeping for that time. */
export async function skipTime(
  sim: Simulation,
  rings: readonly Tabring[],
  ms: number,
): Promise<void> {
  const offsetMs = (skipped.get(sim) ?? 0) + ms;
  skipped.set(sim, offsetMs);
  await sim.sleep(500);
  for (const ring of rings) sim.setClockOffset(ring, offsetMs);
  await Promise.all(rings.map(ring => sharedTime(ring).ready()));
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
