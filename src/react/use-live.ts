import { useEffect, useMemo, useRef, type DependencyList } from 'react';
import {
  live,
  Live,
  type LiveBindingOptions,
  type LiveFunction,
  type LiveState,
  type PartitionStore,
} from '../services/collections/index.ts';
import { useSnapshot } from './use-snapshot.ts';

/**
 * The result of a live function; renders again when it changes. It begins anew when the ring or a dependency changes, so
 * list the props and state that the function uses. Pass null while there is no ring or client.
 *
 * @example
 * ```tsx
 * import { useLive } from 'tabring/react';
 *
 * function TaskCount({ owner }: { owner: string }) {
 *   const { value } = useLive(ring, tx => tasks.in(tx).where({ owner }).count(), [owner]);
 *   return <p>{value}</p>;
 * }
 * ```
 */
export function useLive<Value>(
  ring: PartitionStore | null | undefined,
  read: LiveFunction<Value>,
  dependencies: DependencyList = [],
  { localFirst = false, keepValue = false }: LiveBindingOptions = {},
): LiveState<Value> {
  const shown = useRef<Live<Value> | null>(null);
  const source = useMemo(
    () =>
      ring ? live(ring, read, { localFirst, former: keepValue ? shown.current : null }) : null,
    [ring, localFirst, ...dependencies],
  );
  useEffect(() => void (shown.current = source), [source]);
  return useSnapshot(source, ({ state }) => state, Live.LOADING);
}
