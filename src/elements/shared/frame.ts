import type { ReactiveController, ReactiveElement } from 'lit';
import { windowOf } from './window-of.ts';

/**
 * Runs `work` once in the next animation frame, however often it is requested. A hidden page gets no frames, so the
 * work waits until the page is visible. It is cancelled when the host leaves the page.
 */
export class Frame implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #work: () => void;
  #cancel: (() => void) | undefined;

  constructor(host: ReactiveElement, work = (): void => host.requestUpdate()) {
    this.#host = host;
    this.#work = work;
    host.addController(this);
  }

  hostDisconnected(): void {
    this.cancel();
  }

  request(): void {
    this.#cancel ??= inNextFrame(windowOf(this.#host), () => {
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
function inNextFrame(view: typeof globalThis, work: () => void): () => void {
  if (typeof view.requestAnimationFrame === 'function') {
    const handle = view.requestAnimationFrame(work);
    return () => view.cancelAnimationFrame(handle);
  }
  // Test environments such as jsdom may have no frames.
  const timer = setTimeout(work);
  return () => clearTimeout(timer);
}
