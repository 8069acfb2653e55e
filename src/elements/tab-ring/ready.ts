import type { Tabring } from '../../api/tabring.ts';
import type { TabringError } from '../../core/kernel/errors.ts';
import { Deferred } from '../../runtime/wait.ts';

/**
 * The promise behind `TabRing.ready`. It lasts until it is settled, however many attempts that takes; the next
 * attempt creates a new one.
 */
export class Ready {
  #deferred = new Deferred<Tabring>();
  #isSettled = false;

  get promise(): Promise<Tabring> {
    return this.#deferred.reached;
  }

  /** Begins a new attempt. */
  begin(): void {
    if (this.#isSettled) this.#deferred = new Deferred();
    this.#isSettled = false;
  }

  resolve(ring: Tabring): void {
    this.#isSettled = true;
    this.#deferred.reach(ring);
  }

  reject(error: TabringError): void {
    this.#isSettled = true;
    this.#deferred.fail(error);
  }
}
