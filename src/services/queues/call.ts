import { withTimeout } from '../../kit/waiting.ts';
import type { CallOptions, Tabring } from '../../index.ts';
import { checkCall } from './arguments.ts';
import { QueueError } from './errors.ts';

/** A call of several steps, which share its deadline. Without one, each step has the ring's default. */
export class Call {
  readonly #ring: Tabring;
  readonly #options: CallOptions;
  readonly #startMs: number;

  constructor(ring: Tabring, options: CallOptions) {
    checkCall(options);
    this.#ring = ring;
    this.#options = options;
    this.#startMs = ring.environment.now();
  }

  /** For the next call to the ring, which then tells at the deadline whether it has written. */
  get options(): CallOptions {
    const { timeoutMs } = this.#options;
    if (timeoutMs === undefined) return this.#options;
    const leftMs = Math.ceil(timeoutMs - (this.#ring.environment.now() - this.#startMs));
    if (leftMs > 0) return { ...this.#options, timeoutMs: leftMs };
    throw new QueueError('timeout', `the call timed out after ${timeoutMs} ms`);
  }

  /** Waits for a step that takes no options, such as one that other calls share. */
  async wait<T>(step: () => Promise<T>): Promise<T> {
    return withTimeout(this.#ring.environment, this.options, QueueError, step);
  }
}
