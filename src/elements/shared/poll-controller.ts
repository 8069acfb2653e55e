import type { ReactiveController, ReactiveElement } from 'lit';

export interface PollOptions {
  /** One round of work. Must not throw for expected errors; `signal` fires when the result is no longer needed. */
  readonly work: (signal: AbortSignal) => Promise<void>;
  /** Pause between two rounds; called after each. */
  readonly delayMs: () => number;
  /** Minimum pause before a requested round. */
  readonly delayMsMin?: () => number;
}

/**
 * Repeats asynchronous work while its host is visible: rounds never overlap, and none starts while the page is hidden
 * or the host is out of the document or not displayed.
 */
export class PollController implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #options: PollOptions;
  /** The document that is listened to. After a move, the host already has another one when it is disconnected. */
  #page: Document | undefined;
  #abort: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isWorking = false;
  #isAskedAgain = false;

  constructor(host: ReactiveElement, options: PollOptions) {
    this.#host = host;
    this.#options = options;
    host.addController(this);
  }

  hostConnected(): void {
    this.#page = this.#host.ownerDocument;
    this.#page.addEventListener('visibilitychange', this.#onVisibility);
    this.poke();
  }

  hostDisconnected(): void {
    this.#page?.removeEventListener('visibilitychange', this.#onVisibility);
    this.restart();
  }

  /** Requests another round: after the current one, or after the minimum pause. */
  poke(): void {
    if (this.#isWorking) this.#isAskedAgain = true;
    else this.#schedule(this.#options.delayMsMin?.() ?? 0);
  }

  /** Abandons the current round, whose result is no longer needed, and starts another. */
  restart(): void {
    this.#abort?.abort();
    this.#abort = undefined;
    this.#isWorking = false;
    clearTimeout(this.#timer);
    if (this.#host.isConnected) this.#schedule(0);
  }

  readonly #onVisibility = (): void => {
    if (!this.#host.ownerDocument.hidden) this.poke();
  };

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer);
    if (!this.#host.isConnected || this.#host.ownerDocument.hidden) return; // An event follows when either changes.
    this.#timer = setTimeout(() => void this.#round(), delayMs);
  }

  async #round(): Promise<void> {
    if (!this.#isSeen()) return this.#schedule(this.#options.delayMs());
    const abort = new AbortController();
    this.#abort = abort;
    this.#isWorking = true;
    this.#isAskedAgain = false;
    try {
      await this.#options.work(abort.signal);
    } finally {
      // An abandoned round has already been replaced, and must not schedule another.
      if (!abort.signal.aborted) {
        this.#isWorking = false;
        this.#schedule(
          this.#isAskedAgain ? (this.#options.delayMsMin?.() ?? 0) : this.#options.delayMs(),
        );
      }
    }
  }

  #isSeen(): boolean {
    // Browsers of 2023 have no `checkVisibility`; there a hidden element continues to poll.
    return !this.#host.ownerDocument.hidden && (this.#host.checkVisibility?.() ?? true);
  }
}
