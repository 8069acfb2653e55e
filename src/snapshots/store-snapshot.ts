import { RELEASE } from '../core/kernel/release.ts';
import { parsePlace, PLACE_KEY } from '../core/peer/place.ts';
import { readRecords } from '../core/peer/records.ts';
import { ItemTable } from '../core/replication/content/item-table.ts';
import { lineageIdOf, lineageOf } from '../core/replication/lineage/lineage-tag.ts';
import { CopyStore } from '../core/replication/standby/copy-store.ts';
import { Placement } from '../core/replication/views/placement.ts';
import { readStoreFile } from '../runtime/store/store-file.ts';
import { BlockWriter } from './block-writer.ts';
import { damaged } from './errors.ts';
import { inBlocks, networkIdOf, type StoredItem } from './format.ts';

/**
 * The replicas and the standby copy in a file of `ring.export`, in the format of a snapshot. It is for reading only: one
 * peer may lack keys, or have a transaction in part. Throws as `readStoreFile` does.
 */
export function snapshotOfStore(bytes: Uint8Array): Uint8Array[] {
  const file = readStoreFile(bytes);
  const place = file.records.find(({ table, key }) => table === 'meta' && key === PLACE_KEY);
  const terms = parsePlace(place?.value)?.terms;
  if (!terms) throw damaged('the exported peer belongs to no network');
  const placement = new Placement(terms);
  const { items, standby } = readRecords(file).replicas;
  const copy = new CopyStore(standby.copy, lineageOf(terms)).load(placement);
  const newest = copy?.table.items ?? new ItemTable(placement);
  for (const item of items) newest.put(item);
  const live = [...newest.all()].flatMap(({ item: { key, value } }): StoredItem[] =>
    value instanceof Uint8Array ? [[key, value]] : [],
  );
  const header = {
    network: file.network,
    networkId: networkIdOf(file.network),
    lineage: lineageIdOf(terms),
    takenAtMs: file.madeAtMs,
    release: RELEASE,
    replicationDegree: terms.degree,
    slotCount: terms.slotCount,
    hasFiles: false,
  };
  const writer = new BlockWriter();
  return [
    writer.write({ kind: 'header', body: header }),
    ...Array.from(inBlocks(live), body => writer.write({ kind: 'items', body })),
    writer.write({ kind: 'trailer', body: { itemCount: live.length, fileCount: 0 } }),
  ];
}
