import { inNextTask } from './next-task.ts';

/** How long one slice of a long job may keep the page busy. */
const SLICE_MS = 8;

/** Splits a long job into short tasks: the job checks `isOver` often, and then awaits `next`. */
export class Slices {
  #untilMs = performance.now() + SLICE_MS;

  get isOver(): boolean {
    return performance.now() > this.#untilMs;
  }

  async next(): Promise<void> {
    await new Promise<void>(resolve => inNextTask(resolve));
    this.#untilMs = performance.now() + SLICE_MS;
  }
}
