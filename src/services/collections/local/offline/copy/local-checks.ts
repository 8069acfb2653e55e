import {
  changedInterval,
  overlapError,
  overlaps,
  rulesOf,
  storedIntervalOf,
} from '../../../model/constraints/intervals.ts';
import type { RowId, StoredRow } from '../../../model/index-entry.ts';
import { encodeKey } from '../../../model/sort-key.ts';
import type { RowContext } from '../../../support/backend.ts';
import { latestVersion } from '../../../support/latest-version.ts';
import { declaredChildren } from '../../../support/opened-collections.ts';
import type { RowChange } from '../../../support/row-changes.ts';
import { searchOfPrefixes, type RowSearch } from './find-rows.ts';

/*
 * What a run on local rows knows of `noOverlap` and `references`. A copy may be behind, or have only the rows that its
 * user may read. So a missing row proves nothing, and references are checked only by the commit.
 */

/** The local rows that meet a search; null if there is no copy. */
export type LocalFilter = (context: RowContext, search: RowSearch) => readonly StoredRow[] | null;

/** Throws `overlap` or `invalid-row`, so that an offline write is refused at once. */
export function checkLocalOverlaps(
  filter: LocalFilter,
  { context, id, before, after }: RowChange,
): void {
  const latest = latestVersion(context.store, context.name);
  const isBehind = latest !== undefined && latest.version > context.validator.version;
  for (const declared of rulesOf(context.indexes)) {
    // Once the end is renamed, all upgraded rows would look endless.
    const isLost = isBehind && !latest.fields.includes(declared.to);
    const rule = isLost ? { ...declared, openEnd: false } : declared;
    const interval = changedInterval(rule, before, after);
    if (!interval) continue;
    const isRival = (row: StoredRow): boolean =>
      row[context.key] !== id && overlaps(interval, storedIntervalOf(rule, row));
    const search = searchOfPrefixes([...rule.equal, rule.from], [interval.group], isRival);
    const [other] = filter(context, search) ?? [];
    if (other) throw overlapError(rule, id, other[context.key] as RowId);
  }
}

/**
 * Calls `remove` for the local rows that the deletion of this row cascades to. Returns false if a collection that may
 * have such rows has no copy.
 */
export function cascadeLocally(
  filter: LocalFilter,
  root: Pick<RowChange, 'context' | 'id'>,
  remove: (context: RowContext, id: RowId) => void,
): boolean {
  let isWhole = true;
  const levels = [{ context: root.context, ids: new Set([root.id]) }];
  for (const { context: parent, ids } of levels) {
    for (const { context, field } of declaredChildren(parent).filter(one => one.isCascade)) {
      const prefixes = Array.from(ids, id => encodeKey([id]));
      const isChild = (row: StoredRow): boolean => ids.has(row[field] as RowId);
      const rows = filter(context, searchOfPrefixes([field], prefixes, isChild));
      isWhole &&= rows !== null;
      const own = (rows ?? []).map(row => row[context.key] as RowId);
      for (const id of own) remove(context, id);
      if (own.length > 0) levels.push({ context, ids: new Set(own) });
    }
  }
  return isWhole;
}
