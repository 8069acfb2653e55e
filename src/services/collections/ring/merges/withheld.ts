import { WITHHELD_PREFIX } from '../../../../kit/conflicts.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import { behindAll, KEY_START } from '../../model/sort-key.ts';
import { BACKGROUND, entriesOf } from '../../support/store.ts';
import type { Layout } from '../layout.ts';

/**
 * A merge that goes partly key by key brings only some parts of the maps that its lineage has made. This gives each map
 * of the schema a directory, and lists the other maps as foundings. It returns the runs whose entries were withheld.
 */
export async function restoreWithheld(layout: Layout): Promise<string[]> {
  const { store, name } = layout;
  const range = { from: WITHHELD_PREFIX, to: behindAll(WITHHELD_PREFIX) };
  const notes = (await entriesOf(store.partition(name), range)).map(([key, indexes]) => ({
    part: key.slice(WITHHELD_PREFIX.length),
    indexes,
  }));
  await asUpkeep(store).transaction(async tx => {
    const own = tx.partition(name);
    const schema = await layout.schemaIn(tx);
    const rows = layout.rowsOf(schema);
    for (const map of [rows, ...schema.indexes.map(index => layout.entries(index))]) {
      const first = await tx.partition(map.name).get(KEY_START);
      if (first === undefined) map.create(tx, map === rows ? schema.number : 0);
    }
    for (const { part, indexes } of notes) {
      if (Array.isArray(indexes) && (await own.get(part)) === undefined) own.put(part, indexes);
    }
  }, BACKGROUND);
  return notes.flatMap(({ part, indexes }) => (Array.isArray(indexes) ? [] : `${name}/${part}`));
}
