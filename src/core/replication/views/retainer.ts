import { pushTo, type PeerId } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { slotsOf, toRuns } from './slot-runs.ts';
import { isNewer, isSameEpoch, replicasOf, type View } from './view.ts';
import { isLastCopy } from './slot-table.ts';

/** The interval at which new owners are asked whether they have the data, and the longest that it grows to. */
const ASK_MS = 250;
const ASK_MS_MAX = 4_000;

/** About so many items are dropped in one step: more would block the page. */
const DROPPED_COUNT_MAX = 1_000;

/**
 * Retains the data of cells with new owners until all of these have it, and drops it then. A former owner may be the
 * only one that has some value.
 */
export class Retainer {
  readonly #parts: ReplicaParts;
  /** By slot, the replicas whose owners have reported that they have the data of the known epoch. */
  readonly #holding = new Map<number, { readonly epoch: number; readonly replicas: Set<number> }>();
  #nextMs = 0;
  #pauseMs = ASK_MS;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  /** Slots whose data is retained for new owners. */
  get slots(): number[] {
    const slots: number[] = [];
    for (const known of this.#parts.slots.open()) {
      if (known.retained && !isLastCopy(known)) slots.push(known.slot);
    }
    return slots;
  }

  /** A new owner reports that it has the data now. */
  hurry(): void {
    this.#nextMs = 0;
    this.#pauseMs = ASK_MS;
  }

  /** Asks new owners, and drops what they have. Returns whether any data was retained. */
  advance(out: ReplicaOut): boolean {
    const kept = this.slots;
    for (const slot of this.#holding.keys()) {
      if (!this.#parts.slots.get(slot)?.retained) this.#holding.delete(slot);
    }
    if (kept.length === 0) return false;
    this.#release(kept, out);
    if (out.now < this.#nextMs) return true;
    this.#nextMs = out.now + this.#pauseMs;
    this.#pauseMs = Math.min(this.#pauseMs * 1.5, ASK_MS_MAX);
    this.#ask(kept, out);
    return true;
  }

  #ask(kept: readonly number[], out: ReplicaOut): void {
    const { slots, ring, post, placement, config } = this.#parts;
    const toAsk = new Map<PeerId, number[]>();
    for (const slot of kept) {
      for (const owner of new Set(slots.get(slot)?.view.owners)) {
        if (owner === ring.self.peer) continue;
        pushTo(toAsk, owner, slot);
      }
    }
    for (const [owner, asked] of toAsk) {
      const first = asked[0] ?? 0;
      const view = slots.view(first);
      const cell = placement.cell(first, (view && replicasOf(view, owner)[0]) ?? 0);
      const message = { type: 'view.ask', slots: toRuns(asked) } as const;
      post.ask(owner, cell, message, config.requestTimeoutMs, answer => {
        if (answer?.type !== 'view.askOk') return;
        for (const { slots: runs, view, holding } of answer.groups) {
          for (const slot of slotsOf(runs)) this.#onHolding(owner, slot, view, holding);
        }
        slots.flush(out);
        this.#release(this.slots, out);
      });
    }
  }

  #onHolding(owner: PeerId, slot: number, view: View, holding: readonly number[]): void {
    const { slots } = this.#parts;
    const known = slots.get(slot);
    if (!known) return;
    if (isNewer(view, known.view)) return void slots.adopt(slot, view, null);
    if (!isSameEpoch(view, known.view)) return;
    const entry = this.#holding.get(slot);
    const { replicas } = entry?.epoch === view.epoch ? entry : { replicas: new Set<number>() };
    for (const replica of holding) if (known.view.owners[replica] === owner) replicas.add(replica);
    this.#holding.set(slot, { epoch: view.epoch, replicas });
  }

  #release(kept: readonly number[], out: ReplicaOut): void {
    const { slots, items, placement } = this.#parts;
    const released: number[] = [];
    let droppedCount = 0;
    for (const slot of kept) {
      if (droppedCount >= DROPPED_COUNT_MAX) break; // The other slots follow in the next step.
      const known = slots.get(slot);
      const held = this.#holding.get(slot);
      if (!known || held?.epoch !== known.view.epoch) continue;
      const all = new Set(held.replicas);
      for (const [replica, state] of known.cells) if (state === 'holding') all.add(replica);
      if (all.size < placement.degree) continue;
      slots.release(slot);
      released.push(slot);
      if (known.cells.size === 0) droppedCount += items.countIn(slot);
    }
    if (released.length === 0) return;
    slots.flush(out);
    const unowned = released.filter(
      slot => !slots.get(slot)?.cells.size && !slots.get(slot)?.retained,
    );
    this.#parts.empty(unowned, out);
    out.emit({ type: 'replica.changed' });
    this.#parts.wake(out);
  }
}
