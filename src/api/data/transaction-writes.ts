import { partitionOf } from '../../core/replication/content/partition-key.ts';

type Written = Uint8Array | null;

/** What one run of a transaction has written, by key; null deletes. */
export class TransactionWrites extends Map<string, Written> {
  readonly #byPartition = new Map<string, Map<string, Written>>();

  override set(key: string, value: Written): this {
    const partition = partitionOf(key);
    if (partition !== null) {
      const own = this.#byPartition.get(partition) ?? new Map<string, Written>();
      this.#byPartition.set(partition, own.set(key, value));
    }
    return super.set(key, value);
  }

  /** The writes to one partition: a read of its range need not search all others. */
  in(partition: string): ReadonlyMap<string, Written> {
    return this.#byPartition.get(partition) ?? new Map();
  }
}
