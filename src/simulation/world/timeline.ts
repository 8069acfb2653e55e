import { EventQueue } from './event-queue.ts';

/** Virtual time, and the events that lie ahead. */
export class Timeline {
  readonly #queue = new EventQueue<() => void>();
  #nowMs = 0;

  // These four are properties, so that the parts of the world can take them singly.
  readonly now = (): number => this.#nowMs;
  readonly at = (atMs: number, happening: () => void): void => this.#queue.push(atMs, happening);
  readonly after = (delayMs: number, happening: () => void): void =>
    this.#queue.push(this.#nowMs + delayMs, happening);

  /** Runs the next event. */
  readonly happen = (): void => {
    const next = this.#queue.pop();
    if (!next) return;
    this.#nowMs = next.atMs;
    next.item();
  };

  get pendingCount(): number {
    return this.#queue.size;
  }

  run(durationMs: number): void {
    const endMs = this.#nowMs + durationMs;
    while (this.#queue.nextMs <= endMs) this.happen();
    this.#nowMs = endMs;
  }

  runUntil(isDone: () => boolean, withinMs: number): boolean {
    const endMs = this.#nowMs + withinMs;
    while (!isDone()) {
      if (this.#queue.nextMs > endMs) return false;
      this.happen();
    }
    return true;
  }
}
