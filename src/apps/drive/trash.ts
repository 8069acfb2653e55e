import type { StoreCallOptions } from '../../services/collections/index.ts';
import { edit, type Edit } from './edit.ts';
import { isFolder, PURGE, TRASH, type Row } from './rows.ts';
import type { Tree } from './tree.ts';

/** A row with 20 versions takes about 25 of a transaction's 256 keys. */
const BATCH_SIZE = 8;

/** The row in the trash. Its id is its place, so that equal names do not collide there. */
export function trashed(row: Row, removed: NonNullable<Row['removed']>): Row {
  return { ...row, parent: TRASH, place: `${TRASH}/${row.id}`, removed };
}

/**
 * Deletes the entries that were removed up to this time, and returns their number. Each is first moved to `PURGE`,
 * where `undelete` cannot reach it. Children are deleted before their folder, so any tab can finish an interrupted run.
 */
export async function emptyTrash(
  tree: Tree,
  untilMs: number,
  call: StoreCallOptions,
): Promise<number> {
  const isDue = (row: Row): boolean => row.parent === TRASH && (row.removed?.at ?? 0) <= untilMs;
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
  await deleteChildren(tree, PURGE, call);
  return count;
}

async function deleteChildren(tree: Tree, parent: string, call: StoreCallOptions): Promise<void> {
  const children = await tree.children(parent, call);
  for (const folder of children.filter(isFolder)) await deleteChildren(tree, folder.id, call);
  for (let at = 0; at < children.length; at += BATCH_SIZE) {
    const batch = children.slice(at, at + BATCH_SIZE);
    const work = async (tx: Edit): Promise<void> => {
      for (const row of await Promise.all(batch.map(({ id }) => tx.get(id)))) {
        if (row?.parent === parent) await tx.delete(row);
      }
    };
    await edit(tree, work, call);
  }
}
