import { computed, shallowRef, toValue, watchEffect, type MaybeRefOrGetter, type Ref } from 'vue';
import type { Links, LinksState } from '../services/links/index.ts';

/** The result of `useLinks`: each field of the list's state as a ref. */
export type LinksRefs = { readonly [Field in keyof LinksState]: Readonly<Ref<LinksState[Field]>> };

/** Follows the state of a list from `openLinks`, while the component or effect scope is active. */
export function useLinks(links: MaybeRefOrGetter<Links>): LinksRefs {
  const state = shallowRef(toValue(links).state);
  watchEffect(onCleanup => {
    onCleanup(toValue(links).subscribe(next => void (state.value = next)));
  });

  return {
    groups: computed(() => state.value.groups),
    name: computed(() => state.value.name),
    id: computed(() => state.value.id),
    ids: computed(() => state.value.ids),
    isPaired: computed(() => state.value.isPaired),
    hasPasskey: computed(() => state.value.hasPasskey),
    hasLostPairing: computed(() => state.value.hasLostPairing),
    error: computed(() => state.value.error),
  };
}
