import { setImmediate as afterPromises } from 'node:timers/promises';
import { pageClock } from '../../../src/runtime/clock.ts';
import type { Simulation } from '../../../src/simulation/world/simulation.ts';

type Timer = { isWanted: boolean };

/**
 * Runs the asynchronous code of pages in the time of a simulation. Until `end`, the timers, clocks and randomness of
 * this process are those of the simulation, so that a seed repeats its run.
 */
export class VirtualTime {
  readonly #sim: Simulation;
  readonly #restores: (() => void)[] = [];
  #isPageDue = false;

  /** `onError`: called with the errors that a page would report as uncaught. */
  constructor(sim: Simulation, onError: (error: unknown) => void) {
    this.#sim = sim;
    const random = sim.random.fork();
    const now = () => sim.nowMs;
    this.#replace(globalThis, {
      setTimeout: (callback: () => void, delayMs = 0) => this.#after(delayMs, callback),
      clearTimeout: (timer?: Timer) => timer && (timer.isWanted = false),
      reportError: onError,
    });
    this.#replace(pageClock(), {
      after: (delayMs: number, callback: () => void) => {
        const timer = this.#after(delayMs, callback);
        return () => (timer.isWanted = false);
      },
    });
    this.#replace(performance, { now });
    this.#replace(Date, { now });
    this.#replace(Math, { random: () => random.next() });
    this.#replace(crypto, {
      getRandomValues: (bytes: Uint8Array) => {
        bytes.set(bytes.map(() => random.below(256)));
        return bytes;
      },
    });
  }

  /** Says that a page has work to do: the simulation lets its promises settle before the next event. */
  wakePage(): void {
    this.#isPageDue = true;
  }

  async run(forMs: number): Promise<void> {
    await this.#runUntil(() => false, forMs);
  }

  /** Runs until the promise has settled, and settles like it. Rejects when that takes too long. */
  async finish<T>(promise: Promise<T>, withinMs: number): Promise<T> {
    let isSettled = false;
    const settle = () => (isSettled = true);
    promise.then(settle, settle);
    await this.#runUntil(() => isSettled, withinMs);
    if (!isSettled) throw new Error(`a call hangs for ${withinMs} ms`);
    return promise;
  }

  end(): void {
    for (const restore of this.#restores.splice(0)) restore();
  }

  async #runUntil(isDone: () => boolean, withinMs: number): Promise<void> {
    const sim = this.#sim;
    const endMs = sim.nowMs + withinMs;
    do {
      this.#isPageDue = false;
      await afterPromises();
      if (isDone()) return;
    } while (sim.runUntil(() => this.#isPageDue, endMs - sim.nowMs));
    sim.run(Math.max(0, endMs - sim.nowMs));
  }

  #after(delayMs: number, callback: () => void): Timer {
    const timer = { isWanted: true };
    this.#sim.after(Math.max(0, delayMs), () => {
      if (!timer.isWanted) return;
      this.wakePage();
      callback();
    });
    return timer;
  }

  #replace(target: object, members: Readonly<Record<string, unknown>>): void {
    for (const [name, value] of Object.entries(members)) {
      const before = Object.getOwnPropertyDescriptor(target, name);
      Object.defineProperty(target, name, { value, configurable: true, writable: true });
      this.#restores.push(() => {
        if (before) Object.defineProperty(target, name, before);
        else Reflect.deleteProperty(target, name);
      });
    }
  }
}
