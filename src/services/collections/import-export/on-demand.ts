import { imported } from '../../../kit/errors.ts';
import { guardCall, reportOutsideWrite } from '../../../kit/transactions.ts';
import { trackWrite } from '../../../kit/writes.ts';
import type { Collection } from '../collection.ts';
import { contexts, environmentOfCollection } from '../support/backend.ts';
import type { ExportFileOptions, FileContent, ImportFileOptions } from './options.ts';

/**
 * Adds the rows of a CSV, JSON Lines or JSON file of up to 100 MiB, and returns their number. All rows are checked
 * before the first is written, except by the `checks` in a file that is too large for one transaction. Rejects with a `FileError` that names the line. The code loads with the first call.
 */
export async function importFile<Row, Input>(
  collection: Collection<Row, Input>,
  content: FileContent,
  options: ImportFileOptions = {},
): Promise<number> {
  reportOutsideWrite('importFile');
  return trackWrite(contexts.get(collection)?.store, async () => {
    const environment = environmentOfCollection(collection);
    const { importRows } = await environment.external(imported(import('./import-file.ts')));
    return importRows(collection, content, options);
  });
}

/**
 * Returns all rows, in key order, as CSV for spreadsheets or as JSON Lines. `importFile` restores the same rows from
 * either. The code loads with the first call.
 */
export function exportFile<Row, Input>(
  collection: Collection<Row, Input>,
  options: ExportFileOptions,
): Promise<Blob>;
/** The same for one of several collections with different rows. */
// oxlint-disable-next-line typescript/no-explicit-any -- A collection both takes and returns its rows, so only `any` fits all.
export function exportFile(collection: Collection<any>, options: ExportFileOptions): Promise<Blob>;
/** Returns these rows in their order, such as the result of a join. A table has a column for each field that any of them has. */
export function exportFile(rows: readonly object[], options: ExportFileOptions): Promise<Blob>;
export async function exportFile<Row, Input>(
  source: Collection<Row, Input> | readonly object[],
  options: ExportFileOptions,
): Promise<Blob> {
  const environment = environmentOfCollection(source);
  const own = Array.isArray(source) ? [...source] : source;
  const read = async (): Promise<Blob> => {
    const { exportRows } = await environment.external(imported(import('./export-file.ts')));
    return exportRows(own, options);
  };
  const context = contexts.get(source);
  return context ? guardCall(context, read) : read();
}
