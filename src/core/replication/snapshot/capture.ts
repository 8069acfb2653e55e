import { itemBytes } from '../content/item-bytes.ts';
import type { ItemTable } from '../content/item-table.ts';
import type { HeldItem, LargeValues } from '../content/large-values.ts';
import type { View } from '../views/view.ts';
import type { SnapshotReadOk } from './snapshot-message.ts';

/** The cells of a slot at the moment of its capture. */
export type CapturedCells = {
  readonly view: View;
  readonly replicas: readonly number[];
  readonly digest: string;
  readonly collected: number;
};

type CapturedSlot = CapturedCells & {
  /** The former items of the keys that have changed since. Null for a key that had none. */
  readonly former: Map<string, HeldItem | null>;
  formerBytes: number;
};

/** The approximate memory of a key that had no item, without its text. */
const ABSENT_BYTES = 64;

/** Slots as they were at one moment each: the live items, and the former ones of all keys that have changed. */
export class Capture {
  readonly #items: ItemTable;
  readonly #values: LargeValues;
  readonly #slots = new Map<number, CapturedSlot>();
  /** The keys of the slot that was read last, in order: a large slot takes many pages. */
  #sorted: { readonly slot: number; readonly keys: readonly string[] } | null = null;
  #formerBytes = 0;

  constructor(items: ItemTable, values: LargeValues) {
    this.#items = items;
    this.#values = values;
  }

  get slots(): ReadonlyMap<number, CapturedCells> {
    return this.#slots;
  }

  get formerBytes(): number {
    return this.#formerBytes;
  }

  add(slot: number, cells: CapturedCells): void {
    this.#slots.set(slot, { ...cells, former: new Map(), formerBytes: 0 });
  }

  free(slot: number): void {
    this.#formerBytes -= this.#slots.get(slot)?.formerBytes ?? 0;
    this.#slots.delete(slot);
  }

  /** Must be called before the key's item is replaced or removed, and before that is written to the store. */
  keep(key: string): void {
    const captured = this.#slots.get(this.#items.placement.slotOf(key));
    if (!captured || captured.former.has(key)) return;
    const item = this.#items.get(key);
    const bytes = item ? itemBytes(item) : ABSENT_BYTES + key.length;
    captured.former.set(key, item);
    captured.formerBytes += bytes;
    this.#formerBytes += bytes;
    // The store is about to lose a large value. A page that needs it meanwhile waits for this same read.
    if (item) this.#values.loadOne(item, filled => captured.former.set(key, filled));
  }

  /** Calls back with about `bytesMax` of these slots, which must all be captured. `after` applies to the first. */
  read(
    { slots, after, bytesMax }: { slots: number[]; after: string | null; bytesMax: number },
    onPage: (page: Omit<SnapshotReadOk, 'type'>) => void,
  ): void {
    const held: (HeldItem & { readonly slot: number })[] = [];
    let bytes = 0;
    let hasMore = false;
    for (const item of this.#each(slots, after)) {
      hasMore = bytes >= bytesMax;
      if (hasMore) break;
      held.push(item);
      bytes += itemBytes(item);
    }
    this.#values.load(held, filled =>
      onPage({
        items: filled.map(({ slot, key, version: { counter, writer, incarnation }, value }) => [
          slot,
          key,
          { counter, writer, incarnation },
          value,
        ]),
        hasMore,
      }),
    );
  }

  *#each(slots: number[], after: string | null): Iterable<HeldItem & { readonly slot: number }> {
    for (const slot of slots) {
      const former = this.#slots.get(slot)?.former ?? new Map<string, HeldItem | null>();
      if (this.#sorted?.slot !== slot) {
        const live = Array.from(this.#items.in(slot), ({ key }) => key);
        this.#sorted = { slot, keys: [...new Set([...live, ...former.keys()])].sort() };
      }
      for (const key of this.#sorted.keys) {
        if (after !== null && slot === slots[0] && key <= after) continue;
        const item = former.has(key) ? former.get(key) : this.#items.get(key);
        if (item) yield { ...item, slot };
      }
    }
  }
}
