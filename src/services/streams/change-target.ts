import { asyncDispose, type Closable, type Closing } from '../../kit/closing.ts';
import { guarded } from '../../kit/listeners.ts';
import { ProblemEvent, TabringError, type Tabring } from '../../index.ts';
import { checks, type StreamError } from './errors.ts';

export interface BackgroundOptions {
  /** Gets each new `error`, except `ended` and `unreachable`. Default: the ring's `problem` event. */
  readonly onError?: ((error: StreamError) => void) | undefined;
}

/** A broadcast or a player. It fires `change` when its state or its error has changed. */
export abstract class ChangeTarget extends EventTarget implements Closable {
  readonly #ring: Tabring;
  readonly #onError: (error: StreamError) => void;
  #lastError: StreamError | null = null;

  constructor(ring: Tabring, { onError }: BackgroundOptions) {
    super();
    checks.optional('function', { onError });
    const fireProblem = (cause: StreamError): unknown =>
      ring.dispatchEvent(
        new ProblemEvent(new TabringError('background-failed', cause.message, { cause })),
      );
    this.#ring = ring;
    this.#onError = guarded(ring.environment, onError ?? fireProblem);
  }

  abstract get error(): StreamError | null;

  abstract close(): Closing;

  /** Calls `close`, for `await using`. */
  [asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Adds a listener, and returns a function that removes it. */
  on(type: 'change', listener: (event: Event) => void): () => void {
    const entry = guarded(this.#ring.environment, listener);
    this.addEventListener(type, entry);
    return () => this.removeEventListener(type, entry);
  }

  protected fireChange(): void {
    const { error } = this;
    const isNew = error !== this.#lastError;
    this.#lastError = error;
    this.dispatchEvent(new Event('change'));
    // These two are states: the tab has left, or the player keeps trying.
    if (error?.code === 'ended' || error?.code === 'unreachable') return;
    if (error && isNew) this.#onError(error);
  }
}
