import type { ReplicaOut } from './replica-contract.ts';
import type { ReplicaParts } from './replica-parts.ts';
import type { SlotTable } from './views/slot-table.ts';
import type { Steward } from './views/steward.ts';

/** Reports when own or wanted cells have been without a majority for long, and when they have one again. */
export class WaitingWatch {
  readonly #parts: ReplicaParts;
  readonly #steward: Steward;
  /** Since when own cells wait for a majority. */
  #stuckMs: number | null = null;
  #isWaiting = false;

  constructor(parts: ReplicaParts, steward: Steward) {
    this.#parts = parts;
    this.#steward = steward;
  }

  check(isBusy: boolean, out: ReplicaOut): void {
    if (!isBusy) {
      this.#stuckMs = null;
      if (this.#isWaiting) out.emit({ type: 'replica.waiting', cellCount: 0 });
      this.#isWaiting = false;
      return;
    }
    this.#stuckMs ??= out.now;
    if (this.#isWaiting || out.now - this.#stuckMs < this.#parts.config.waitingMs) return;
    if (this.#parts.ring.standing !== 'member') return;
    const cellCount = Math.max(this.#steward.openCount, inactiveCellCount(this.#parts.slots));
    if (cellCount === 0) return;
    this.#isWaiting = true;
    out.emit({ type: 'replica.waiting', cellCount });
  }
}

/** The number of this peer's cells that are not active. */
export function inactiveCellCount(slots: SlotTable): number {
  let count = 0;
  for (const { slot, cells } of slots.open()) {
    for (const replica of cells.keys()) {
      if (slots.state(slot, replica) !== 'active') count += 1;
    }
  }
  return count;
}
