import { asOwnUse } from '../../kit/own-use.ts';
import { deletionTime } from '../../kit/time/deletion-time.ts';
import { waitOf } from '../../kit/waiting.ts';
import type { StoreCallOptions } from '../../services/collections/index.ts';
import type { FileId, Files } from '../../services/files/index.ts';
import { edit, type Edit } from './edit.ts';
import { isFolder, PURGE, TRASH, type Row } from './rows.ts';
import type { Tree } from './tree.ts';

/** A row with 20 versions takes about 25 of a transaction's 256 keys. */
const BATCH_SIZE = 8;

/** Contents are freed in groups of this size, because each call waits for their keepers. */
const FREED_AT_ONCE = 128;

const KEPT_MS = 30 * 86_400_000;

/** Clocks that agree differ by at most this. */
const SKEW_MS = 60_000;

/** The row in the trash. Its id is its place, so that equal names do not collide there. */
export function trashed(row: Row, from: string[], files: Files): Row {
  const start = startOf(files);
  const removed = { at: start.since, from, folder: row.parent, ...start };
  return { ...row, parent: TRASH, place: `${TRASH}/${row.id}`, removed };
}

function startOf({ ring, diskId }: Files): { since: number; unconfirmedBy?: string } {
  const time = deletionTime(ring);
  return { since: time.now(), ...(!time.isConfirmed && { unconfirmedBy: diskId }) };
}

/** Deletes the entries that have been in the trash for 30 days. */
export async function sweepTrash(tree: Tree, call: StoreCallOptions): Promise<void> {
  const { files } = tree;
  const time = deletionTime(files.ring);
  await time.ready();
  // A time of a single clock is good only for that browser, whose running time shows how long ago it was.
  const trustedStart = ({ removed }: Row): number | null => {
    const { since, unconfirmedBy } = removed ?? {};
    if (since === undefined) return null;
    if (!time.isConfirmed) return (unconfirmedBy ?? files.diskId) === files.diskId ? since : null;
    return unconfirmedBy === undefined && since <= time.now() + SKEW_MS ? since : null;
  };
  for (const listed of await tree.children(TRASH, call)) {
    const restart = async (tx: Edit): Promise<void> => {
      const row = await tx.get(listed.id);
      if (row?.parent !== TRASH || trustedStart(row) !== null) return;
      const { at = 0, from = [], folder } = row.removed ?? {};
      await tx.put({ ...row, removed: { at, from, ...(folder && { folder }), ...startOf(files) } });
    };
    if (trustedStart(listed) === null) await edit(tree, restart, call);
  }
  await emptyTrash(tree, row => (trustedStart(row) ?? Infinity) <= time.cutoff(KEPT_MS), call);
}

/**
 * Deletes the selected entries of the trash, and returns their number. Each is first moved to `PURGE`, where
 * `undelete` cannot reach it. Children are deleted before their folder, so any tab can finish an interrupted run.
 */
export async function emptyTrash(
  tree: Tree,
  isSelected: (row: Row) => boolean,
  call: StoreCallOptions,
): Promise<number> {
  const isDue = (row: Row): boolean => row.parent === TRASH && isSelected(row);
  let count = 0;
  for (const { id } of (await tree.children(TRASH, call)).filter(isDue)) {
    const take = async (tx: Edit): Promise<boolean> => {
      const row = await tx.get(id);
      if (!row || !isDue(row)) return false;
      await tx.put({ ...row, parent: PURGE, place: `${PURGE}/${id}` });
      return true;
    };
    if (await edit(tree, take, call)) count += 1;
  }
  const unpinned: FileId[] = [];
  const freeing = asOwnUse(waitOf(call));
  for await (const files of deleteChildren(tree, PURGE, call)) {
    if (unpinned.push(...files) < FREED_AT_ONCE) continue;
    await tree.files.free(unpinned.splice(0), freeing);
  }
  if (unpinned.length > 0) await tree.files.free(unpinned, freeing);
  return count;
}

/** Yields the contents that each batch of deleted rows has unpinned. */
async function* deleteChildren(
  tree: Tree,
  parent: string,
  call: StoreCallOptions,
): AsyncGenerator<FileId[]> {
  const children = await tree.children(parent, call);
  for (const folder of children.filter(isFolder)) yield* deleteChildren(tree, folder.id, call);
  for (let at = 0; at < children.length; at += BATCH_SIZE) {
    const batch = children.slice(at, at + BATCH_SIZE);
    const work = async (tx: Edit): Promise<FileId[]> => {
      const read = await Promise.all(batch.map(({ id }) => tx.get(id)));
      const rows = read.filter((row): row is Row => row?.parent === parent);
      for (const row of rows) await tx.delete(row);
      return rows.flatMap(({ versions }) => versions.map(({ file }) => file));
    };
    yield await edit(tree, work, call);
  }
}
