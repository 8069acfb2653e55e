import type { Tabring } from '../../../index.ts';
import { asService } from '../../../kit/transactions.ts';
import type { PartitionStore, StoreCallOptions, StoreTransaction } from '../support/store.ts';
import { digitsOf, LAST, timeOf } from './entries.ts';
import type { HistoryPage } from './types.ts';

/*
 * An eviction leaves a mark whose key is the id of the newest entry that it has dropped. It replaces the earlier marks.
 * Two sides of a fork write different keys or the same value, so their merge has no conflict.
 */
const MARKS = 'tabring/history/dropped';

type Dropped = Pick<HistoryPage, 'droppedUntilMs'>;

/** Notes that the entries up to this one are dropped. */
export async function markDropped(tx: StoreTransaction, id: string): Promise<void> {
  const marks = tx.partition(MARKS);
  const { entries: earlier } = await marks.range({ to: id });
  for (const [key] of earlier) marks.delete(key);
  marks.put(id, true);
}

/** Deletes the marks of entries that would have expired by now. */
export async function forgetDropped(
  ring: Tabring,
  cutoffMs: number,
  options: StoreCallOptions,
): Promise<void> {
  const range = { to: digitsOf(cutoffMs), ...options };
  const { entries: expired } = await ring.partition(MARKS).range(range);
  if (expired.length === 0) return;

  await asService(ring).transaction(async tx => {
    for (const [key] of expired) tx.partition(MARKS).delete(key);
  }, options);
}

export async function readDropped(
  store: PartitionStore,
  options: StoreCallOptions,
): Promise<Dropped> {
  const { entries } = await store.partition(MARKS).range({ reverse: true, limit: 1, ...options });
  return droppedOf(entries.map(([id]) => id));
}

/** Calls back at once, and after each change, until the signal fires. */
export function observeDropped(
  store: PartitionStore,
  signal: AbortSignal,
  observer: (dropped: Dropped) => void,
): void {
  const ids = new Set<string>();
  store.partition(MARKS).observe(
    { to: LAST },
    changes => {
      for (const { sortKey, value } of changes) {
        if (value === undefined) ids.delete(sortKey);
        else ids.add(sortKey);
      }
      observer(droppedOf([...ids]));
    },
    { signal },
  );
}

function droppedOf(ids: readonly string[]): Dropped {
  return ids.length === 0 ? {} : { droppedUntilMs: Math.max(...ids.map(timeOf)) };
}
