import type { Environment } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';

export const DAY_MS = 86_400_000;

/** Timers from this length on belong to upkeep, such as the hourly row of a disk. Shorter ones are deadlines. */
const UPKEEP_MS_MIN = 60_000;

/**
 * Skips nights, because the ring's heartbeats of one night would take minutes to simulate. The wall clocks of all pages
 * jump, and their timers of upkeep fire. The ring's protocols see no time pass.
 */
export class Calendar {
  readonly #sim: Simulation;
  /** Each entry makes one timer of upkeep due. */
  readonly #timers = new Set<() => void>();
  #skippedMs = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  get nowMs(): number {
    return this.#sim.nowMs + this.#skippedMs;
  }

  /** Makes a page follow this calendar. */
  install(environment: Environment): void {
    const after = environment.after.bind(environment);
    environment.wallMs = () => Math.floor(this.nowMs);
    environment.after = (delayMs, callback) => {
      if (delayMs < UPKEEP_MS_MIN) return after(delayMs, callback);
      const cancel = (): void => {
        this.#timers.delete(hasten);
        cancelTimer();
      };
      const fire = (): void => {
        cancel();
        callback();
      };
      const hasten = (): void => {
        cancel();
        cancelTimer = after(0, callback);
      };
      let cancelTimer = after(delayMs, fire);
      this.#timers.add(hasten);
      return cancel;
    };
  }

  skipTo(day: number): void {
    this.#skippedMs = day * DAY_MS - this.#sim.nowMs;
    for (const hasten of this.#timers) hasten();
  }
}
