/** Something that happens at a time. The argument spares the model a closure for each message. */
export interface Task<T = unknown> {
  run(argument: T): void;
}

/** Delays are shorter than this. */
const HORIZON_MS = 1 << 16;
const CALL: Task<() => void> = { run: callback => callback() };

/** Virtual time in whole milliseconds, with one list of tasks for each. */
export class Clock {
  nowMs = 0;
  readonly #buckets: (unknown[] | undefined)[] = Array.from({ length: HORIZON_MS });

  at<T>(timeMs: number, task: Task<T>, argument: T): void {
    const dueMs = Math.max(Math.ceil(timeMs), this.nowMs + 1);
    if (dueMs - this.nowMs >= HORIZON_MS) throw new Error(`${dueMs} ms is too far in the future`);
    (this.#buckets[dueMs % HORIZON_MS] ??= []).push(task, argument);
  }

  after(delayMs: number, callback: () => void): void {
    this.at(this.nowMs + delayMs, CALL, callback);
  }

  /** Calls back after `firstMs`, and then each `periodMs` for as long as the callback returns true. */
  every(periodMs: number, firstMs: number, callback: () => boolean): void {
    const task: Task<number> = {
      run: dueMs => {
        if (callback()) this.at(dueMs + periodMs, task, dueMs + periodMs);
      },
    };
    this.at(this.nowMs + firstMs, task, this.nowMs + firstMs);
  }

  run(durationMs: number): void {
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs;) {
      const index = ++this.nowMs % HORIZON_MS;
      const bucket = this.#buckets[index];
      if (!bucket) continue;
      this.#buckets[index] = undefined;
      for (let i = 0; i < bucket.length; i += 2) (bucket[i] as Task).run(bucket[i + 1]);
    }
  }
}
