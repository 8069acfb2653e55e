import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { GivingUp } from './give-up.ts';
import { deadlineClock } from '../../runtime/wait.ts';

/** Interval of the checks whether the peer still reports that calls wait. */
const LOOK_MS = 1_000;

/**
 * Calls that wait for their turn, as reported by the peer. Their timeouts do not run meanwhile. If the peer reports
 * nothing for as long as a call's timeout, that call is rejected.
 */
export class WaitingLine {
  readonly #waiting = new Set<GivingUp>();
  readonly #clock: Clock;
  #signMs = 0;

  constructor(environment: Clock) {
    this.#clock = deadlineClock(environment);
  }

  /** Returns a function that ends the waiting. */
  enter(call: GivingUp): () => void {
    const run = call.hold();
    if (this.#waiting.size === 0) {
      this.onSign();
      this.#lookLater();
    }
    this.#waiting.add(call);
    return () => {
      this.#waiting.delete(call);
      run();
    };
  }

  onSign(): void {
    this.#signMs = this.#clock.now();
  }

  #lookLater(): void {
    this.#clock.after(LOOK_MS, () => {
      const silentMs = this.#clock.now() - this.#signMs;
      for (const call of silentMs > LOOK_MS ? this.#waiting : []) {
        if (silentMs < call.timeoutMs) continue;
        const text = `the call never started: this peer was unresponsive for ${call.timeoutMs} ms`;
        call.reject(new TabringError('timeout', text));
      }
      if (this.#waiting.size > 0) this.#lookLater();
    });
  }
}
