import { asUpkeep } from '../../../../kit/transactions.ts';
import type { Founding, Layout } from '../layout.ts';
import { readDirectoryEntry } from '../runs/run-directory.ts';
import { asBounds, BOUNDS, type Bounds } from '../../support/run-bounds.ts';
import { KEY_END } from '../../model/sort-key.ts';
import { BACKGROUND, entriesOf } from '../../support/store.ts';

/* The maps that a collection had before a rebuild or a merge. The schema no longer names them. */

/** The partitions of a map's runs, as far as its directory is there. */
export async function runsOf({ store, name }: Layout, map: string): Promise<string[]> {
  const entries = await entriesOf(store.partition(`${name}/${map}`), {});
  return entries.map(entry => readDirectoryEntry(...entry).name);
}

/**
 * Marks the bounds of a founding's rows, and returns the partitions of their runs. Writes do not read the schema, so a
 * tab that has missed the change would go on writing there, and no query would see its rows.
 */
export async function retire(layout: Layout, { rows }: Founding): Promise<string[]> {
  const { store } = layout;
  const isDue = (bounds: Bounds | undefined): bounds is Bounds => !!bounds && !bounds.isRetired;
  const done = new Set<string>();
  // A run can be split until it is marked, so the directory is read again.
  for (;;) {
    const runs = await runsOf(layout, rows);
    const added = runs.filter(name => !done.has(name));
    if (added.length === 0) return runs;
    for (const name of added) {
      done.add(name);
      if (!isDue(asBounds(await store.partition(name).get(BOUNDS)))) continue;
      await asUpkeep(store).transaction(async tx => {
        const bounds = asBounds(await tx.partition(name).get(BOUNDS));
        if (isDue(bounds)) tx.partition(name).put(BOUNDS, { ...bounds, isRetired: true });
      }, BACKGROUND);
    }
  }
}

/** Whether some rows have not been taken over yet. */
export async function hasRowsLeft(layout: Layout): Promise<boolean> {
  for (const { rows } of await layout.otherFoundings()) {
    for (const name of await runsOf(layout, rows)) {
      const { entries } = await layout.store.partition(name).range({ to: KEY_END, limit: 1 });
      if (entries.length > 0) return true;
    }
  }
  return false;
}
