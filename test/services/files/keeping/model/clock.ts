import { EventQueue } from '../../../../../src/simulation/world/event-queue.ts';

/** Virtual time. All promises settle between two moments. */
export class Clock {
  nowMs = 0;
  readonly #events = new EventQueue<{ callback: (() => void) | null }>();

  after(delayMs: number, callback: () => void): () => void {
    const event: { callback: (() => void) | null } = { callback };
    this.#events.push(Math.ceil(this.nowMs + delayMs), event);
    return () => void (event.callback = null);
  }

  async run(durationMs: number): Promise<void> {
    const endMs = this.nowMs + durationMs;
    await settled();
    while (this.#events.nextMs <= endMs) {
      this.nowMs = this.#events.nextMs;
      let hasRun = false;
      while (this.#events.nextMs === this.nowMs) {
        const { callback } = this.#events.pop()!.item;
        hasRun ||= callback !== null;
        callback?.();
      }
      if (hasRun) await settled();
    }
    this.nowMs = endMs;
  }
}

/** A callback of `nextTick` that a microtask has queued runs after all microtasks. */
async function settled(): Promise<void> {
  await Promise.resolve();
  await new Promise(resolve => process.nextTick(resolve));
}
