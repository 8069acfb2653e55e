import type { Absence } from '../../core/replication/replica-contract.ts';
import type { Clock } from '../../runtime/clock.ts';
import { deadlineClock } from '../../runtime/wait.ts';

/** Interval of the checks whether keys wait for peers that are away. */
const LOOK_MS = 500;

export type MajorityWatchOptions = {
  readonly clock: Clock;
  readonly afterMs: number;
  awaited(): Absence | null;
  /** Called when slots have been blocked for `afterMs`. */
  onLost(): void;
};

/** Reports when this tab has been without a majority for so long that it shall continue without the other tabs. */
export class MajorityWatch {
  readonly #options: MajorityWatchOptions;
  #sinceMs: number | null = null;
  #isOver = false;

  constructor(options: MajorityWatchOptions) {
    this.#options = options;
    this.#lookLater();
  }

  stop(): void {
    this.#isOver = true;
  }

  #lookLater(): void {
    this.#options.clock.after(LOOK_MS, () => {
      if (this.#isOver) return;
      this.#look();
      this.#lookLater();
    });
  }

  #look(): void {
    const { clock, afterMs, awaited, onLost } = this.#options;
    const nowMs = deadlineClock(clock).now();
    if (!awaited()?.share) this.#sinceMs = null;
    else this.#sinceMs ??= nowMs;
    if (this.#sinceMs === null || nowMs - this.#sinceMs < afterMs) return;
    this.#sinceMs = null;
    onLost();
  }
}
