import { throwImportFailure } from '../../../../kit/errors.ts';
import { environmentOf } from '../../support/environment.ts';
import { perStore, type PartitionStore } from '../../support/store.ts';

/** Loads a module once for each store. After a failure, the next call tries again. */
export function onDemand<Module>(
  load: () => Promise<Module>,
): (store: PartitionStore) => Promise<Module> {
  const loadings = perStore<{ done?: Promise<Module> }>();
  return store => {
    const loading = loadings(store, '', () => ({}));
    return (loading.done ??= environmentOf(store)
      .external(load())
      .catch((error: unknown) => {
        delete loading.done;
        return throwImportFailure(error);
      }));
  };
}

/** The pins. A tab needs them as soon as any tab has declared `files`. */
export const loadLedger = /* @__PURE__ */ onDemand(() => import('./ledger.ts'));
