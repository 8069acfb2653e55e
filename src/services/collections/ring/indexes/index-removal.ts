import { asUpkeep } from '../../../../kit/transactions.ts';
import { asSchema, SCHEMA, type Layout } from '../layout.ts';
import { readDirectoryEntry } from '../runs/run-directory.ts';
import { BACKGROUND, type StoreTransaction } from '../../support/store.ts';

const DELETED_MAX = 200;

/** Deletes the entries of dropped indexes. Any tab goes on with it if this one is closed. */
export async function clearDropped(layout: Layout): Promise<void> {
  const { dropped = [], number } = await layout.readSchema();
  const ids = dropped.filter(({ isCleared }) => !isCleared).map(({ id }) => id);
  if (ids.length === 0) return;
  await layout.require(number);
  for (const id of ids) {
    const { name } = layout.entries({ id });
    while (await asUpkeep(layout.store).transaction(tx => clearSome(tx, name), BACKGROUND));
  }
  await asUpkeep(layout.store).transaction(async tx => {
    const own = tx.partition(layout.name);
    const schema = asSchema(await own.get(SCHEMA));
    const marked = (schema.dropped ?? []).map(each => ({
      ...each,
      isCleared: each.isCleared || ids.includes(each.id),
    }));
    own.put(SCHEMA, { ...schema, dropped: marked });
  });
}

/** Deletes a part of the last run of a map. Returns false when no run is left. */
async function clearSome(tx: StoreTransaction, directory: string): Promise<boolean> {
  const [last] = (await tx.partition(directory).range({ reverse: true, limit: 1 })).entries;
  if (!last) return false;
  const { name, low } = readDirectoryEntry(...last);
  const { entries, next } = await tx.partition(name).range({ limit: DELETED_MAX });
  for (const [key] of entries) tx.partition(name).delete(key);
  if (next === null) tx.partition(directory).delete(low);
  return true;
}
