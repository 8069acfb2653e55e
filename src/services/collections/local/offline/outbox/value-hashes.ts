import type { Value } from '../../../../../index.ts';
import type { StoredRow } from '../../../model/index-entry.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import { hashOf } from '../../../model/values/hash-value.ts';
import type { RowChange } from '../../../support/row-changes.ts';

/* An edit names values by their hashes, because it is saved and sent for each key that is typed. They are stored. */

/** The hash of a field or a row that does not exist. */
export const MISSING = 0;

export type Row = Pick<RowChange, 'context' | 'id'>;

/** Names a field of a row, or without `field` the whole row. */
export function placeOf({ context, id }: Row, field?: string): number {
  return hashOf([context.name, id, field ?? null]);
}

export function fieldOf(row: StoredRow | undefined, field: string): Value | undefined {
  return row && Object.hasOwn(row, field) ? row[field] : undefined;
}

export function hashOfField(row: StoredRow | undefined, field: string): number {
  const value = fieldOf(row, field);
  return value === undefined ? MISSING : hashOf(value);
}

export function hashOfRow(row: StoredRow | undefined): number {
  return row ? hashOf(visible(row)) : MISSING;
}

/** The fields that any of these rows has. */
export function fieldNames(...rows: readonly (StoredRow | undefined)[]): string[] {
  return [...new Set(rows.flatMap(row => (row ? Object.keys(visible(row)) : [])))];
}
