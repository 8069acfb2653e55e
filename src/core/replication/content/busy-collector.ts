import type { PeerId } from '../../kernel/machine.ts';
import type { From } from '../../routing/router.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { CollectSync } from '../replica-message.ts';
import type { HeldItem } from './large-values.ts';
import { answer, viewKey, type ReplicaParts } from '../replica-parts.ts';
import { SlotGroups, slotsOf, toRuns } from '../views/slot-runs.ts';
import { replicasOf, type View } from '../views/view.ts';
import { activeSlot } from './collector.ts';
import type { Copied, Copier } from './copier.ts';

/** The answer to `collect.sync` comes after a copy, which takes several requests for a large slot. */
const SYNC_REQUEST_COUNT = 8;

/** A slot in one view, and the counter up to which its deletions are to be forgotten. */
type Goal = { readonly view: View; readonly floor: number };

type Collection = Goal & {
  readonly deletions: readonly HeldItem[];
  /** Other owners with which the slot has yet to be exchanged. */
  readonly awaited: Set<PeerId>;
};

/**
 * Forgets deletions in slots that are written all the time, whose cells never have equal content at one moment, as
 * `Collector` requires. It relies only on facts that later writes cannot undo:
 *
 * 1. Every other owner copies the slot from the first owner, and confirms durably. So all cells have the deletions, or
 *    newer versions, and none has a value that they hide.
 * 2. Each owner also confirms that it is sealed: it accepts no new key up to the floor, and holds no lock of a
 *    transaction that could still write one.
 * 3. Then the first owner copies the slot from each of them. So it has every key that will ever have a counter up to
 *    the floor, and may take all other such keys for deleted. It drops the deletions that are unchanged.
 * 4. The others copy the slot again, and so forget the same deletions. An owner that misses this does so by repair.
 *
 * The floor is the one that `Collector` raised a round earlier, so the locks from before that have ended.
 */
export class BusyCollector {
  readonly #parts: ReplicaParts;
  readonly #copier: Copier;
  /** Deletions from before this time were due in the previous round. */
  #overdueMs = -Infinity;
  #isRunning = false;
  /** First owners whose slots are being copied. */
  readonly #sources = new Set<PeerId>();

  constructor(parts: ReplicaParts, copier: Copier) {
    this.#parts = parts;
    this.#copier = copier;
  }

  /** Starts collections for the slots whose deletions the previous round of `Collector` has left. */
  start(out: ReplicaOut): void {
    const overdueMs = this.#overdueMs;
    this.#overdueMs = out.now - this.#parts.config.deletedMs;
    if (this.#isRunning) return;
    const collections = new Map<number, Collection>();
    for (const slot of this.#parts.items.slots()) {
      const collection = this.#plan(slot, overdueMs);
      if (collection) collections.set(slot, collection);
    }
    const owners = this.#othersOf(collections);
    let openCount = owners.size;
    this.#isRunning = openCount > 0;
    if (openCount === 0) return this.#finish(collections, out);
    for (const owner of owners) {
      this.#exchange(owner, collections, out, () => {
        if (--openCount === 0) this.#finish(collections, out);
      });
    }
  }

  /** Copies the slots from their first owner, and answers with those that are complete and sealed here. */
  onSync({ groups }: CollectSync, from: From, out: ReplicaOut): void {
    const source = groups[0]?.view.owners[0];
    if (source === undefined || this.#sources.has(source)) return; // A repeated request.
    const goals = new Map<number, Goal>();
    for (const { slots: runs, view, floor } of groups) {
      if (view.owners[0] !== source) continue;
      for (const slot of slotsOf(runs)) {
        if (activeSlot(this.#parts, slot, view)) goals.set(slot, { view, floor });
      }
    }
    this.#sources.add(source);
    this.#copier.copy(source, goals.keys(), out, copied => {
      this.#sources.delete(source);
      const done = [...goals].flatMap(([slot, goal]) =>
        isWhole(copied.get(slot), goal.view, source) && this.#isSealed(slot, goal) ? [slot] : [],
      );
      answer(this.#parts.router, from, { type: 'collect.syncOk', slots: toRuns(done) });
    });
  }

  #plan(slot: number, overdueMs: number): Collection | null {
    const { slots, items, ring, post } = this.#parts;
    const known = slots.get(slot);
    if (known?.view.owners[0] !== ring.self.peer) return null;
    const overdue = items.deletedBefore(slot, overdueMs);
    if (overdue === 0) return null;
    const goal = { view: known.view, floor: Math.max(overdue, known.collected) };
    const awaited = new Set(known.view.owners.filter(owner => owner !== ring.self.peer));
    if ([...awaited].some(owner => post.isSuspected(owner))) return null;
    if (!this.#isSealed(slot, goal)) return null;
    const deletions = items
      .deletionsBefore(slot, this.#overdueMs)
      .filter(({ version }) => version.counter <= goal.floor);
    return { ...goal, deletions, awaited };
  }

  /** Steps 1 to 3 with one owner. */
  #exchange(
    owner: PeerId,
    collections: ReadonlyMap<number, Collection>,
    out: ReplicaOut,
    onDone: () => void,
  ): void {
    this.#sync(owner, collections, sealed => {
      this.#copier.copy(owner, sealed, out, copied => {
        for (const [slot, { view, awaited }] of collections) {
          if (isWhole(copied.get(slot), view, owner)) awaited.delete(owner);
        }
        onDone();
      });
    });
  }

  #finish(collections: ReadonlyMap<number, Collection>, out: ReplicaOut): void {
    const { slots, items } = this.#parts;
    this.#isRunning = false;
    const done = new Map<number, Goal>();
    const gone: string[] = [];
    for (const [slot, collection] of collections) {
      const known = slots.get(slot);
      if (!known || collection.awaited.size > 0 || !this.#isSealed(slot, collection)) continue;
      known.collected = Math.max(known.collected, collection.floor);
      slots.touch(slot);
      for (const item of collection.deletions) {
        if (items.get(item.key) === item) gone.push(item.key);
      }
      done.set(slot, collection);
    }
    if (done.size === 0) return;
    slots.flush(out); // The floor is written before any deletion is dropped.
    this.#parts.drop(gone, out);
    out.count('replica.collectedBusy');
    for (const owner of this.#othersOf(done)) this.#sync(owner, done, () => {});
  }

  /** Has the owner copy those of the slots in which it has cells; calls back with the slots that it confirms. */
  #sync(owner: PeerId, goals: ReadonlyMap<number, Goal>, onDone: (slots: number[]) => void): void {
    const { post, placement, config } = this.#parts;
    const groups = new SlotGroups<Goal>();
    let cell = 0;
    for (const [slot, { view, floor }] of goals) {
      const replica = view.owners.indexOf(owner);
      if (replica < 0) continue;
      groups.add(`${viewKey(view)} ${floor}`, slot, { view, floor });
      cell = placement.cell(slot, replica);
    }
    const message = {
      type: 'collect.sync',
      groups: groups.map((goal, slots) => ({ slots, ...goal })),
    } as const;
    post.ask(owner, cell, message, SYNC_REQUEST_COUNT * config.requestTimeoutMs, told => {
      const slots = told?.type === 'collect.syncOk' ? [...slotsOf(told.slots)] : [];
      onDone(slots.filter(slot => goals.has(slot)));
    });
  }

  /** Whether no key without a value here can get a counter up to the floor any more. */
  #isSealed(slot: number, { view, floor }: Goal): boolean {
    const { items, locks } = this.#parts;
    const known = activeSlot(this.#parts, slot, view);
    if (!known || known.raised < floor) return false;
    const mayGetLowCounter = (key: string): boolean =>
      !items.get(key)?.value && locks.pendingCounter(key) <= floor;
    return !locks.keysIn(slot).some(mayGetLowCounter);
  }

  #othersOf(goals: ReadonlyMap<number, Goal>): Set<PeerId> {
    const owners = new Set([...goals.values()].flatMap(({ view }) => view.owners));
    owners.delete(this.#parts.ring.self.peer);
    return owners;
  }
}

/** Whether the copy is of all cells that the view gives to the source. */
function isWhole(copied: readonly Copied[] | undefined, view: View, source: PeerId): boolean {
  const held = copied?.find(({ epoch }) => epoch === view.epoch)?.replicas;
  return held !== undefined && replicasOf(view, source).every(replica => held.includes(replica));
}
