import { pushTo } from '../kernel/machine.ts';
import { partitionOf } from '../replication/content/partition-key.ts';
import type { TransactionPrepare } from './transaction-message.ts';

type Prepared = Pick<TransactionPrepare, 'plan' | 'values'>;
type Value = Prepared['values'][number];

/** The values of a prepare, indexed so that a vote on one item need not search all others. */
export type PreparedValues = {
  readonly byItem: ReadonlyMap<number, Value>;
  readonly byPartition: ReadonlyMap<string, readonly Value[]>;
  readonly hasDeletion: boolean;
};

const indexed = new WeakMap<Prepared['values'], PreparedValues>();

export function valuesOf({ plan, values }: Prepared): PreparedValues {
  const known = indexed.get(values);
  if (known) return known;
  const byItem = new Map<number, Value>();
  const byPartition = new Map<string, Value[]>();
  for (const written of values) {
    if (!byItem.has(written.item)) byItem.set(written.item, written);
    const partition = partitionOf(plan.items[written.item]?.key ?? '');
    if (partition !== null) pushTo(byPartition, partition, written);
  }
  const index = { byItem, byPartition, hasDeletion: values.some(one => one.value === null) };
  indexed.set(values, index);
  return index;
}
