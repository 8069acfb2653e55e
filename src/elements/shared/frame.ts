import type { ReactiveController, ReactiveControllerHost } from 'lit';

/**
 * Runs `work` once in the next animation frame, however often it is requested. A hidden page gets no frames, so the
 * work waits until the page is visible. It is cancelled when the host leaves the page.
 */
export class Frame implements ReactiveController {
  readonly #work: () => void;
  #cancel: (() => void) | undefined;

  constructor(host: ReactiveControllerHost, work = (): void => host.requestUpdate()) {
    this.#work = work;
    host.addController(this);
  }

  hostDisconnected(): void {
    this.cancel();
  }

  request(): void {
    this.#cancel ??= inNextFrame(() => {
      this.#cancel = undefined;
      this.#work();
    });
  }

  cancel(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}

/** Returns a function that cancels it. */
function inNextFrame(work: () => void): () => void {
  if (typeof requestAnimationFrame === 'function') {
    const handle = requestAnimationFrame(work);
    return () => cancelAnimationFrame(handle);
  }
  // Test environments such as jsdom may have no frames.
  const timer = setTimeout(work);
  return () => clearTimeout(timer);
}
