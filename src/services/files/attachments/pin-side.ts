import { sha256 } from '@noble/hashes/sha2.js';
import { toHex } from '../../../kit/bytes.ts';
import { endHold, holdToTake } from '../keeping/holds.ts';
import type { RowTransaction } from '../keeping/port.ts';
import { revived } from '../keeping/record.ts';
import { FileRows } from '../keeping/rows.ts';
import type { FileId } from '../types.ts';

/* The pins of attachments, for a tab that need not have the files open. Not part of the package's API. */

/** A pin that has been read for, so that writing it takes no further await. */
export interface PlannedPin {
  /** Null if the file was never added, or has been dropped. */
  readonly size: number | null;
  write(): void;
}

/** The key of a row can be longer than the name of a pin. */
export function rowPinName(collection: string, row: string | number): string {
  const hash = sha256(new TextEncoder().encode(JSON.stringify([collection, row])));
  return `tabring/row/${toHex(hash.subarray(0, 16))}`;
}

/** The temporary pin that a person's complete upload sets. It is also the proof of that upload. */
export function uploadPinName(person: string): string {
  return `tabring/upload/${person}`;
}

/** With `ring`, the pin is a new use by that peer, and takes the file over from its plain `add`. */
export async function planPin(
  tx: object,
  id: FileId,
  name: string,
  ring?: object,
): Promise<PlannedPin> {
  const rows = new FileRows(tx as RowTransaction, id);
  const record = await rows.currentRecord();
  const live = record?.droppedAt === null ? record : null;
  const write = (): void => {
    const hold = live && ring ? holdToTake(ring, id, live) : undefined;
    const next = live && hold !== undefined ? endHold(rows, live, hold) : live;
    if (next && (next !== live || next.releasedAt !== null)) rows.putRecord(revived(next));
    rows.putPin(name);
  };
  return { size: live?.size ?? null, write };
}

/** For a file that has another pin until this transaction, so that its record need not be read. */
export function putPin(tx: object, id: FileId, name: string): void {
  new FileRows(tx as RowTransaction, id).putPin(name);
}

export function deletePin(tx: object, id: FileId, name: string): void {
  new FileRows(tx as RowTransaction, id).deletePin(name);
}

/** When a temporary pin ends, in shared time; null if there is none. */
export function endOfPin(tx: object, id: FileId, name: string): Promise<number | null> {
  return new FileRows(tx as RowTransaction, id).endOfPin(name);
}
