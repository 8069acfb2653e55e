import { deletePin, planPin, rowPinName } from '../../../files/attachments/pin-side.ts';
import { attachmentsOf, isSameFile, type Attachment } from '../../model/attachment.ts';
import { CollectionError } from '../../model/errors.ts';
import type { RowId, StoredRow } from '../../model/index-entry.ts';
import { attachers, type Attacher } from '../../support/attachments.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { allOf } from '../writes/entry-writer.ts';

/*
 * The transaction that writes a row also writes, for each file that the row gains or loses:
 *
 *   the pin, in the rows of the files service
 *   tabring/attachments/DIGIT  ID/PIN  a holding: which row has the file, and who pays for it
 *   tabring/attachments/used   PERSON  the sum of the holdings that the person pays for
 */

export type Holding = {
  readonly collection: string;
  readonly row: RowId;
  readonly size: number;
  /** Null if a peer has attached the file. */
  readonly payer: string | null;
};

export type Usage = {
  readonly bytes: number;
  /** Grows with every change, so that a recount notices those that it has missed. */
  readonly revision: number;
};

/** A row, by its name. */
export type Holder = Pick<Holding, 'collection' | 'row'>;

interface Terms {
  readonly fields: readonly string[];
  readonly isChecked: boolean;
  /** The ring of the tab that writes. */
  readonly store: object;
}

export const USED = 'tabring/attachments/used';
export const NO_USAGE: Usage = { bytes: 0, revision: 0 };

/** The writes of one transaction may overlap, so they share each counter. */
const counters = new WeakMap<StoreTransaction, Map<string, Promise<{ usage: Usage }>>>();

const NOTHING = (): void => {};

export function holdingsOf(fileId: string): string {
  return `tabring/attachments/${fileId.charAt(0)}`;
}

export function holdingKey(fileId: string, { collection, row }: Holder): string {
  return `${fileId}/${rowPinName(collection, row)}`;
}

/**
 * Returns what makes the pins fit a change of a row. With `isChecked`, it rejects for a file that does not exist, or
 * that the transaction's person may not attach. The result throws `over-quota`.
 */
export async function planAttachments(
  tx: StoreTransaction,
  holder: Holder,
  rows: Record<'before' | 'after', StoredRow | undefined>,
  { fields, isChecked, store }: Terms,
): Promise<() => void> {
  const had = attachmentsOf(rows.before, fields);
  const has = attachmentsOf(rows.after, fields);
  const lost = had.filter(({ id }) => !has.some(file => file.id === id));
  const gained = has.filter(file => !had.some(other => isSameFile(file, other)));
  if (lost.length + gained.length === 0) return NOTHING;
  const attacher = await attachers.get(tx)?.();
  const detach = async (file: Attachment): Promise<() => void> => {
    await attacher?.onDetach(holder.collection, rows.before ?? {}, file);
    return planRelease(tx, holder, file.id);
  };
  // The releases come first, so that a replaced file makes room for its successor.
  const writes = await allOf([
    ...lost.map(detach),
    ...gained.map(file => planHold(tx, holder, file, isChecked ? { attacher, store } : null)),
  ]);
  return () => writes.forEach(write => write());
}

/** Without `checks`, the row only moves or is repaired, and gets its pin whatever the state of the file. */
export async function planHold(
  tx: StoreTransaction,
  holder: Holder,
  file: Attachment,
  checks: { readonly attacher: Attacher | undefined; readonly store: object } | null,
): Promise<() => void> {
  const holdings = tx.partition(holdingsOf(file.id));
  const key = holdingKey(file.id, holder);
  // First, so that no other error tells whether the file exists.
  const charge = await checks?.attacher?.admit(file);
  // A client's file comes from its upload, and never from a peer's `add`.
  const peer = checks && !checks.attacher ? checks.store : undefined;
  const [known, pin, counter] = await Promise.all([
    holdings.get(key),
    planPin(tx, file.id, rowPinName(holder.collection, holder.row), peer),
    charge && counterOf(tx, charge.payer),
  ]);
  if (checks && pin.size === null) {
    const text = `file ${file.id} has not been added to this network, or has been deleted: add it`;
    throw new CollectionError('not-found', text);
  }
  if (checks && pin.size !== file.size) {
    const hint = 'the size of an attachment must be that of its file';
    throw new CollectionError('invalid-row', `${hint}: ${pin.size}, got ${file.size}`, { hint });
  }
  return () => {
    pin.write();
    if (known !== undefined) return; // A rebuild or a merge moves the row, and its payer stays.
    holdings.put(key, { ...holder, size: file.size, payer: charge?.payer ?? null });
    charge?.settle(counter?.bytes() ?? 0);
    counter?.add(file.size);
  };
}

export async function planRelease(
  tx: StoreTransaction,
  holder: Holder,
  fileId: string,
): Promise<() => void> {
  const holdings = tx.partition(holdingsOf(fileId));
  const key = holdingKey(fileId, holder);
  const { payer = null, size = 0 } = ((await holdings.get(key)) ?? {}) as Partial<Holding>;
  const counter = payer === null ? null : await counterOf(tx, payer);
  return () => {
    deletePin(tx, fileId, rowPinName(holder.collection, holder.row));
    holdings.delete(key);
    counter?.add(-size);
  };
}

async function counterOf(tx: StoreTransaction, payer: string) {
  const used = tx.partition(USED);
  const own = counters.get(tx) ?? new Map<string, Promise<{ usage: Usage }>>();
  const read = async () => ({ usage: ((await used.get(payer)) as Usage | undefined) ?? NO_USAGE });
  const reading = own.get(payer) ?? read();
  counters.set(tx, own.set(payer, reading));
  const state = await reading;
  return {
    bytes: (): number => state.usage.bytes,
    add(byteCount: number): void {
      const { bytes, revision } = state.usage;
      state.usage = { bytes: Math.max(0, bytes + byteCount), revision: revision + 1 };
      used.put(payer, state.usage);
    },
  };
}
