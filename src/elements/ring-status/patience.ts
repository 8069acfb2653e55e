import type { ReactiveElement } from 'lit';
import type { Tabring } from '../../api/tabring.ts';

/** A server restarts or is deployed within this time. Continuing would only cause a merge. */
export const PATIENCE_MS = 60_000;

/** Tells whether a wait has lasted long enough to offer continuing, and updates its host at that moment. */
export class Patience {
  readonly #host: ReactiveElement;
  #cancel: (() => void) | undefined;
  #isOver = false;

  constructor(host: ReactiveElement) {
    this.#host = host;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Does nothing during a wait. */
  begin(ring: Tabring): void {
    this.#cancel ??= ring.after(PATIENCE_MS, () => {
      this.#isOver = true;
      this.#host.requestUpdate();
    });
  }

  end(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#isOver = false;
  }
}
