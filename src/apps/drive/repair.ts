import { codeOf } from '../../kit/errors.ts';
import type { StoreCallOptions } from '../../services/collections/index.ts';
import { edit, type Edit } from './edit.ts';
import { numbered } from './names.ts';
import { isFolder, placed, PURGE, ROOT, ROOT_ROW, TRASH, type Row } from './rows.ts';
import type { Tree } from './tree.ts';

const TOPS: ReadonlySet<string> = new Set([ROOT, TRASH, PURGE]);

/** The ids of the rows that no path reaches: those without a parent or a place, and one row of each cycle. */
export function straysOf(rows: readonly Row[]): string[] {
  const parents = new Map(rows.map(({ id, parent }) => [id, parent]));
  const strays = new Set<string>();
  /** For each visited row, the row from which its walk to the top started. */
  const starts = new Map<string, string>();
  for (const { id, parent, place } of rows) {
    if (place === undefined || !(TOPS.has(parent) || parents.has(parent))) strays.add(id);
    let at: string | undefined = id;
    for (; at !== undefined && !starts.has(at); at = parents.get(at)) starts.set(at, id);
    if (at !== undefined && starts.get(at) === id) strays.add(at);
  }
  return [...strays];
}

/** Gives a stray row a path: a free name in its folder, or in `found/` if that folder is gone or inside the row. */
export function adopt(tree: Tree, id: string, call: StoreCallOptions): Promise<void> {
  const work = async (tx: Edit): Promise<void> => {
    const row = await tx.get(id);
    if (!row) return;
    const isLoose = await isDetached(tx, row);
    if (!isLoose && row.place !== undefined) return; // Another tab was faster.
    const parent = isLoose ? (await foundFolder(tx)).id : row.parent;
    await tx.put(placed(row, parent, await tx.freeName(parent, row.name)));
  };
  return edit(tree, work, call);
}

async function isDetached(tx: Edit, row: Row): Promise<boolean> {
  const seen = new Set<string>();
  for (let id = row.parent; !TOPS.has(id) && !seen.has(id);) {
    if (id === row.id) return true;
    seen.add(id);
    const ancestor = await tx.get(id);
    if (!ancestor) return id === row.parent;
    id = ancestor.parent;
  }
  return false;
}

async function foundFolder(tx: Edit): Promise<Row> {
  for (let number = 1; ; number++) {
    const name = numbered('found', number);
    const row = (await tx.child(ROOT_ROW, name)) ?? (await tx.put(tx.newRow(ROOT_ROW, name)));
    if (isFolder(row)) return row;
  }
}

/** Pins a row's versions again: one network may have deleted the row and its pins while the other changed it. */
export function pinAgain(tree: Tree, id: string, call: StoreCallOptions): Promise<void> {
  const work = async (tx: Edit): Promise<void> => {
    const row = await tx.get(id);
    if (!row) return;
    for (const { file } of row.versions) {
      await tx.pin(row, file).catch((error: unknown) => {
        // The content is already deleted. The row stays, and reading it reports that.
        if (codeOf(error) !== 'gone' && codeOf(error) !== 'not-found') throw error;
      });
    }
  };
  return edit(tree, work, call);
}
