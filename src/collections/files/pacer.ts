import { CollectionError } from '../errors.ts';

const SLICE_MS = 10;

/** Cuts a long computation into slices, so that the page and its peer keep running, and ends it on abort. */
export class Pacer {
  readonly #signal: AbortSignal | undefined;
  #sliceEndMs = performance.now() + SLICE_MS;

  constructor(signal: AbortSignal | undefined) {
    this.#signal = signal;
  }

  /** Yields to the event loop if the slice is used up. Throws `aborted` once the signal has fired. */
  async pause(): Promise<void> {
    if (performance.now() > this.#sliceEndMs) {
      await nextTask();
      this.#sliceEndMs = performance.now() + SLICE_MS;
    }
    if (!this.#signal?.aborted) return;
    throw new CollectionError('aborted', 'the call was aborted', { cause: this.#signal.reason });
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
