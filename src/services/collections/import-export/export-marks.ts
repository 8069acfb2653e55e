import type { StoredRow } from '../model/index-entry.ts';
import type { StandardSchema } from '../model/schema/standard-schema.ts';
import { changedFields } from '../model/schema/update-fields.ts';
import { FileError } from './file-error.ts';
import type { Pacer } from './pacer.ts';
import { RowReader, type FileRecord } from './row-reader.ts';
import { storedTypeOf, withSums, type Marks } from './stored-marks.ts';

/** The record that an import makes of an exported row. */
export type Rehearsal = (row: StoredRow, marks: Marks) => FileRecord;

interface Job {
  readonly schema: StandardSchema;
  readonly key: string;
  readonly pacer: Pacer;
  /** Called for each pass, since reading a table keeps state from row to row. */
  rehearsal(): Rehearsal;
}

/**
 * Finds the marks that each row needs by rehearsing its import: a field that does not come back unchanged is marked.
 * An empty value is marked in its own row. Any other marks the field in all rows, so that a column has one meaning.
 */
export async function findMarks(rows: readonly StoredRow[], job: Job): Promise<readonly Marks[]> {
  const storedFields = new Set<string>();
  for (;;) {
    const countBefore = storedFields.size;
    const reader = new RowReader(job.schema, job.key, {});
    const recordOf = job.rehearsal();
    await reader.isRequired(job.key); // As in the import: this teaches it the names of the fields.
    const all: Marks[] = [];
    for (const row of rows) {
      const valueOf = (field: string): unknown =>
        Object.hasOwn(row, field) ? row[field] : undefined;
      const isEmpty = (field: string): boolean => (valueOf(field) ?? '') === '';
      const fields = new Set([...storedFields].filter(field => !isEmpty(field)));
      // The import takes a line with a blank key for an empty line or a total.
      const id = row[job.key];
      if (typeof id === 'string' && id.trim() === '') fields.add(job.key);
      let marks: Marks;
      do {
        marks = new Map(Array.from(fields, field => [field, storedTypeOf(valueOf(field))]));
        for (const field of await unrestored(reader, recordOf(row, marks), row)) {
          fields.add(field);
          if (!isEmpty(field)) storedFields.add(field);
        }
      } while (fields.size > marks.size);
      all.push(withSums(marks, row));
      await job.pacer.pause();
    }
    if (storedFields.size === countBefore) return all;
  }
}

async function unrestored(
  reader: RowReader,
  record: FileRecord,
  row: StoredRow,
): Promise<readonly string[]> {
  try {
    return changedFields(row, await reader.read(record));
  } catch (error) {
    if (error instanceof FileError) return error.fields;
    throw error;
  }
}
