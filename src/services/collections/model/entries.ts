import type { Value } from '../../../index.ts';
import { storedIntervalOf } from './constraints/intervals.ts';
import { sortedKey, spanEntryOf } from './constraints/span-index.ts';
import { entryOf, hasEntry, indexKey, type NewRow } from './index-entry.ts';
import type { IndexDeclaration } from './schema-record.ts';

/* The entry of a row in any kind of index: an ordinary one, a backlog or a span index. Rows have their folded fields. */

/**
 * Undefined if the row has no entry. `isChecked`: the write checks the row's interval, so it belongs in the sorted part
 * of a span index. Throws `invalid-row` if the row cannot be indexed.
 */
export function entryKey(
  index: IndexDeclaration,
  { id, row }: NewRow,
  isChecked: boolean,
): string | undefined {
  if (!index.span) return hasEntry(index, row) ? indexKey(index, row, id) : undefined;
  const interval = storedIntervalOf(index.span, row);
  if (interval === null) return undefined;
  return isChecked && interval !== 'invalid' ? sortedKey(interval, id) : indexKey(index, row, id);
}

export function entryValue(
  index: IndexDeclaration,
  { id, row }: NewRow,
  source?: { random(): number },
): Value {
  if (index.span) return spanEntryOf(id, storedIntervalOf(index.span, row) ?? 'invalid');
  return index.wants ? { id } : entryOf(id, row, source);
}
