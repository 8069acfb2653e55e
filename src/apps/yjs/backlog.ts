import { fromBase64, randomHex, toBase64 } from '../../kit/bytes.ts';
import { notePrefixesOf } from '../../kit/writes.ts';
import { rowsOf, wasteOf, type DocumentRow } from './rows.ts';
import { hasEnded, type Space } from './space.ts';

/*
 * A page that unloads cannot finish a write to the outbox. So a batch is also in local storage, whose writes are
 * synchronous, until the outbox has it. An update that is saved twice does no harm.
 */

export type Batch = Pick<DocumentRow, 'document' | 'keepsDeleted'> & {
  readonly update: Uint8Array;
  readonly erasedBytes?: number;
};

/** Resolves when the outbox has the batch. */
export async function insertBatch(space: Space, batch: Batch): Promise<void> {
  const { update, erasedBytes, ...fields } = batch;
  const waste = wasteOf(update, erasedBytes);
  const parts = rowsOf(space.environment, update, { ...fields, waste });
  await Promise.all(parts.map(row => space.rows.insert(row)));
}

/** Puts a batch into local storage, and returns a function that removes it. */
export function keepBatch(space: Space, batch: Batch): () => void {
  const prefixes = prefixesOf(space);
  if (!prefixes) return () => {};
  const key = prefixes.own + randomHex(space.environment, 8);
  try {
    localStorage.setItem(key, JSON.stringify({ ...batch, update: toBase64(batch.update) }));
  } catch (error) {
    // A large batch does not fit. The page still asks before it unloads.
    if (Object(error).name !== 'QuotaExceededError') space.environment.reportError(error);
  }
  return () => localStorage.removeItem(key);
}

/** Saves the batches that earlier pages have left. */
export async function saveKeptBatches(space: Space): Promise<void> {
  const prefixes = prefixesOf(space);
  if (!prefixes) return;
  const save = async (key: string): Promise<void> => {
    // A client that has signed out has another device now, which must not send the edits of the former one.
    const text = key.startsWith(prefixes.own) ? localStorage.getItem(key) : null;
    if (text !== null) {
      const batch = JSON.parse(text) as Batch & { update: string };
      await insertBatch(space, { ...batch, update: fromBase64(batch.update) });
    }
    localStorage.removeItem(key);
  };
  const keys = Object.keys(localStorage).filter(key => key.startsWith(prefixes.all));
  await Promise.all(keys.map(save));
}

/** Null if nothing may be stored. That includes a store that has ended, because the user may have signed out. */
function prefixesOf({ store, rows }: Space): { all: string; own: string } | null {
  if (store.storagePrefix === null || hasEnded(store)) return null;
  return notePrefixesOf(store, 'text', rows.name);
}
