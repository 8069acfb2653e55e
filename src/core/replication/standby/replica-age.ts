import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import { REPLICA_AGE_KEY } from './standby-key.ts';

/** The time is stored at most this often, and only after a commit: a peer at rest writes nothing. */
const SAVE_MS = 30_000;

/** Knows when this peer's replicas were last up to date, also after a restart. */
export class ReplicaAge {
  readonly #parts: ReplicaParts;
  readonly #wallMs: () => number;
  /** Both in milliseconds since the epoch. */
  #atMs: number | null;
  #savedMs = -Infinity;

  constructor(parts: ReplicaParts, wallMs: () => number, stored: unknown) {
    this.#parts = parts;
    this.#wallMs = wallMs;
    this.#atMs = typeof stored === 'number' && Number.isFinite(stored) ? stored : null;
  }

  /** An upper bound; null if it is unknown, or this peer has no replica. */
  get ageMs(): number | null {
    const isOwner = [...this.#parts.slots.parts()].some(one => holdingReplicas(one).length > 0);
    return this.#atMs === null || !isOwner ? null : Math.max(0, this.#wallMs() - this.#atMs);
  }

  onCommit(out: ReplicaOut): void {
    this.#atMs = this.#wallMs();
    if (this.#atMs < this.#savedMs + SAVE_MS) return;
    this.#savedMs = this.#atMs;
    out.persist([{ table: 'meta', key: REPLICA_AGE_KEY, value: this.#atMs }], 'relaxed');
  }

  /** An owner of all slots that is linked to a majority of each group would have heard of any commit. */
  look(): void {
    const { slots, placement, post, ring } = this.#parts;
    const parts = [...slots.parts()];
    const views = new Set(parts.map(({ view }) => view));
    const hasMajority = [...views].every(({ owners }) => {
      const near = owners.filter(owner => owner === ring.self.peer || !post.isGone(owner));
      return near.length >= placement.majority;
    });
    if (parts.length === placement.slotCount && hasMajority) this.#atMs = this.#wallMs();
  }
}
