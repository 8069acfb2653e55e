import { CollectionError } from '../model/errors.ts';
import { KEY_END, KEY_START } from '../model/sort-key.ts';
import type { SourcePorts } from '../support/row-copy.ts';
import type { PartitionStore } from '../support/store.ts';
import { Layout } from './layout.ts';
import { RowCache } from './row-cache.ts';
import { observePart } from './runs/observed-runs.ts';
import { hasRowsLeft } from './schema/foundings.ts';

/**
 * Follows the rows of a collection that this page does not declare. It never writes. So after a merge or a recovery it
 * fails until a page with the collection's validator has moved the rows.
 */
export function undeclaredSource(
  store: PartitionStore,
  name: string,
  ports: SourcePorts,
): RowCache {
  const layout = new Layout(store, name);
  let isInPlace = false;
  let stop: (() => void) | undefined;
  const open = async (isMoved: boolean): Promise<void> => {
    stop ??= observePart(store, { run: layout.name, from: KEY_START, to: KEY_END }, () => {
      isInPlace = false;
      ports.onStale();
    });
    isInPlace = !isMoved && (isInPlace || !(await hasRowsLeft(layout)));
    if (isInPlace) return;
    throw new CollectionError('index-building', `${name} is still taking over its rows`);
  };
  const present = async <Row>(row: Row): Promise<Row> => row;
  return new RowCache(layout, { ...ports, present, open, onStop: () => stop?.() });
}
