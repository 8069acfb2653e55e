import type { Environment } from '../../../index.ts';
import { aborted } from '../model/errors.ts';

const SLICE_MS = 10;

/** Cuts a long computation into slices, so that the page and its peer keep running, and ends it on abort. */
export class Pacer {
  readonly #signal: AbortSignal | undefined;
  readonly #environment: Environment;
  #sliceEndMs: number;

  constructor(environment: Environment, signal: AbortSignal | undefined) {
    this.#environment = environment;
    this.#sliceEndMs = environment.now() + SLICE_MS;
    this.#signal = signal;
  }

  /** See `Environment.external`. */
  external<T>(work: Promise<T>): Promise<T> {
    return this.#environment.external(work);
  }

  /** Yields to the event loop if the slice is used up. Throws `aborted` once the signal has fired. */
  async pause(): Promise<void> {
    if (this.#environment.now() > this.#sliceEndMs) {
      await this.external(nextTask());
      this.#sliceEndMs = this.#environment.now() + SLICE_MS;
    }
    if (this.#signal?.aborted) throw aborted(this.#signal.reason);
  }
}

/** Not a timer: browsers run the timers of a hidden tab only once a second. */
function nextTask(): Promise<void> {
  const { port1, port2 } = new MessageChannel();
  return new Promise(resolve => {
    port1.onmessage = () => {
      port1.close();
      resolve();
    };
    port2.postMessage(null);
  });
}
