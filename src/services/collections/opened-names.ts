import { perStore, type PartitionStore } from './store.ts';

const namesOf = /* @__PURE__ */ perStore<Set<string>>();

/** The names of the collections that this page has opened. A ring cannot list its keys, so it has no such list. */
export function openedNames(store: PartitionStore): Set<string> {
  return namesOf(store, 'names', () => new Set());
}
