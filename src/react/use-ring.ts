import {
  useCallback,
  useEffect,
  useInsertionEffect,
  useLayoutEffect,
  useMemo,
  useReducer,
  useRef,
  useSyncExternalStore,
} from 'react';
import type { JoinOptions } from '../index.ts';
import {
  endListeners,
  enter,
  JOINING,
  keyOf,
  lacksSecret,
  logoutCount,
  memberships,
  type RingState,
} from '../kit/memberships.ts';
import { useStableStore } from './use-stable-store.ts';

export type { RingState };

/** On a server, React 18 warns of each layout effect. */
const useCommitEffect = typeof document === 'undefined' ? useEffect : useLayoutEffect;

/**
 * Joins a network, and closes the ring after the last component that uses it is unmounted and its edits are sent. Components with equal options
 * share one ring; other options give another ring. Callbacks, `label` and `signal` are not compared, and a `store` object is
 * compared by identity. If the component creates a new `store` on every render, the first one is used. Pass null while the
 * options are not known. It also waits while `secret` is undefined.
 *
 * It never gives a closed ring. After the ring's end, `ring` is null and `error` says why, such as `forgotten`.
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
  const options = given && !lacksSecret(given) ? { ...given, store } : null;
  const key = options ? keyOf(options) : '';
  const wish = useMemo(() => ({ logoutCount: logoutCount() }), [key]);
  const own = useRef(() => {});
  const listen = useCallback(
    (listener: () => void) => {
      if (!options) return () => {};
      own.current = listener;
      const membership = enter(key, options, listener, { wish });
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
  useOpenRing(key);
  return useSyncExternalStore(listen, state, () => JOINING);
}

/**
 * Keeps a closed ring from the component's effects. `<Activity>` ends the subscription of a component that it hides, so
 * the ring closes. When it shows the component again, it runs the effects of the last rendering, and does not render first.
 */
function useOpenRing(key: string): void {
  const [, render] = useReducer((count: number) => count + 1, 0);

  // Only an insertion effect lasts while the component is hidden.
  useInsertionEffect(() => {
    const onEnd = (ended: string): void => {
      if (ended === key) render();
    };
    endListeners.add(onEnd);
    return () => void endListeners.delete(onEnd);
  }, [key]);

  // The ring must not close between the commit and the effects, one of which subscribes.
  useCommitEffect(() => memberships.get(key)?.postponeClose(), [key]);
}
