import type { Value } from '../../../../index.ts';
import { sourceOf, withFolded } from '../../model/folded.ts';
import { indexKey, type NewRow, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { IndexRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';

/** A row without the unique values that other rows have. */
export interface FreedRow {
  readonly row: StoredRow;
  /** The fields that were removed. */
  readonly fields: readonly string[];
  /** The row that has the first of these values. */
  readonly holder: RowId | undefined;
}

/**
 * Removes one field for each unique index in which another row has the entry: a row with a missing field is exempt. Of a
 * compound index it removes the last optional field, so that the row stays valid, or else the last field.
 */
export async function withoutTakenValues(
  { layout, validator }: OperationContext,
  { id, row }: NewRow,
  holderOf: (index: IndexRecord, key: string) => Promise<RowId | undefined>,
): Promise<FreedRow> {
  const { indexes } = await layout.schema(1);
  const free: Record<string, Value> = { ...row };
  const fields: string[] = [];
  let holder: RowId | undefined;
  for (const index of indexes.filter(({ isUnique }) => isUnique)) {
    const other = (await holderOf(index, indexKey(index, withFolded(indexes, free), id))) ?? id;
    if (other === id) continue;
    const sources = index.fields.map(sourceOf);
    const optional = await Promise.all(sources.map(field => validator.isOptional(field)));
    const field = sources.at(optional.lastIndexOf(true)) ?? '';
    delete free[field];
    fields.push(field);
    holder ??= other;
  }
  return { row: free, fields, holder };
}
