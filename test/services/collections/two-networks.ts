import type { PartitionStore } from '../../../src/services/collections/support/store.ts';
import type { Random } from '../../../src/simulation/world/random.ts';
import type { MemoryStore } from './memory-store.ts';
import { clock } from './tasks.ts';

/** A tab of a network, which may become one of another. */
export class MovingTab implements PartitionStore {
  readonly environment = clock.environment;
  #store: MemoryStore;
  /** Each begins an observation anew. */
  readonly #beginnings = new Set<() => void>();

  constructor(store: MemoryStore) {
    this.#store = store;
  }

  /** Observers are told what is there, as on a ring. */
  moveTo(store: MemoryStore): void {
    this.#store = store;
    for (const begin of this.#beginnings) begin();
  }

  partition: PartitionStore['partition'] = name => ({
    get: (sortKey, options) => this.#store.partition(name).get(sortKey, options),
    range: range => this.#store.partition(name).range(range),
    observe: (range, observer) => {
      let stop = (): void => {};
      const begin = (): void => {
        stop();
        stop = this.#store.partition(name).observe(range, observer);
      };
      begin();
      this.#beginnings.add(begin);
      return () => {
        this.#beginnings.delete(begin);
        stop();
      };
    },
  });

  transaction: PartitionStore['transaction'] = (work, options) =>
    this.#store.transaction(work, options);
}

/** Puts back what one network has into the one that stays, item by item, in any order; there, what is there stays. */
export async function putBack(from: MemoryStore, into: MemoryStore, random: Random): Promise<void> {
  const items: { readonly name: string; readonly key: string }[] = [];
  for (const name of from.partitionNames()) {
    const { entries } = await from.partition(name).range({ limit: 1_000 });
    items.push(...entries.map(([key]) => ({ name, key })));
  }
  const order = new Map(items.map(item => [item, random.next()]));
  for (const { name, key } of items.toSorted((a, b) => order.get(a)! - order.get(b)!)) {
    const value = await from.partition(name).get(key);
    await into.transaction(async tx => {
      const partition = tx.partition(name);
      if (value === undefined || (await partition.get(key)) !== undefined) return;
      partition.put(key, value);
    });
  }
}
