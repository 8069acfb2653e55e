import { useState } from 'react';
import {
  RowsSource,
  type Collection,
  type Conditions,
  type LocalFirstOptions,
  type Query,
  type RowsOptions,
  type RowsState,
} from '../services/collections/index.ts';
import { useSnapshot } from './use-snapshot.ts';

/**
 * The rows of a query, or its first `size` ones; renders again when they change. The query may be created on each render. Pass null
 * while there is no ring.
 *
 * @example
 * ```tsx
 * import { useRows } from 'tabring/react';
 *
 * function Tasks({ owner }: { owner: string }) {
 *   const { rows } = useRows(tasks.where({ owner }).orderBy('title'), { size: 20 });
 *   return rows.map(task => <p key={task.id}>{task.title}</p>);
 * }
 * ```
 */
export function useRows<Row>(query: Query<Row> | null, options: RowsOptions = {}): RowsState<Row> {
  const [known, setKnown] = useState<RowsSource<Row> | null>(null);
  let source = known;
  if (query === null ? known !== null : !known?.isFor(query, options)) {
    source = query && new RowsSource(query, options, known);
    setKnown(source);
  }
  return useSnapshot(source, ({ state }) => state, RowsSource.LOADING);
}

/** The result of `useRow`. */
export interface RowState<Row> extends Omit<RowsState<Row>, 'rows' | 'hasMore' | 'pending'> {
  /** The row; undefined while it is being read, and when there is none. */
  readonly row: Row | undefined;
  /** Whether the row shows a write that is not committed yet. */
  readonly isPending: boolean;
}

/**
 * The row with this key; renders again when it changes. Pass null as the collection while there is no ring.
 * Without an id there is no row, and nothing is loading.
 */
export function useRow<Row, Input>(
  collection: Collection<Row, Input> | null,
  id: string | number | null | undefined,
  options: LocalFirstOptions = {},
): RowState<Row> {
  const hasId = id !== undefined && id !== null;
  const query = hasId ? collection?.where({ [collection.key]: id } as Conditions<Row>) : null;
  const { rows, isLoading, pending, isLocal, error } = useRows(query ?? null, {
    ...options,
    size: 1,
  });
  return {
    row: rows[0],
    isLoading: hasId && isLoading,
    isPending: pending.size > 0,
    isLocal,
    error,
  };
}
