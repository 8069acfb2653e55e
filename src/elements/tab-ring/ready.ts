import type { Tabring } from '../../api/tabring.ts';
import type { TabringError } from '../../core/kernel/errors.ts';

/**
 * The promise behind `TabRing.ready`. It lasts until it is settled, however many attempts that takes; the next
 * attempt creates a new one.
 */
export class Ready {
  #promise!: Promise<Tabring>;
  #resolve!: (ring: Tabring) => void;
  #reject!: (error: TabringError) => void;
  #isSettled = false;

  constructor() {
    this.#renew();
  }

  get promise(): Promise<Tabring> {
    return this.#promise;
  }

  /** Begins a new attempt. */
  begin(): void {
    if (this.#isSettled) this.#renew();
  }

  resolve(ring: Tabring): void {
    this.#isSettled = true;
    this.#resolve(ring);
  }

  reject(error: TabringError): void {
    this.#isSettled = true;
    this.#reject(error);
  }

  #renew(): void {
    this.#isSettled = false;
    this.#promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // Code that awaits the promise handles the failure; otherwise the element shows it.
    this.#promise.catch(() => {});
  }
}
