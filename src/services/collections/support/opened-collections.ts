import { referencesOf } from '../model/constraints/constraint.ts';
import type { RowContext } from './backend.ts';
import { perStore, type PartitionStore } from './store.ts';

/** A reference that this page has declared. */
export interface DeclaredChild {
  /** The collection whose rows refer to others. */
  readonly context: RowContext;
  readonly field: string;
  readonly isCascade: boolean;
}

interface Opened {
  latest?: RowContext;
  /** By collection and field; the latest declaration counts. */
  readonly children: Map<string, DeclaredChild>;
}

const byName = /* @__PURE__ */ perStore<Opened>();
const namesOf = /* @__PURE__ */ perStore<EventTarget & { readonly names: Set<string> }>();

/** The names of the collections that this page has opened. It fires `change` when one is added. */
export function openedNames(store: PartitionStore): ReturnType<typeof namesOf> {
  return namesOf(store, '', () => Object.assign(new EventTarget(), { names: new Set<string>() }));
}

function openedOf(store: PartitionStore, name: string): Opened {
  return byName(store, name, () => ({ children: new Map() }));
}

/** Makes a collection known to those that it refers to. So a reference holds before its collection is first used. */
export function register(context: RowContext): void {
  const { store, name, indexes } = context;
  openedOf(store, name).latest = context;
  for (const { collection, field, onDelete } of referencesOf(indexes)) {
    const child = { context, field, isCascade: onDelete === 'cascade' };
    openedOf(store, collection).children.set(JSON.stringify([name, field]), child);
  }
  openedNames(store).names.add(name);
  openedNames(store).dispatchEvent(new Event('change'));
}

/** The collection of this name that the page has opened last. */
export function latestOpened(store: PartitionStore, name: string): RowContext | undefined {
  return openedOf(store, name).latest;
}

export function declaredChildren({ store, name }: RowContext): DeclaredChild[] {
  return [...openedOf(store, name).children.values()];
}
