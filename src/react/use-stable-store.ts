import { useState } from 'react';
import type { JoinOptions } from '../index.ts';

type Store = JoinOptions['store'];

interface State {
  /** The other options. When they change, the component needs a new ring anyway. */
  readonly key: string;
  readonly store: Store;
  /** A different store that one render has passed. */
  readonly candidate?: Store;
  readonly isInline?: boolean;
}

/**
 * The store to join with. An object that is created on every render would cause a join, and the join another render,
 * without end. So a new object is used only if an immediate second render passes it again.
 */
export function useStableStore(store: Store, key: string): Store {
  const [known, setKnown] = useState<State>({ key, store });
  const next = advance(known, store, key);
  if (next !== known) setKnown(next);
  return next.store;
}

function advance(known: State, store: Store, key: string): State {
  if (key !== known.key) return { key, store };
  if (store === known.store) return known;
  if (typeof store !== 'object' || typeof known.store !== 'object') return { key, store };
  if (known.isInline) return known;
  if (known.candidate === undefined) return { ...known, candidate: store };
  return store === known.candidate ? { key, store } : { ...known, isInline: true };
}
