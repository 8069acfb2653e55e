import type { PeerId } from '../../kernel/machine.ts';
import type { From } from '../../routing/router.ts';
import { hasBases } from '../lineage/lineage-tag.ts';
import { isUnknownSlot } from '../lineage/unknown-slots.ts';
import { answer, contentDigest, viewKey, type ReplicaParts } from '../replica-parts.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { CollectDrop, CollectRaise, CollectRaiseOk } from '../replica-message.ts';
import { SlotGroups, slotsOf } from '../views/slot-runs.ts';
import { holdingReplicas, type Slot } from '../views/slot-table.ts';
import { isSameEpoch, type View } from '../views/view.ts';

/** A collection under way, with the content digest that each replica of the slot has reported. */
type Collection = {
  readonly view: View;
  readonly floor: number;
  readonly digests: Map<number, string>;
};

/** What owners are told about a slot; the digest is empty until all have reported the same one. */
type Floor = Omit<Collection, 'digests'> & { readonly digest: string };

/** The floors for one owner, and a cell of that owner. */
type Floors = { readonly cell: number; readonly groups: SlotGroups<Floor> };

/**
 * Forgets deletions. A missing key counts as having the version `collected`, so no replica may say so before all
 * replicas are known to lack nothing below it. This takes two steps. First all cells of the slot stop accepting new
 * keys up to a floor, and report their content. If that is equal at all of them, none lacks a key below the floor or
 * ever will, and the deletions below it can be dropped. They are dropped only where nothing has changed since: a newer
 * deletion may be at some of the cells only, and if it were forgotten, the deleted value would become the newest one
 * again. Slots that never stand still for so long are left to `BusyCollector`.
 *
 * (The design's single step is not enough: a cell that had missed the first write of one key would
 * take another key's collected deletion for this one's.)
 */
export class Collector {
  readonly #parts: ReplicaParts;
  readonly #collections = new Map<number, Collection>();

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  /** Starts collections for slots that have old deletions, and whose first cell is this peer's. */
  start(out: ReplicaOut): void {
    const { slots, items, ring, config } = this.#parts;
    this.#collections.clear(); // Collections that have not ended by now have failed.
    // A deletion from an earlier run has the time 0. It counts as old, or short visits would never forget one.
    const dueMs = Math.max(out.now - config.deletedMs, Number.MIN_VALUE);
    for (const slot of items.slots()) {
      const known = slots.get(slot);
      if (!known || known.view.owners[0] !== ring.self.peer) continue;
      if (slots.state(slot, 0) !== 'active') continue;
      const deleted = items.deletedBefore(slot, dueMs);
      if (deleted === 0) continue;
      // A key with a low version is deleted with a low one, perhaps below the floor of an earlier collection.
      const floor = Math.max(deleted, known.collected);
      this.#collections.set(slot, { view: known.view, floor, digests: new Map() });
    }
    for (const [owner, { cell, groups }] of this.#byOwner([...this.#collections.keys()])) {
      const floors = groups.map(({ view, floor }, runs) => ({ slots: runs, view, floor }));
      const message = { type: 'collect.raise', groups: floors } as const;
      this.#parts.post.ask(owner, cell, message, config.requestTimeoutMs, answer => {
        if (answer?.type === 'collect.raiseOk') this.#onRaised(owner, answer, out);
      });
    }
  }

  onRaise({ groups }: CollectRaise, from: From, out: ReplicaOut): void {
    const { slots, locks, router } = this.#parts;
    const raised = new SlotGroups<{ digest: string; replicas: number[] }>();
    for (const { slots: runs, view, floor } of groups) {
      for (const slot of slotsOf(runs)) {
        const known = activeSlot(this.#parts, slot, view);
        if (!known) continue;
        if (floor > known.raised) {
          known.raised = floor;
          slots.touch(slot);
        }
        // A locked item may have been committed with a counter below the floor, and not have arrived here yet.
        if (locks.hasAny(slot)) continue;
        const digest = contentDigest(this.#parts, slot);
        const replicas = holdingReplicas(known);
        raised.add(`${digest} ${replicas.join()}`, slot, { digest, replicas });
      }
    }
    slots.flush(out);
    answer(router, from, {
      type: 'collect.raiseOk',
      groups: raised.map((of, runs) => ({ slots: runs, ...of })),
    });
  }

  onDrop({ groups }: CollectDrop, from: From, out: ReplicaOut): void {
    const { slots, items, locks, router } = this.#parts;
    const gone: string[] = [];
    for (const { slots: runs, view, floor, digest } of groups) {
      for (const slot of slotsOf(runs)) {
        const known = activeSlot(this.#parts, slot, view);
        if (!known || floor < known.collected || floor > known.raised) continue;
        if (locks.hasAny(slot)) continue;
        if (contentDigest(this.#parts, slot) !== digest) continue;
        known.collected = floor;
        slots.touch(slot);
        for (const { key, version, value } of items.in(slot)) {
          if (value === null && version.counter <= floor) gone.push(key);
        }
      }
    }
    slots.flush(out); // The floor is written before any deletion is dropped.
    this.#parts.drop(gone, out);
    answer(router, from, { type: 'collect.dropOk' });
  }

  #onRaised(owner: PeerId, { groups }: CollectRaiseOk, out: ReplicaOut): void {
    const { placement, config } = this.#parts;
    const agreed: number[] = [];
    for (const { slots: runs, digest, replicas } of groups) {
      for (const slot of slotsOf(runs)) {
        const collection = this.#collections.get(slot);
        if (!collection) continue;
        for (const replica of replicas) {
          if (collection.view.owners[replica] === owner) collection.digests.set(replica, digest);
        }
        const { digests } = collection;
        if (digests.size < placement.degree) continue;
        if (new Set(digests.values()).size === 1) agreed.push(slot);
        else this.#collections.delete(slot); // Retried after the replicas have been repaired.
      }
    }
    for (const [peer, { cell, groups: toTell }] of this.#byOwner(agreed)) {
      const floors = toTell.map((of, slots) => ({ slots, ...of }));
      const message = { type: 'collect.drop', groups: floors } as const;
      this.#parts.post.ask(peer, cell, message, config.requestTimeoutMs, () => {
        // An owner that misses this message learns the floor by repair.
      });
    }
    for (const slot of agreed) this.#collections.delete(slot);
    if (agreed.length > 0) out.count('replica.collected');
  }

  #byOwner(slots: readonly number[]): Map<PeerId, Floors> {
    const { placement } = this.#parts;
    const owners = new Map<PeerId, Floors>();
    for (const slot of slots) {
      const collection = this.#collections.get(slot);
      if (!collection) continue;
      const { view, floor } = collection;
      const digest = collection.digests.get(0) ?? '';
      for (const owner of new Set(view.owners)) {
        const cell = placement.cell(slot, view.owners.indexOf(owner));
        const floors = owners.get(owner) ?? { cell, groups: new SlotGroups<Floor>() };
        floors.groups.add(`${viewKey(view)} ${floor} ${digest}`, slot, { view, floor, digest });
        owners.set(owner, floors);
      }
    }
    return owners;
  }
}

/** The slot, if its cells here are active in exactly this view. */
export function activeSlot(parts: ReplicaParts, slot: number, view: View): Slot | null {
  const known = parts.slots.get(slot);
  if (!known || known.accepted || !isSameEpoch(view, known.view)) return null;
  // In a slot without a copy, a tombstone is the only record that a key was deleted.
  if (known.view.isClosed || isUnknownSlot(parts.items, slot)) return null;
  // Another continuation may have inherited the key from this one, so its deletion has to be delivered.
  if (parts.ring.terms?.continues && hasBases(parts.ring.terms)) return null;
  return holdingReplicas(known).length > 0 ? known : null;
}
