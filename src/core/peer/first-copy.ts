import { decode } from '../kernel/codec.ts';
import type { Value } from '../kernel/value.ts';
import { digestOfItems } from '../replication/content/digest.ts';
import { partitionOf } from '../replication/content/partition-key.ts';
import { compareTexts, partitionKey, toSortKey } from '../replication/content/sort-key.ts';
import { latestItems, openWrites } from '../replication/locks/open-writes.ts';
import { PART_PREFIX } from '../replication/locks/part-prefix.ts';
import { parsePart } from '../replication/locks/part-record.ts';
import type { Seed } from '../replication/observation/observe-contract.ts';
import type { Item } from '../replication/replica-message.ts';
import { Placement } from '../replication/views/placement.ts';
import { parseBlock, type SlotRecord } from '../replication/views/slot-records.ts';
import type { RingTerms } from '../ring/ring-message.ts';
import { placeIn } from './place.ts';
import type { StoredContent } from './records.ts';

/* A page runs this file before it has the code of a peer, so the file imports only schemas and small functions. */

/** One state of a vault's log, which a new device has verified. It has all of each commit or none of it. */
export type FirstCopy = {
  readonly terms: RingTerms;
  /** The values of a partition by their sort keys, and the digest that its observers would have. Null if a value is damaged. */
  read(
    name: string,
  ): { readonly entries: ReadonlyMap<string, Value>; readonly digest: string } | null;
  /** The same rows, for an observation of the partition. */
  seedOf(name: string): Seed;
};

/** Whether the peer has a majority of every slot with its data: only then has it taken part in every commit. */
export function hasAllSlots(terms: RingTerms, slots: readonly SlotRecord[]): boolean {
  const { majority, slotCount } = new Placement(terms);
  const isHeld = ({ cells }: SlotRecord): boolean =>
    cells.filter(({ state }) => state === 'holding').length >= majority;
  return slots.filter(isHeld).length >= slotCount;
}

/**
 * Reads the store of a vault's peer. Null unless that has all data of a lineage, and its open transactions are readable.
 * `records` need not include the items. `itemsNear` unpacks those of a partition, and may add others.
 */
export function firstCopyOf(
  records: StoredContent['records'],
  itemsNear: (partition: string) => readonly Item[],
): FirstCopy | null {
  const terms = placeIn({ records })?.terms;
  const slots = records.flatMap(
    ({ table, key, value }) => (table === 'cells' && parseBlock(key, value)) || [],
  );
  if (!terms || !hasAllSlots(terms, slots)) return null;

  // The vault's vote commits a write, and its outcome may not be in the log yet. So the writes of its votes count.
  const ofParts = records.filter(
    ({ table, key }) => table === 'transactions' && key.startsWith(PART_PREFIX),
  );
  const parts = ofParts.flatMap(({ value }) => parsePart(value) ?? []);
  if (parts.length < ofParts.length) return null;
  const voted = openWrites(parts);

  const seedOf = (name: string): Seed => {
    const partition = partitionKey(name);
    const items = [...itemsNear(partition), ...voted].filter(
      ({ key }) => partitionOf(key) === partition,
    );
    const rows = latestItems(items, []).flatMap(({ key, version, value }) =>
      value ? [{ key, version, value }] : [],
    );
    return rows.sort((a, b) => compareTexts(a.key, b.key));
  };
  return { terms, seedOf, read: name => decoded(partitionKey(name), seedOf(name)) };
}

function decoded(partition: string, rows: Seed): ReturnType<FirstCopy['read']> {
  const entries = new Map<string, Value>();
  for (const { key, value } of rows) {
    const found = value instanceof Uint8Array && decode(value.slice());
    if (!found) return null;
    entries.set(toSortKey(key.slice(partition.length)), found.value);
  }
  return { entries, digest: digestOfItems(rows) };
}
