import { perStore, type PartitionStore } from './store.ts';

/** Fires `change` when a name is added. */
export class OpenedNames extends EventTarget {
  readonly names = new Set<string>();

  add(name: string): void {
    this.names.add(name);
    this.dispatchEvent(new Event('change'));
  }
}

const namesOf = /* @__PURE__ */ perStore<OpenedNames>();

/** The names of the collections that this page has opened. */
export function openedNames(store: PartitionStore): OpenedNames {
  return namesOf(store, 'names', () => new OpenedNames());
}
