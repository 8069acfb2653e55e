import { codeOf } from '../errors.ts';
import { isFinal } from '../queries/live-rows.ts';
import { isSameValue } from '../values/same-value.ts';

/** Between two searches: where others write all the time, each would find the rows changed again. */
const PAUSE_MS = 100;
/** Before a search that has failed is tried again. */
const RETRY_MS = 1_000;

export interface LiveSearchPorts<Result> {
  search(): Promise<Result>;
  tell(result: Result): void;
  onError(error: unknown): void;
  sleep(delayMs: number): Promise<void>;
}

/** Searches again whenever something may have changed, and tells results that are others. */
export class LiveSearch<Result extends { readonly isComplete: boolean }> {
  readonly #ports: LiveSearchPorts<Result>;
  #told: Result | undefined;
  #isStale = false;
  #isSearching = false;
  #isOver = false;

  constructor(ports: LiveSearchPorts<Result>) {
    this.#ports = ports;
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Something may have changed. */
  async refresh(): Promise<void> {
    this.#isStale = true;
    if (this.#isSearching) return;
    this.#isSearching = true;
    while (this.#isStale && !this.#isOver) {
      this.#isStale = false;
      const pauseMs = await this.#searchOnce();
      await this.#ports.sleep(pauseMs);
    }
    this.#isSearching = false;
  }

  /** Returns how long to wait before the next search. */
  async #searchOnce(): Promise<number> {
    try {
      const result = await this.#ports.search();
      if (!result.isComplete) this.#isStale = true;
      if (!this.#isOver && !isSameValue(result, this.#told)) this.#ports.tell(result);
      this.#told = result;
      return PAUSE_MS;
    } catch (error) {
      if (codeOf(error) === 'aborted') return PAUSE_MS; // The rows were let go: there is nothing to search in.
      if (!this.#isOver) this.#ports.onError(error);
      if (isFinal(error)) this.#isOver = true;
      else this.#isStale = true;
      return RETRY_MS;
    }
  }
}
