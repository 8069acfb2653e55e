import {
  computed,
  shallowRef,
  toValue,
  triggerRef,
  watch,
  watchEffect,
  watchSyncEffect,
  type MaybeRefOrGetter,
  type Ref,
} from 'vue';
import type { ViewError } from '../kit/errors.ts';
import {
  live,
  Live,
  type LiveBindingOptions,
  type LiveFunction,
  type LiveState,
  type PartitionStore,
} from '../services/collections/index.ts';

/** The result of `useLive`. */
export interface LiveRefs<Value> {
  /** The latest result; undefined before the first. */
  readonly value: Readonly<Ref<Value | undefined>>;
  /** What the last run has thrown, or why the rows cannot be read now; null otherwise. */
  readonly error: Readonly<Ref<ViewError | null>>;
  /** True until the first run has returned or thrown. */
  readonly isLoading: Readonly<Ref<boolean>>;
  /** Whether `value` comes from the last known rows, and may be out of date. Only with `localFirst`. */
  readonly isLocal: Readonly<Ref<boolean>>;
}

/**
 * The result of a live function, while the component or effect scope is active. It begins anew when the ring changes, or
 * reactive state that the function reads before its first `await`. List what it reads later in `dependencies`, which
 * are watched deeply.
 *
 * ```ts
 * const { value: today } = useLive(client, tx => shifts.in(tx).where({ day: day.value }).all());
 * ```
 */
export function useLive<Value>(
  ring: MaybeRefOrGetter<PartitionStore | null | undefined>,
  read: LiveFunction<Value>,
  dependencies: readonly MaybeRefOrGetter<unknown>[] = [],
  { keepValue = false, ...options }: LiveBindingOptions = {},
): LiveRefs<Value> {
  const state = shallowRef<LiveState<Value>>(Live.LOADING);
  const restart = shallowRef();
  let former: Live<Value> | null = null;
  watch(
    () => dependencies.map(one => toValue(one)),
    () => triggerRef(restart),
    { deep: true },
  );
  watchEffect(onCleanup => {
    const store = toValue(ring);
    // Reading `restart` makes this effect run again when a dependency changes.
    void restart.value;
    if (!store) {
      state.value = Live.LOADING;
      former = null;
      return;
    }

    let stopTracking = (): void => {};
    // The function runs later and often, so each run has an effect of its own, which only notes what the run reads.
    const tracked: LiveFunction<Value> = tx => {
      let result: Promise<Value> | undefined;
      stopTracking();
      stopTracking = watchSyncEffect(() => {
        // First, so that Vue does not evaluate a computed collection again for a ring that has become null.
        toValue(ring);
        if (result) triggerRef(restart);
        else result = (async () => await read(tx))();
      });
      return result as Promise<Value>;
    };
    const source = live(store, tracked, { ...options, former });
    state.value = source.state;
    former = keepValue ? source : null;
    const stop = source.listen(() => (state.value = source.state));
    onCleanup(() => {
      stop();
      stopTracking();
    });
  });
  return {
    value: computed(() => state.value.value),
    error: computed(() => state.value.error),
    isLoading: computed(() => state.value.isLoading),
    isLocal: computed(() => state.value.isLocal ?? false),
  };
}
