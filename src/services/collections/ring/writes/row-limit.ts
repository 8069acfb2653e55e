import { codeOf, messageOf } from '../../../../kit/errors.ts';
import { CollectionError } from '../../model/errors.ts';
import type { StoreTransaction } from '../../support/store.ts';

/** The number of changes of rows in each transaction. */
const rowCounts = new WeakMap<StoreTransaction, number>();

export function countRow(tx: StoreTransaction): void {
  rowCounts.set(tx, (rowCounts.get(tx) ?? 0) + 1);
}

/** The ring names its limits in keys and ranges, which says little to the author of a change of rows. */
export function inRows(tx: StoreTransaction, cause: unknown): unknown {
  const [, amount, unit] =
    /^a transaction \w+ \w+ at most ([\d,.]+) (keys|ranges|MiB)/.exec(messageOf(cause)) ?? [];
  if (unit === undefined || codeOf(cause) !== 'invalid-argument') return cause;
  const limit =
    unit === 'MiB'
      ? `${amount} MiB of rows, each counted once more for every index`
      : unit === 'keys'
        ? `${amount} rows and index entries in all, which is enough for 1,000 rows with three indexes`
        : `${amount} queries and checks of constraints`;
  const text = `this transaction is full after ${rowCounts.get(tx) ?? 0} changed rows. The limit is ${limit}`;
  return new CollectionError('invalid-argument', `${text}: use several transactions`, { cause });
}
