import type { TimerKind } from '../kernel/machine.ts';
import type { PeerEffect } from './contract.ts';

type TimerEffect = Extract<PeerEffect, { type: 'setTimer' | 'clearTimer' }>;

/** A timer that is due within this time runs in the present beat, and does not wait for the next one. */
const EARLY_MS = 1_000;

/** Knows when each periodic timer is due. While the peer rests, they are parked here, and the driver has none of them. */
export class PeriodicTimers {
  isParked = false;
  readonly #dueMs = new Map<string, number>();

  /** Returns the effect for the driver. A name may be periodic at one time, and not at another. */
  set(name: string, delayMs: number, kind: TimerKind | undefined, nowMs: number): TimerEffect {
    if (kind !== 'periodic') {
      this.forget(name);
      return { type: 'setTimer', name, delayMs };
    }

    this.#dueMs.set(name, nowMs + delayMs);
    // The driver may still have an ordinary timer of this name.
    return this.isParked ? { type: 'clearTimer', name } : { type: 'setTimer', name, delayMs };
  }

  /** The timer has fired, or was cleared. */
  forget(name: string): void {
    this.#dueMs.delete(name);
  }

  /** Returns the effects that take all periodic timers from the driver. */
  park(): TimerEffect[] {
    this.isParked = true;
    return Array.from(this.#dueMs.keys(), name => ({ type: 'clearTimer', name }));
  }

  /** Returns the effects that give them back to the driver. */
  unpark(nowMs: number): TimerEffect[] {
    this.isParked = false;
    return Array.from(this.#dueMs, ([name, dueMs]) => ({
      type: 'setTimer',
      name,
      delayMs: Math.max(0, dueMs - nowMs),
    }));
  }

  /** The names of the timers that are due. They count as fired. */
  takeDue(nowMs: number): string[] {
    const due = [...this.#dueMs].filter(([, dueMs]) => dueMs <= nowMs + EARLY_MS);
    for (const [name] of due) this.forget(name);
    return due.map(([name]) => name);
  }
}
