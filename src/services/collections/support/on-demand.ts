import { imported } from '../../../kit/errors.ts';
import { environmentOf } from './environment.ts';
import type { PartitionStore } from './store.ts';

/**
 * Creates the loader of a module. It loads once for each store, so that a simulation waits for it in the same way in
 * every run. It rejects with `TabringError` `unreachable`, and the next call tries again.
 */
export function onDemand<Module>(
  load: () => Promise<Module>,
): (store: PartitionStore) => Promise<Module> {
  const loadings = new WeakMap<PartitionStore, Promise<Module>>();
  return store => {
    let loading = loadings.get(store);
    if (!loading) {
      loading = environmentOf(store).external(imported(load()));
      loadings.set(store, loading);
      loading.catch(() => loadings.delete(store)); // The callers get the error.
    }
    return loading;
  };
}
