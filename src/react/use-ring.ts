import { useCallback, useEffect, useRef, useSyncExternalStore } from 'react';
import type { JoinOptions } from '../index.ts';
import { enter, JOINING, keyOf, memberships, type RingState } from '../kit/memberships.ts';
import { useStableStore } from './use-stable-store.ts';

export type { RingState };

/**
 * Joins a network, and closes the ring after the last component that uses it is unmounted and its edits are sent. Components with equal options
 * share one ring; other options give another ring. Callbacks, `label` and `signal` are not compared, and a `store` object is
 * compared by identity. If the component creates a new `store` on every render, the first one is used. Pass null while the
 * options are not known.
 *
 * @example
 * ```tsx
 * import { useRing } from 'tabring/react';
 *
 * function App() {
 *   const { ring, error } = useRing({ network: 'my-app', signaling: '/signaling' });
 *   if (error) return <p>{error.message}</p>;
 *   return <p>{ring ? 'Ready' : 'Joining…'}</p>;
 * }
 * ```
 */
export function useRing(given: JoinOptions | null | undefined): RingState {
  const store = useStableStore(given?.store, given ? keyOf({ ...given, store: undefined }) : '');
  const options = given && { ...given, store };
  const key = options ? keyOf(options) : '';
  const own = useRef(() => {});
  const listen = useCallback(
    (listener: () => void) => {
      if (!options) return () => {};
      own.current = listener;
      const membership = enter(key, options, listener);
      return () => membership.remove(listener);
    },
    [key],
  );
  const state = (): RingState => {
    const membership = memberships.get(key);
    // `enter` replaces a ring that has ended after its last component.
    return membership && (membership.isUsed || !membership.isOver) ? membership.state : JOINING;
  };
  useEffect(() => {
    if (options) memberships.get(key)?.update(own.current, options);
  });
  return useSyncExternalStore(listen, state, () => JOINING);
}
