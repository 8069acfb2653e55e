import { utf8Length } from '../../core/kernel/bytes.ts';
import { partitionOf } from '../../core/replication/content/partition-key.ts';
import { BATCH_ROWS_MAX } from '../../core/replication/locks/written.ts';
import type { CommitItem } from '../../core/transaction/transaction-contract.ts';
import { invalid } from '../arguments.ts';

type Row = readonly [element: string, value: Uint8Array];

/** The rows that one run of a transaction has passed to `insertAll`, by partition. */
export class TransactionBatches {
  readonly #rows = new Map<string, ReadonlyMap<string, Uint8Array>>();
  #rowCount = 0;

  /** The number of partitions. Each is one item of the commit. */
  get count(): number {
    return this.#rows.size;
  }

  /** The size of the rows in a message. Their keys count, too: there may be thousands. */
  static bytesOf(rows: readonly Row[]): number {
    return rows.reduce((sum, [element, value]) => sum + utf8Length(element) + value.length, 0);
  }

  /** Throws `invalid-argument`, and adds nothing, if the rows cannot be a batch. */
  add(partition: string, rows: readonly Row[]): void {
    const values = new Map(rows);
    if (this.#rows.has(partition)) {
      throw invalid('a transaction can call insertAll only once for each partition');
    }
    if (values.size < rows.length) throw invalid('the sort keys of insertAll must all differ');
    if (this.#rowCount + rows.length > BATCH_ROWS_MAX) {
      throw invalid(`a transaction can pass at most ${BATCH_ROWS_MAX} rows to insertAll`, {
        name: 'transaction-rows',
        max: BATCH_ROWS_MAX,
      });
    }
    this.#rowCount += rows.length;
    this.#rows.set(partition, values);
  }

  /** Throws `invalid-argument` if one of the transaction's other items is such a row, or a range of its partition. */
  items(others: readonly CommitItem[]): CommitItem[] {
    for (const { key } of this.count > 0 ? others : []) {
      const partition = partitionOf(key) ?? '';
      const rows = this.#rows.get(partition);
      if (rows && (key === partition || rows.has(key.slice(partition.length)))) {
        throw invalid(
          'a transaction must not read or write the rows that it passes to insertAll, or read a range of their partition',
        );
      }
    }
    return [...this.#rows].map(([partition, rows]) => {
      const batch = { elements: [...rows.keys()], values: [...rows.values()] };
      return { key: partition + batch.elements[0], base: null, value: undefined, batch };
    });
  }
}
