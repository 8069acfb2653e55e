import { isSameValue } from '../../../kit/same-value.ts';
import { CollectionError } from './errors.ts';
import type { StoredRow } from './values/stored-row.ts';

/** The value of a field of the option `files`: the result of `files.add`. It may have further members, such as a name. */
export interface Attachment {
  /** The hash of the content: 64 hexadecimal digits. */
  readonly id: string;
  /** In bytes. */
  readonly size: number;
}

export function isFileId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value);
}

export function isAttachment(value: unknown): value is Attachment {
  const { id, size } = Object(value) as Partial<Attachment>;
  return isFileId(id) && Number.isSafeInteger(size) && Number(size) >= 0;
}

/** The files in these fields of a row. A file that two fields name with the same size is listed once. */
export function attachmentsOf(row: StoredRow | undefined, fields: readonly string[]): Attachment[] {
  const all = fields.map((field): unknown => row?.[field]).filter(isAttachment);
  return all.filter((file, at) => all.findIndex(other => isSameFile(file, other)) === at);
}

export function isSameFile(a: Attachment, b: Attachment): boolean {
  return a.id === b.id && a.size === b.size;
}

/** A bare id in such a field would be stored without a pin, so a client's upload would be deleted a day later. */
export function checkAttachments(
  fields: readonly string[],
  before: StoredRow | undefined,
  after: StoredRow | undefined,
): void {
  for (const field of fields) {
    const value = after?.[field] ?? null;
    if (value === null || isAttachment(value) || isSameValue(value, before?.[field])) continue;
    const text = `the field ${field} must be null, or an attachment: { id, size } as files.add returns it`;
    throw new CollectionError('invalid-row', text, { hint: text });
  }
}
