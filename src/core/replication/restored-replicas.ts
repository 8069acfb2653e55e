import { assert } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import { tableOf, type ItemTable } from './content/item-table.ts';
import { lineageOf } from './lineage/lineage-tag.ts';
import { LockTable } from './locks/lock-table.ts';
import { isPlanOf } from './locks/plan.ts';
import type { ReplicaRecords } from './replica-records.ts';
import { SlotTable } from './views/slot-table.ts';
import { isSameLineage, type Lineage } from './views/view.ts';

/** The state with which a run of a peer begins: what earlier runs have left in its store. */
export type RestoredReplicas = {
  /** The network that the peer is in now. */
  readonly lineage: Lineage;
  readonly slots: SlotTable;
  readonly items: ItemTable;
  readonly locks: LockTable;
  /** The stored views and items belong to another network. The tables are empty, and the records must be deleted. */
  readonly isForeign: boolean;
};

/**
 * Builds the tables of views, items and locks from the records of the store, so that a reloaded peer keeps its cells
 * and its promises.
 *
 * Only records of the peer's present network are used. The store can have others: if the record that names the network
 * was damaged, the peer may have joined another one. Its old data is then lost.
 */
export function restoreReplicas(ring: RingState, records: ReplicaRecords): RestoredReplicas {
  const { terms, self } = ring;
  assert(terms, 'a peer with a place must know the terms of its ring');
  const lineage = lineageOf(terms);

  const isForeign = records.slots.some(({ view }) => !isSameLineage(view.lineage, lineage));
  const usable = isForeign ? { items: [], slots: [] } : records;

  // The table needs to know the slots with damaged records: this peer may have made promises there that it has lost.
  const damage = {
    slots: new Set(records.damagedSlots),
    isAll: records.isAllDamaged,
    lastChosen: records.lastChosen ?? new Map(),
  };
  const slots = new SlotTable(self.peer, usable.slots, damage, lineage);
  const items = tableOf(terms, usable);
  const ownParts = records.parts?.filter(({ plan }) => isPlanOf(plan, lineage));
  const locks = new LockTable(items.placement, ownParts);

  return { lineage, slots, items, locks, isForeign };
}

/**
 * Makes the cells whose stored data is damaged copy it from other owners before they answer again. Such a cell would
 * otherwise report a damaged item as missing, or a locked key as free.
 */
export function relearnDamaged({ slots, items }: RestoredReplicas, records: ReplicaRecords): void {
  for (const key of records.damagedKeys) slots.relearn(items.placement.slotOf(key));

  // These kinds of damage do not say which slots they concern.
  if (records.isAllDamaged || records.areLocksDamaged) {
    for (const { slot } of records.slots) slots.relearn(slot);
  }
}
