import type { Outbox } from './machine.ts';

type Out = Pick<Outbox<never, never>, 'now' | 'setTimer'>;

/** A timer that is never postponed: it fires at the earliest time that was asked for, however much happens. */
export class Alarm {
  readonly #name: string;
  #dueMs = Infinity;

  constructor(name: string) {
    this.#name = name;
  }

  setIn(delayMs: number, out: Out): void {
    this.#set(out.now + delayMs, delayMs, out);
  }

  setAt(dueMs: number, out: Out): void {
    this.#set(dueMs, Math.max(0, dueMs - out.now), out);
  }

  /** Must be called when the timer has fired. */
  reset(): void {
    this.#dueMs = Infinity;
  }

  #set(dueMs: number, delayMs: number, out: Out): void {
    if (this.#dueMs <= dueMs) return;
    this.#dueMs = dueMs;
    out.setTimer(this.#name, delayMs);
  }
}
