import { pushTo, type PeerId } from '../../kernel/machine.ts';
import type { Copier } from './copier.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';

/**
 * Keeps active replicas equal in the background: copies newer items from the other owners of its slots, one owner after
 * the other. An equal slot only costs its digest.
 */
export class Repair {
  readonly #parts: ReplicaParts;
  readonly #copier: Copier;
  #isRunning = false;

  constructor(parts: ReplicaParts, copier: Copier) {
    this.#parts = parts;
    this.#copier = copier;
  }

  /** Starts a round, unless one is under way. */
  start(out: ReplicaOut): void {
    if (this.#isRunning) return;
    const bySource = new Map<PeerId, number[]>();
    const { slots, ring } = this.#parts;
    for (const { slot, view, cells, accepted } of slots.all()) {
      if (accepted || ![...cells.values()].includes('holding')) continue;
      for (const owner of new Set(view.owners)) {
        if (owner === ring.self.peer) continue;
        pushTo(bySource, owner, slot);
      }
    }
    this.#isRunning = true;
    this.#next([...bySource], out);
  }

  #next(left: readonly (readonly [PeerId, readonly number[]])[], out: ReplicaOut): void {
    const [first, ...rest] = left;
    if (!first) {
      this.#isRunning = false;
      return;
    }
    const [source, asked] = first;
    const { post, backoff } = this.#parts;
    if (post.isSuspected(source) || backoff.isAbsent(source)) return this.#next(rest, out);
    this.#copier.copy(source, asked, out, () => this.#next(rest, out), { isForItems: true });
  }
}
