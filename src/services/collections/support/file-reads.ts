import { codeOf } from '../../../kit/errors.ts';
import { withTimeout } from '../../../kit/waiting.ts';
import { isAttachment, type Attachment } from '../model/attachment.ts';
import { checks, CollectionError, invalid } from '../model/errors.ts';
import type { StoredRow } from '../model/index-entry.ts';
import type { FileCall } from './attachments.ts';
import type { RowContext } from './backend.ts';
import { readWhere } from './query-steps.ts';

/** The part of a file that a call asks for. */
export interface FileRange {
  readonly from: number;
  readonly to: number;
  readonly type: string;
  readonly signal: AbortSignal;
}

/** One call tries this many files of a row. */
const FILE_COUNT_MAX = 4;

/** Checks a call of `Collection.file`, finds the row's file, and has `read` fetch the range. */
export async function readAttachment(
  context: RowContext,
  { id, field, options, row, isPending }: FileCall,
  read: (file: Attachment, range: FileRange) => Promise<Blob>,
): Promise<Blob> {
  const { name, files, environment } = context;
  const { from = 0, to = Infinity, type = '' } = checks.wait(options);
  if (!files.includes(field)) {
    throw invalid(`${name} has no attachments in ${field}: list the field in the option files`);
  }
  checks.integer('from', from, [0, Number.MAX_SAFE_INTEGER]);
  if (to !== Infinity) checks.integer('to', to, [from, Number.MAX_SAFE_INTEGER]);
  checks.type('type', type, 'string');
  return withTimeout(environment, options, CollectionError, async signal => {
    const fileOf = (found: StoredRow | undefined): Attachment => {
      const file: unknown = found?.[field];
      if (isAttachment(file)) return file;
      const text = `the row ${JSON.stringify(id)} of ${name} does not exist, or has no file in ${field}`;
      throw new CollectionError('not-found', text);
    };
    let file = fileOf(await row(signal));
    for (let count = 1; ; count++) {
      if (from > file.size) throw checks.refusal('from', `at most the size of ${file.size}`, from);
      try {
        return await read(file, { from, to: Math.min(to, file.size), type, signal });
      } catch (error) {
        if (codeOf(error) !== 'not-found' || count === FILE_COUNT_MAX || isPending()) throw error;
        // The row may have another file than the offline copy says, or than it had when the download began.
        const query = readWhere({ [context.key]: id }, false);
        const { rows } = await context.use(rows => rows.read(query, { size: 1 }, { signal }));
        const latest = fileOf(rows[0]);
        if (latest.id === file.id) throw error;
        file = latest;
      }
    }
  });
}
