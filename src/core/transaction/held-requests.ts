import { remember } from '../kernel/machine.ts';
import type { Plan } from '../replication/locks/plan.ts';
import type { ReplicaParts } from '../replication/replica-parts.ts';
import { holdingReplicas } from '../replication/views/slot-table.ts';

/** Requests that are kept at a time. The oldest is dropped; its sender repeats it after a timeout. */
const HELD_COUNT_MAX = 64;

type Held = { readonly plan: Plan; readonly again: () => void };

/**
 * Keeps requests that have met a frozen or a learning cell, and handles them again when the view change is over. The
 * sender then has its answer at once, without a timeout or a pause. To the protocol this is a delayed or repeated
 * message.
 */
export class HeldRequests {
  readonly #replicas: ReplicaParts;
  readonly #held = new Map<string, Held>();

  constructor(replicas: ReplicaParts) {
    this.#replicas = replicas;
  }

  /** Keeps the request if a slot of the plan is changing here. Returns whether it did. `name` identifies repetitions. */
  hold(name: string, plan: Plan, again: () => void): boolean {
    if (!this.#isChanging(plan)) return false;
    remember(this.#held, name, { plan, again }, HELD_COUNT_MAX);
    return true;
  }

  /** Handles the requests whose slots have stopped changing. */
  release(): void {
    for (const [name, { plan, again }] of [...this.#held]) {
      if (this.#isChanging(plan)) continue;
      this.#held.delete(name);
      again();
    }
  }

  #isChanging({ items }: Plan): boolean {
    const { slots, placement } = this.#replicas;
    return items.some(({ key }) => {
      const known = slots.get(placement.slotOf(key));
      if (!known) return false;
      return known.accepted !== null || holdingReplicas(known).length < known.cells.size;
    });
  }
}
