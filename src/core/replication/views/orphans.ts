import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import type { Departures } from './departures.ts';
import type { View } from './view.ts';

/** A slot without a majority, and its replicas whose owners are gone. */
export type Orphan = { readonly slot: number; readonly replicas: readonly number[] };

/**
 * Slots that have lost their majority, but whose remaining owners may choose the next view. Whatever the placement
 * says, one of these owners must take the other cells: no other peer can.
 */
export class Orphans {
  readonly #parts: ReplicaParts;
  readonly #departures: Departures | undefined;
  /** Orphaned slots for which there are requests. */
  readonly #needed = new Set<number>();

  constructor(parts: ReplicaParts, departures?: Departures) {
    this.#parts = parts;
    this.#departures = departures;
  }

  /** There is a request for the slot: if its majority said goodbye, the remaining owners take over at once. */
  need(slot: number, out: ReplicaOut): void {
    const view = this.#parts.slots.view(slot);
    if (!view || this.#needed.has(slot) || !this.#remaining(slot, view)) return;
    this.#needed.add(slot);
    this.#parts.wake(out);
  }

  /** Whether the slot is orphaned, and a request waits for it. */
  isNeeded(slot: number): boolean {
    return this.#needed.has(slot);
  }

  /** The orphaned slots in which this peer remains. */
  *all(): Iterable<Orphan> {
    const { slots, lastWords, ring } = this.#parts;
    if (lastWords.isEmpty) return this.#needed.clear();
    if (ring.standing !== 'member') return;
    const orphans = new Set<number>();
    for (const alike of slots.alike()) {
      if (alike.cellCount === 0 || !lastWords.mayLackMajority(alike.view)) continue;
      const replicas = alike.view.owners.map((_, replica) => replica);
      for (const { slot, view } of alike.slots) {
        const remaining = this.#remaining(slot, view);
        if (!remaining) continue;
        orphans.add(slot);
        yield { slot, replicas: replicas.filter(replica => !remaining.includes(replica)) };
      }
    }
    for (const slot of this.#needed) if (!orphans.has(slot)) this.#needed.delete(slot);
  }

  /** How long absent owners of any slot may take to come back. The remaining owners of an orphan take turns. */
  patienceMs(slot: number, nowMs: number): number {
    const { slots, config, ring } = this.#parts;
    const view = slots.view(slot);
    const remaining = view && this.#remaining(slot, view);
    if (!remaining) return config.takeoverMs;
    const turn = this.#departures?.turnAmong(view, remaining, nowMs) ?? null;
    if (turn !== null) return turn * config.requestTimeoutMs;
    const owners = [...new Set(remaining.map(replica => view.owners[replica]))];
    const turnMs = owners.indexOf(ring.self.peer) * config.requestTimeoutMs;
    // A request waits for an adoption: taking the cells would leave that browser without any if this one closes next.
    const gone = view.owners.filter((_, replica) => !remaining.includes(replica));
    const isDue = this.#needed.has(slot) && !this.#departures?.awaitsAdoption(gone);
    return turnMs + (isDue ? 0 : config.returnMs);
  }

  /** The replicas that remain, if they have lost their majority and may go on by themselves. */
  #remaining(slot: number, view: View): readonly number[] | null {
    const { lastWords, placement } = this.#parts;
    const replicas = lastWords.isEmpty ? null : lastWords.remaining(slot, view)?.replicas;
    return replicas && replicas.length < placement.majority ? replicas : null;
  }
}
