import type { Change } from '../../kernel/machine.ts';
import type { ObserveServer } from '../observation/observe-server.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { Item } from '../replica-message.ts';
import { isForgotten, type ReplicaParts } from '../replica-parts.ts';
import type { Copier } from './copier.ts';

/** Changes the items of a peer, in memory and in its store together. */
export class StoredItems {
  readonly #parts: ReplicaParts;
  readonly #copier: Copier;
  readonly #observed: ObserveServer;
  /** Keys whose records in the store are damaged, until their slots have been filled again. */
  readonly #damagedKeys: Set<string>;

  constructor(
    parts: ReplicaParts,
    copier: Copier,
    observed: ObserveServer,
    damagedKeys: readonly string[],
  ) {
    this.#parts = parts;
    this.#copier = copier;
    this.#observed = observed;
    this.#damagedKeys = new Set(damagedKeys);
  }

  /** Stores the items that are newer than those here. */
  apply(items: readonly Item[], durability: 'strict' | 'relaxed', out: ReplicaOut): void {
    const changes: Change[] = [];
    const applied: Item[] = [];
    for (const item of items) {
      // It may have been deleted since it was requested.
      if (isForgotten(this.#parts, item)) continue;
      this.#parts.fences.beforeChange(item.key);
      if (!this.#parts.values.store(item, held => this.#parts.items.put(held, out.now))) continue;
      changes.push({ table: 'items', key: item.key, value: item });
      applied.push(item);
    }
    if (changes.length === 0) return;
    out.persist(changes, durability);
    out.emit({ type: 'replica.applied', items: applied });
    this.#observed.onApplied(applied, out);
    out.emit({ type: 'replica.changed' });
  }

  /** Drops all items of these slots, which other peers own. */
  empty(slots: readonly number[], out: ReplicaOut): void {
    this.#copier.onEmptied(slots);
    for (const slot of slots) this.#parts.slots.empty(slot);
    this.#parts.slots.flush(out); // Before any item is deleted.
    const keys = slots.flatMap(slot => [...this.#parts.items.in(slot)].map(({ key }) => key));
    this.drop(keys, out);
  }

  drop(keys: readonly string[], out: ReplicaOut): void {
    const changes: Change[] = [];
    for (const key of keys) {
      this.#parts.fences.beforeChange(key);
      if (this.#parts.items.remove(key)) changes.push({ table: 'items', key, value: undefined });
    }
    if (changes.length === 0) return;
    out.persist(changes, 'relaxed');
    out.emit({ type: 'replica.changed' });
  }

  /** Drops records of damaged keys once their slots have been refilled. */
  forgetDamaged(out: ReplicaOut): void {
    const gone: Change[] = [];
    for (const key of this.#damagedKeys) {
      const cells = this.#parts.slots.get(this.#parts.placement.slotOf(key))?.cells;
      const states = [...(cells?.values() ?? [])];
      if (states.length === 0 || states.some(state => state !== 'holding')) continue;
      this.#damagedKeys.delete(key);
      if (!this.#parts.items.get(key)) gone.push({ table: 'items', key, value: undefined });
    }
    if (gone.length > 0) out.persist(gone, 'relaxed');
  }
}
