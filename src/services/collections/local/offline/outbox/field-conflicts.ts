import { isSameValue } from '../../../../../kit/same-value.ts';
import { rowKey, type StoredRow } from '../../../model/index-entry.ts';
import type { Table } from '../copy/table.ts';
import type { FieldConflict } from '../disk/contract.ts';
import type { SavedAction } from '../disk/records.ts';
import type { Patch } from './older-edits.ts';
import { namedFields } from './seen-values.ts';
import { fieldNames, fieldOf, hashOfField, MISSING, placeOf } from './value-hashes.ts';

/**
 * The fields in which a rejected write would replace another person's value. That value comes from the offline copy, and
 * not from the commit. So it is the latest one, and a client gets none that its user may not read.
 */
export function conflictsOf(action: SavedAction, table: Table | undefined): FieldConflict[] {
  const { name, args, base, expected } = action;
  const row = expected && table?.row(rowKey(expected.id), /* isOptimistic */ false);
  // The fields of an earlier version may have other names and units now.
  if (!expected || !table || !row || action.version !== table.context.validator.version) return [];

  const patch = name === 'update' ? { ...(args as Patch).changes, ...base?.values } : undefined;
  const mine = (name === 'put' ? args : patch) as StoredRow | undefined;
  const isKept = (field: string): boolean => action.declared?.includes(field) === false;
  const fields = patch ? namedFields(action) : fieldNames(row, mine ?? expected.row);
  const seen = new Map(expected.values.map(([place, ...hashes]) => [place, hashes]));

  return fields.flatMap(field => {
    const conflict = { field, mine: fieldOf(mine, field), theirs: fieldOf(row, field) };
    if (isKept(field) || (mine && isSameValue(conflict.mine, conflict.theirs))) return [];

    // A field that has come with a later edit is not among the seen ones. A retry would replace it too, so it is listed.
    const hashes = seen.get(placeOf({ context: table.context, id: expected.id }, field));
    const unlisted: readonly (number | null)[] = patch ? [] : [MISSING];
    const isSeen = (hashes ?? unlisted).includes(hashOfField(row, field));
    return isSeen ? [] : structuredClone(conflict);
  });
}
