import { remember } from '../../kernel/machine.ts';

/** The longest time for which a manager may reserve this peer. */
export const RESERVED_MS_MAX = 120_000;

/** A view change of a release before 0.5.0 counts as under way for this long after its promise (wire). */
const CHANGE_MS = 5_000;

const COUNT_MAX = 256;

/**
 * Keeps peers of releases before 0.5.0 from becoming owners while a large plan is on its way (wire). They cannot read
 * such a plan, so its locks could not end for as long as they had half of a slot's cells. Nothing here is stored, and
 * safety does not depend on it.
 */
export class Reservations {
  readonly #untilMs = new Map<number, number>();
  #changeMs = -Infinity;

  /** Returns false if a peer of a release before 0.5.0 may be about to become an owner (wire). */
  add(reservation: number, forMs: number, nowMs: number): boolean {
    if (nowMs < this.#changeMs + CHANGE_MS) return false;
    remember(this.#untilMs, reservation, nowMs + forMs, COUNT_MAX);
    return true;
  }

  end(reservation: number): void {
    this.#untilMs.delete(reservation);
  }

  hasAny(nowMs: number): boolean {
    return [...this.#untilMs.values()].some(untilMs => nowMs < untilMs);
  }

  /** Wire: a peer of a release before 0.5.0 has got a promise for a view change. */
  onOlderChange(nowMs: number): void {
    this.#changeMs = nowMs;
  }
}
