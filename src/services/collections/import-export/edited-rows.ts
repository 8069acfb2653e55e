import { messageOf } from '../../../kit/errors.ts';
import { isSameValue } from '../../../kit/same-value.ts';
import { partsOf } from '../model/schema/schema-parts.ts';
import type { StandardSchema } from '../model/schema/standard-schema.ts';
import { applyFields, type Fields } from '../model/schema/update-fields.ts';
import { FileError } from './file-error.ts';
import { sumOf } from './stored-marks.ts';

/** A cell as it was read. */
interface ReadCell {
  readonly field: string;
  readonly column: string;
  readonly value: unknown;
  readonly isStored: boolean;
}

interface MarkedRecord {
  readonly line: number;
  readonly sums: ReadonlySet<string>;
  readonly cells: readonly ReadCell[];
}

/**
 * The marks of an exported row excuse its values from the validator. That must not cover a cell that was changed since.
 * Such cells are validated as the patch of an `update` is, which includes the checks of the whole row.
 *
 * A changed cell of a marked column may be meant as input or as a stored value, for example as euros or as cents. It is
 * refused unless both come to the same.
 */
export async function withEditsValidated(
  schema: StandardSchema,
  row: Fields,
  { line, sums, cells }: MarkedRecord,
): Promise<Fields> {
  const isExported = ({ field, column, value, isStored }: ReadCell): boolean => {
    const forms = isStored ? [value] : [value, row[field]];
    return forms.some(form => form !== undefined && sums.has(sumOf(column, form)));
  };
  const kept = new Set(cells.filter(isExported));
  const changed = cells.filter(cell => !kept.has(cell) && cell.value !== undefined);
  if (changed.length === 0 && kept.size >= sums.size) return row;

  const marked = changed.filter(({ isStored }) => isStored).map(({ field }) => field);
  const refusal = (problem: string, cause?: unknown): FileError => {
    const text = 'restore the cell, or set { stored: true } to take all values as stored ones';
    const fields = changed.map(({ field }) => field);
    const advice = marked.length > 0 && { advice: ['stored', text] as const };
    return new FileError(line, `the row was changed after its export: ${problem}`, {
      ...advice,
      fields,
      cause,
    });
  };
  const validator = { schema, parts: partsOf(schema) };
  const apply = (before: Fields, changes: Fields): Promise<Fields> =>
    applyFields(validator, before, structuredClone(changes)).catch((cause: unknown) => {
      throw refusal(messageOf(cause), cause);
    });

  const changes = Object.fromEntries(changed.map(({ field, value }) => [field, value]));
  const others = Object.entries(row).filter(([field]) => !Object.hasOwn(changes, field));
  const output = await apply(Object.fromEntries(others), changes);

  const converted = marked.filter(field => !isSameValue(output[field], changes[field]));
  for (const field of converted) {
    const again = await apply(output, { [field]: output[field] });
    if (isSameValue(again[field], output[field])) continue;
    throw refusal(`the validator converts ${field}, so it cannot check a stored value`);
  }
  return Object.fromEntries(Object.entries(output).filter(([, value]) => value !== undefined));
}
