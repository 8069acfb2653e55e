import { loadedEngine, withEngine } from '../local/offline/on-demand.ts';
import { revisers, type Review, type Reviser } from '../local/offline/outbox/revisers.ts';
import type { PartitionStore } from '../support/store.ts';

/* What shared text needs of the outbox. Not part of the package's API. */

export { failureOf } from '../local/offline/disk/failures.ts';
export type { Failure, Rejection, SavedAction } from '../local/offline/disk/records.ts';
export type { Revision } from '../local/offline/disk/revision.ts';
export type { Inserts, Reviser } from '../local/offline/outbox/revisers.ts';
export { remoteOf } from '../local/remote.ts';
export { isSameValue } from '../../../kit/same-value.ts';

export function setReviser<Row>(store: PartitionStore, name: string, reviser: Reviser<Row>): void {
  revisers.set(
    store,
    (revisers.get(store) ?? new Map<string, Reviser>()).set(name, reviser as Reviser),
  );
}

/** Like `Outbox.listen`, but the outbox does not count as observed. So the application still hears of its rejections. */
export function listenToOutbox(store: PartitionStore, listener: () => void): () => void {
  let stop: (() => void) | null | undefined;
  withEngine(store, engine => {
    if (stop === null) return;
    stop = engine.listeners.add(listener);
    listener();
  }).catch(() => {}); // The collection reports that the code has failed to load.
  return () => {
    stop?.();
    stop = null;
  };
}

/** Rewrites the inserts of a collection in the outbox. */
export function revise<Row>(
  store: PartitionStore,
  name: string,
  review: Review<Row>,
): Promise<void> {
  return withEngine(store, engine => engine.revise(name, review as Review));
}

/** The lineage that the offline copy of a collection is from; null while there is none. */
export function originOf(store: PartitionStore, name: string): string | null {
  return loadedEngine(store)?.tables.get(name)?.origin ?? null;
}
