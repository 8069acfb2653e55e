import { computed, shallowRef, toValue, watchEffect, type MaybeRefOrGetter, type Ref } from 'vue';
import type { JoinOptions, Tabring, TabringError } from '../index.ts';
import type { ViewError } from '../kit/errors.ts';
import { enter, JOINING, keyOf, lacksSecret, logoutCount } from '../kit/memberships.ts';

/** The result of `useRing`. */
export interface RingRefs {
  /** The ring; null until the tab has joined, and after the ring has ended. */
  readonly ring: Readonly<Ref<Tabring | null>>;
  /** Why the tab could not join, or why the ring has ended; null otherwise. It stays while a join that may succeed later is repeated. */
  readonly error: Readonly<Ref<ViewError | null>>;
  /** Why the join has to wait, as `onObstacle` gets it: for example `data-away`. Undefined unless it waits. */
  readonly obstacle: Readonly<Ref<TabringError | undefined>>;
}

/**
 * Joins a network, and closes the ring after the last component that uses it is unmounted and its edits are sent. Components with equal options share
 * one ring; other options give another ring. Pass null while the options are not known. It also waits while `secret` is undefined.
 */
export function useRing(options: MaybeRefOrGetter<JoinOptions | null | undefined>): RingRefs {
  const state = shallowRef(JOINING);
  let wish = { key: '', logoutCount: 0 };
  watchEffect(onCleanup => {
    const value = toValue(options);
    const given = value && !lacksSecret(value) ? value : null;
    const key = given ? keyOf(given) : '';
    // The effect also runs again with equal options, which are no new login.
    if (key !== wish.key) wish = { key, logoutCount: logoutCount() };
    state.value = JOINING;
    if (!given) return;
    const show = (): void => void (state.value = membership.state);
    const membership = enter(key, { ...given }, show, { wish });
    onCleanup(() => membership.remove(show));
    show();
  });
  return {
    ring: computed(() => state.value.ring),
    error: computed(() => state.value.error),
    obstacle: computed(() => state.value.obstacle),
  };
}
