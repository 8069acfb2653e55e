import { Tabring, type JoinOptions } from '../index.ts';

/* The rings that the components of a page share, for `useRing` of React and Vue. */

/** The result of `useRing`. */
export interface RingState {
  /** The ring; null until the tab has joined. */
  readonly ring: Tabring | null;
  /** Why the tab could not join; null otherwise. Components that are mounted later try again. */
  readonly error: unknown;
}

export const JOINING: RingState = { ring: null, error: null };

/**
 * Delay before the ring is left: a component that is mounted again, by StrictMode or after an edit, finds the same
 * ring.
 */
const LEAVE_AFTER_MS = 1_000;

/** One network, which all components of the page share. */
interface Membership {
  state: RingState;
  /** The options of the latest rendering, for their callbacks. */
  options: JoinOptions;
  readonly listeners: Set<() => void>;
  leaving: ReturnType<typeof setTimeout> | undefined;
}

/** Kept on `globalThis`, because hot reload replaces modules. */
const REGISTRY = Symbol.for('tabring/react');
const shared = globalThis as { [REGISTRY]?: Map<string, Membership> };
export const memberships = (shared[REGISTRY] ??= new Map<string, Membership>());

const storeIds = new WeakMap<object, number>();

/** Equal for options that share a ring. */
export function keyOf({ store, ...others }: JoinOptions): string {
  const isOwn = typeof store === 'object' && store !== null;
  if (isOwn && !storeIds.has(store)) storeIds.set(store, Math.random());
  return JSON.stringify(
    { ...others, signal: undefined, store: isOwn ? storeIds.get(store) : store },
    (_name, value: unknown) => {
      if (typeof value === 'function') return true;
      if (value instanceof Uint8Array) return [...value];
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
      return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
    },
  );
}

/** The options, with callbacks that call those of the latest rendering. */
function withLatestCallbacks(membership: Membership): JoinOptions {
  type Callbacks = Record<string, (...values: unknown[]) => unknown>;
  const callbacks = Object.entries(membership.options)
    .filter(([, value]) => typeof value === 'function')
    .map(([name]) => [
      name,
      (...values: unknown[]) => (membership.options as unknown as Callbacks)[name]?.(...values),
    ]);
  return { ...membership.options, ...Object.fromEntries(callbacks) };
}

/** Adds a component. Returns a function for its unmounting; the last component also leaves the ring. */
export function enter(key: string, options: JoinOptions, listener: () => void): () => void {
  const known = memberships.get(key);
  // A failed join is repeated, for all components that wait for it.
  const membership = known?.state.error === null ? known : join(key, options, known?.listeners);
  clearTimeout(membership.leaving);
  membership.listeners.add(listener);
  return () => {
    membership.listeners.delete(listener);
    if (membership.listeners.size > 0) return;
    // A component that was mounted later may have joined anew, after a failure.
    const current = memberships.get(key) ?? membership;
    current.leaving = setTimeout(() => leave(key, current), LEAVE_AFTER_MS);
  };
}

function join(key: string, options: JoinOptions, listeners = new Set<() => void>()): Membership {
  const membership: Membership = { state: JOINING, options, listeners, leaving: undefined };
  memberships.set(key, membership);
  const change = (state: RingState): void => {
    membership.state = state;
    for (const listener of membership.listeners) listener();
  };
  Tabring.join(withLatestCallbacks(membership)).then(
    ring => {
      if (memberships.get(key) === membership) return change({ ring, error: null });
      void ring.leave(); // All components were unmounted before it had joined.
    },
    (error: unknown) => change({ ring: null, error }),
  );
  return membership;
}

function leave(key: string, membership: Membership): void {
  if (memberships.get(key) === membership) memberships.delete(key);
  void membership.state.ring?.leave();
}
