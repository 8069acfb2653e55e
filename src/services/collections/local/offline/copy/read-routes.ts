/** What decides where a read of an offline collection is answered. */
export interface ReadFacts {
  /** The store is closed, so that the call rejects as for any collection; or the rows are too many for a copy. */
  readonly isWithoutCopy: boolean;
  /** The caller has passed `consistency: 'linearizable'`. */
  readonly isLinearizable: boolean;
  /** The caller has passed `optimistic: true`. */
  readonly isOptimistic: boolean;
  /** A client asks for a page. Its gateway keeps the copy current, so the page needs no round trip. */
  readonly isPaged: boolean;
  /** The query may find writes of this browser that were not committed in time. */
  readonly isBehind: boolean;
  /** The copy is refused, or complete. A refused one answers with its error. */
  readonly hasCopy: boolean;
  readonly isOnline: boolean;
  /** The first round of this visit has not ended, so the copy may be as old as the last visit. */
  readonly isConnecting: boolean;
}

/** `current copy` is marked as local only while there is no connection. `either`: the copy, unless the network answers soon. */
export type Route = 'network' | 'either' | 'copy' | 'current copy';

/** The first fact that holds decides. */
const ROUTES: readonly (readonly [holds: (facts: ReadFacts) => boolean, route: Route])[] = [
  [facts => facts.isWithoutCopy, 'network'],
  [facts => facts.isLinearizable, 'network'],
  [facts => facts.isOptimistic, 'current copy'],
  [facts => facts.isPaged && !(facts.isConnecting && facts.hasCopy), 'current copy'],
  [facts => facts.isBehind, 'copy'],
  [facts => !facts.hasCopy, 'network'],
  [facts => facts.isOnline || facts.isConnecting, 'either'],
];

export function routeOf(facts: ReadFacts): Route {
  return ROUTES.find(([holds]) => holds(facts))?.[1] ?? 'copy';
}
