import type { Environment } from '../../../../../index.ts';
import type { StoredRow } from '../../../model/values/stored-row.ts';
import type { Copy } from '../copy/copy.ts';
import type { Settlement } from '../disk/disk.ts';
import { readActions, readRejected } from '../disk/lists.ts';
import { idOf, type Meta, type Rejection, type SavedAction } from '../disk/records.ts';
import { Revision, type Revise } from '../disk/revision.ts';
import type { Inserts, Review } from './revisers.ts';

interface Known {
  readonly meta: Meta | null;
  readonly actions: readonly SavedAction[];
  readonly rejected: readonly Rejection[];
}

/** The step that runs these reviews, by the names of their collections, on the outbox as the disk has it then. */
export function reviewing(
  reviews: Iterable<readonly [name: string, review: Review]>,
  known: Known,
  copies: readonly Copy[],
  environment: Environment,
  settlement?: Pick<Settlement, 'lineage' | 'actions' | 'rejections'>,
): Revise {
  return async (tx, stored) => {
    let meta = stored;
    const before = known.meta?.browser === meta.browser ? known.meta : null;
    const [{ from, actions }, rejected] = await Promise.all([
      readActions(tx, meta, before),
      readRejected(tx, meta, { meta: before, rejected: known.rejected }),
    ]);
    const cancelled = new Set(meta.cancelled);
    const pending = [...known.actions.filter(({ position }) => position < from), ...actions].filter(
      action => action.position > stored.settled && !cancelled.has(idOf(action)),
    );
    const failed = new Set(settlement?.rejections.map(({ action }) => action));
    for (const [name, review] of reviews) {
      const isOwn = (action: SavedAction): boolean =>
        action.kind === 'row' && action.group === name && action.name === 'insert';
      const copy = copies.find(one => one.name === name && one.hasCopy);
      const changed = settlement && copy;
      const inserts: Inserts = {
        pending: pending.filter(isOwn),
        committed: settlement?.actions.filter(one => isOwn(one) && !failed.has(one)) ?? [],
        rejected: rejected.filter(({ action }) => isOwn(action)),
        // Another tab may have settled actions whose rows this tab has not read yet.
        rows: copy && (settlement ?? before?.settled === meta.settled) ? copy.stored : null,
        gained: [...(changed?.unsaved.values() ?? [])].filter((row): row is StoredRow => !!row),
        lost: changed?.lost ?? [],
        isMoved: !!changed && changed.lineage !== null && changed.lineage !== settlement.lineage,
      };
      const revision = new Revision(tx, meta, name, environment);
      review(inserts, revision);
      ({ meta } = revision);
    }
    return meta;
  };
}
