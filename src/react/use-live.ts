import { useMemo, type DependencyList } from 'react';
import {
  live,
  Live,
  type LiveFunction,
  type LiveState,
  type LocalFirstOptions,
  type PartitionStore,
} from '../services/collections/index.ts';
import { useSnapshot } from './use-snapshot.ts';

/**
 * The result of a live function; renders again when it changes. It begins anew when the ring or a dependency changes, so
 * list the props and state that the function uses. Pass null while there is no ring or client:
 *
 * ```tsx
 * const { value, isLoading, error } = useLive(ring, tx => shifts.in(tx).where({ day }).all(), [day]);
 * ```
 */
export function useLive<Value>(
  ring: PartitionStore | null | undefined,
  read: LiveFunction<Value>,
  dependencies: DependencyList = [],
  { localFirst = false }: LocalFirstOptions = {},
): LiveState<Value> {
  const source = useMemo(
    () => (ring ? live(ring, read, { localFirst }) : null),
    [ring, localFirst, ...dependencies],
  );
  return useSnapshot(source, ({ state }) => state, Live.LOADING);
}
