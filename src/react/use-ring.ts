import { useCallback, useEffect, useSyncExternalStore } from 'react';
import type { JoinOptions } from '../index.ts';
import { enter, JOINING, keyOf, memberships, type RingState } from '../kit/memberships.ts';
import { useStableStore } from './use-stable-store.ts';

export type { RingState };

/**
 * Joins a network, and leaves it after the last component that uses it is unmounted. Components with equal options
 * share one ring; other options give another ring. Callbacks and `signal` are not compared, and a `store` object is
 * compared by identity. If the component creates a new `store` on every render, the first one is used.
 */
export function useRing(given: JoinOptions): RingState {
  const store = useStableStore(given.store, keyOf({ ...given, store: undefined }));
  const options = { ...given, store };
  const key = keyOf(options);
  const listen = useCallback((listener: () => void) => enter(key, options, listener), [key]);
  const state = (): RingState => memberships.get(key)?.state ?? JOINING;
  useEffect(() => {
    const membership = memberships.get(key);
    if (membership) membership.options = options;
  });
  return useSyncExternalStore(listen, state, () => JOINING);
}
