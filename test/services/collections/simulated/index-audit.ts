import { isDeepStrictEqual } from 'node:util';
import {
  indexKey,
  rowKey,
  type StoredRow,
} from '../../../../src/services/collections/model/index-entry.ts';
import { asSchema, SCHEMA, type Layout } from '../../../../src/services/collections/ring/layout.ts';
import { KEY_END } from '../../../../src/services/collections/model/sort-key.ts';
import { WHOLE } from '../../../../src/services/collections/ring/runs/sorted-map.ts';

/*
 * Compares what is stored of rows and of indexes. For small rows whose key is `id`, which their entries carry whole.
 * Two rows with one unique value fail, too: only one of them can have the entry.
 */

type Entry = { readonly id: string; readonly row: StoredRow };

/** Entries behind that of the row, which are checked the other way round. */
const NEIGHBOUR_COUNT = 3;

/** Faults of one row and its neighbours in each complete index, at one moment, while others write. */
export async function auditRow(layout: Layout, id: string): Promise<string[]> {
  await layout.schema(1);
  return layout.store.transaction(async tx => {
    const rowOf = async (of: string) => (await layout.rows.locate(tx, rowKey(of))).value;
    const { indexes } = asSchema(await tx.partition(layout.name).get(SCHEMA));
    const row = (await rowOf(id)) as StoredRow | undefined;
    if (!row) return [];
    const faults: string[] = [];
    for (const index of indexes.filter(({ isReady }) => isReady)) {
      const from = indexKey(index, row, id);
      const { run } = await layout.entries(index).runOf(tx, from);
      const { entries } = await run.range({ from, to: KEY_END, limit: 1 + NEIGHBOUR_COUNT });
      const name = index.fields.join();
      if (!isDeepStrictEqual(entries[0], [from, { id, row }])) faults.push(`${name} lacks ${id}`);
      for (const [, value] of entries) {
        const entry = value as Entry;
        if (isDeepStrictEqual(await rowOf(entry.id), entry.row)) continue;
        faults.push(`${name} has a stale entry of ${entry.id}`);
      }
    }
    return faults;
  });
}

/** Faults of all rows and indexes, while no tab writes; and how many runs have been split off. */
export async function auditAll(layout: Layout): Promise<{ faults: string[]; splitCount: number }> {
  const { indexes } = await layout.readSchema();
  const all = { ...WHOLE, limit: Infinity };
  const { entries: rows } = await layout.rows.page(all, {});
  const faults: string[] = [];
  for (const index of indexes) {
    const name = index.fields.join();
    const entries = new Map((await layout.entries(index).page(all, {})).entries);
    if (!index.isReady) faults.push(`${name} is not complete`);
    if (entries.size !== rows.length) faults.push(`${name} has ${entries.size} of ${rows.length}`);
    for (const [, value] of rows) {
      const row = value as StoredRow;
      const id = row['id'] as string;
      const entry = entries.get(indexKey(index, row, id));
      if (!isDeepStrictEqual(entry, { id, row })) faults.push(`${name} lacks ${id}`);
    }
  }
  const maps = [layout.rows, ...indexes.map(index => layout.entries(index))];
  const runs = await Promise.all(maps.map(map => map.runs(WHOLE.from, WHOLE.to, {})));
  return { faults, splitCount: runs.flat().length - maps.length };
}
