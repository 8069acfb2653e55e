import type { RowId, StoredRow } from '../../model/index-entry.ts';
import type { OperationContext } from '../operation-context.ts';
import type { StoreTransaction } from '../../support/store.ts';

/** What one call has made of a row; undefined where there is none. */
export interface RowChange {
  /** The collection that the row is in. */
  readonly context: OperationContext;
  readonly id: RowId;
  readonly before: StoredRow | undefined;
  readonly after: StoredRow | undefined;
}

const recorded = new WeakMap<StoreTransaction, RowChange[]>();

/** From now on the list has whatever is done to rows in this transaction, in its order. */
export function recordChanges(tx: StoreTransaction): readonly RowChange[] {
  const changes: RowChange[] = [];
  recorded.set(tx, changes);
  return changes;
}

/** Where changes of the transaction are to be noted; undefined when nobody wants to know. */
export function changesOf(tx: StoreTransaction): RowChange[] | undefined {
  return recorded.get(tx);
}

/** What takes all of it back, the last one first: on the way no two rows ever share a unique value. */
export function inverse(changes: readonly RowChange[]): readonly RowChange[] {
  return changes
    .toReversed()
    .map(({ before, after, ...row }) => ({ ...row, before: after, after: before }));
}
