import { RingBackend } from '../ring/ring-backend.ts';
import type { RowContext, Use } from '../support/backend.ts';
import type { PartitionStore } from '../support/store.ts';

const load = () => import('../ring/ring-backend.ts');

const modules = new WeakMap<PartitionStore, ReturnType<typeof load>>();

/** The backend of a peer. Its code is a file of its own, which a client never loads. */
export function useRing(context: RowContext): Use<RingBackend> {
  const { store, environment } = context;
  // Now, while the page's server still has this release. The first call tries again, and reports a failure.
  load().catch(() => {});
  return work => {
    let module = modules.get(store);
    if (!module) {
      modules.set(store, (module = environment.external(load())));
      module.catch(() => modules.delete(store)); // The callers hear why, and the next call tries again.
    }
    return module.then(({ ringOf }) => work(ringOf(context)));
  };
}
