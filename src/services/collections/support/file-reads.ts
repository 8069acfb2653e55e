import { withTimeout } from '../../../kit/waiting.ts';
import { isAttachment, type Attachment } from '../model/attachment.ts';
import { checks, CollectionError, invalid } from '../model/errors.ts';
import type { FileCall } from './attachments.ts';
import type { RowContext } from './backend.ts';

/** The part of a file that a call asks for. */
export interface FileRange {
  readonly from: number;
  readonly to: number;
  readonly type: string;
  readonly signal: AbortSignal;
}

/** Checks a call of `Collection.file`, finds the row's file, and has `read` fetch the range. */
export async function readAttachment(
  { name, files, environment }: RowContext,
  { id, field, options, row }: FileCall,
  read: (file: Attachment, range: FileRange) => Promise<Blob>,
): Promise<Blob> {
  const { from = 0, to = Infinity, type = '' } = checks.wait(options);
  if (!files.includes(field)) {
    throw invalid(`${name} has no attachments in ${field}: list the field in the option files`);
  }
  checks.integer('from', from, [0, Number.MAX_SAFE_INTEGER]);
  if (to !== Infinity) checks.integer('to', to, [from, Number.MAX_SAFE_INTEGER]);
  checks.type('type', type, 'string');
  return withTimeout(environment, options, CollectionError, async signal => {
    const file: unknown = (await row(signal))?.[field];
    if (!isAttachment(file)) {
      const text = `the row ${JSON.stringify(id)} of ${name} does not exist, or has no file in ${field}`;
      throw new CollectionError('not-found', text);
    }
    if (from > file.size) throw checks.refusal('from', `at most the size of ${file.size}`, from);
    return read(file, { from, to: Math.min(to, file.size), type, signal });
  });
}
