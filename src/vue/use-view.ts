import { computed, shallowRef, toValue, watchEffect, type MaybeRefOrGetter, type Ref } from 'vue';
import type { ViewError } from '../kit/errors.ts';
import { bindView, UNOPENED } from '../services/views/bind-view.ts';
import type { View, ViewOptions, ViewStatus } from '../services/views/index.ts';

/** The result of `useView`. */
export interface ViewRefs {
  /** Null until there are rows, and after the link has ended. */
  readonly view: Readonly<Ref<View | null>>;
  /** The view's status: `connecting` while it opens. */
  readonly status: Readonly<Ref<ViewStatus>>;
  /** When the rows were published, by the clock of that member; null while there are none. */
  readonly publishedAtMs: Readonly<Ref<number | null>>;
  /** Whether the members may have later rows, which they could not publish. */
  readonly isOutdated: Readonly<Ref<boolean>>;
  /** Why the view is offline or has ended; null otherwise. */
  readonly error: Readonly<Ref<ViewError | null>>;
}

/**
 * Opens a read link while the component or effect scope is active, and anew when an option changes. It keeps trying while
 * the server does not answer. Its code loads with the first use. Pass null while the options are not known.
 */
export function useView(options: MaybeRefOrGetter<ViewOptions | null | undefined>): ViewRefs {
  const state = shallowRef(UNOPENED);
  // A getter may return equal options in a new object.
  const wanted = computed<ViewOptions | null>(former => {
    const given = toValue(options);
    if (!given) return null;
    const { signaling, secret } = given;
    const isSame = former && former.signaling === signaling && former.secret === secret;
    return isSame ? former : { signaling, secret };
  });
  watchEffect(onCleanup => {
    state.value = UNOPENED;
    if (wanted.value) onCleanup(bindView(wanted.value, next => void (state.value = next)));
  });
  return {
    view: computed(() => state.value.view),
    status: computed(() => state.value.status),
    publishedAtMs: computed(() => state.value.publishedAtMs),
    isOutdated: computed(() => state.value.isOutdated),
    error: computed(() => state.value.error),
  };
}
