import { ItemTable } from '../content/item-table.ts';
import { isInMemory } from '../content/large-values.ts';
import { compareVersions, type Version } from '../content/version.ts';
import type { Item } from '../replica-message.ts';
import type { Placement } from '../views/placement.ts';
import type { CopyItems } from './log-copies.ts';
import type { Floors } from './standby-message.ts';

/** The items of a standby copy. They are kept apart from the peer's replicas, so no vote or quorum can see them. */
export class CopyTable {
  readonly items: ItemTable;
  /** By slot, the counter up to which deletions are forgotten: a missing key counts as having it. */
  readonly floors = new Map<number, number>();
  /** Keys whose items differ from those on disk. */
  readonly changed = new Set<string>();

  constructor(placement: Placement, items = new ItemTable(placement)) {
    this.items = items;
  }

  /** Shares the items. */
  static of({ items, floors }: CopyItems): CopyTable {
    const table = new CopyTable(items.placement, items);
    for (const [slot, floor] of floors) table.floors.set(slot, floor);
    return table;
  }

  in(slot: number): Item[] {
    return [...this.items.in(slot)].filter(isInMemory);
  }

  floorOf(slot: number): number {
    return this.floors.get(slot) ?? 0;
  }

  isNews(key: string, version: Version): boolean {
    const known = this.items.version(key);
    if (known) return compareVersions(version, known) > 0;
    return version.counter > this.floorOf(this.items.placement.slotOf(key));
  }

  /** Stores the items that are newer than those here, and not deleted and forgotten. */
  put(items: readonly Item[]): void {
    for (const item of items) {
      if (this.isNews(item.key, item.version) && this.items.put(item)) this.changed.add(item.key);
    }
  }

  remove(keys: readonly string[]): void {
    for (const key of keys) if (this.items.remove(key)) this.changed.add(key);
  }

  /** Forgets deletions up to these counters. The table must have every commit from before an owner reported them. */
  forget(floors: Floors): void {
    for (const [slot, floor] of floors) {
      if (slot >= this.items.placement.slotCount || floor < this.floorOf(slot)) continue;
      this.floors.set(slot, floor);
      const deletions = this.items.deletionsBefore(slot, Infinity);
      this.remove(deletions.filter(one => one.version.counter <= floor).map(({ key }) => key));
    }
  }

  clone(): CopyTable {
    const clone = new CopyTable(this.items.placement);
    for (const { item } of this.items.all()) clone.items.put(item);
    for (const [slot, floor] of this.floors) clone.floors.set(slot, floor);
    return clone;
  }
}
