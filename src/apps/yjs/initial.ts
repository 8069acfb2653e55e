import { sha256 } from '@noble/hashes/sha2.js';
import * as Y from 'yjs';
import { toHex } from '../../kit/bytes.ts';
import { codeOf } from '../../kit/errors.ts';
import { outbox } from '../../services/collections/index.ts';
import { isSameValue } from '../../services/collections/remote/text-side.ts';
import { insertBatch } from './backlog.ts';
import { PART_BYTES, rowsOf, type DocumentRow } from './rows.ts';
import { checks, type Space } from './space.ts';
import { writtenBy } from './updates.ts';

/*
 * Three rules give a document its initial content once.
 *
 * 1. The Yjs client that writes it is a hash of the content. So equal content is the same update, wherever it is made.
 * 2. Online, its row has the same key for all, and the content is shown only when the first insert has won.
 * 3. The winner saves it again as an ordinary batch. Both sides of a fork can have a winner, and a merge keeps one row.
 */

/** After this time the content is shown although another insert may win. */
const COMMIT_MS = 10_000;

export function initialIdOf(name: string): string {
  return toHex(sha256(new TextEncoder().encode(name))).slice(0, 24);
}

/** Resolves when the document has initial content to show. */
export async function saveInitial(
  space: Space,
  document: string,
  fill: (doc: Y.Doc) => void,
): Promise<void> {
  const doc = new Y.Doc();
  const result: unknown = fill(doc);
  if (result instanceof Promise) throw checks.refusal('initial', 'a synchronous function', fill);
  if (doc.store.clients.size === 0) return;
  const update = writtenBy(new DataView(sha256(writtenBy(0, doc)).buffer).getUint32(0), doc);
  const box = outbox(space.store);
  if (box.state.status !== 'online' || update.length > PART_BYTES) {
    return insertBatch(space, { document, update });
  }
  const [row] = rowsOf(space.environment, update, { document, waste: 1 }, initialIdOf(document));
  try {
    await space.rows.insert(row as DocumentRow);
    await box.flush({ timeoutMs: COMMIT_MS });
  } catch (error) {
    if (codeOf(error) !== 'duplicate' && codeOf(error) !== 'timeout') throw error;
    return;
  }
  const stored = (await space.rows.localRows()).find(({ id }) => id === row?.id);
  if (isSameValue(stored?.bytes, update)) await insertBatch(space, { document, update });
}
