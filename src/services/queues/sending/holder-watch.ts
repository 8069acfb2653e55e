import { watchHolder } from '../../../kit/claims/index.ts';
import type { PeerId, Tabring } from '../../../index.ts';

/** A watch costs two look-ups, which a short burst of segments does not repay. */
const UNWATCHED_COUNT = 3;

/** Tells a sender that is sending without a pause when the lane's consumer is lost. */
export class HolderWatch {
  readonly #ring: Tabring;
  #holder: PeerId | null = null;
  #requestCount = 0;
  #lost = new AbortController();
  #stopWatching = (): void => undefined;

  constructor(ring: Tabring) {
    this.#ring = ring;
  }

  /** Returns the signal for the next request to the holder. */
  signalFor(holder: PeerId): AbortSignal {
    if (holder !== this.#holder) {
      this.stop();
      this.#holder = holder;
    }
    if (this.#requestCount++ === UNWATCHED_COUNT) {
      this.#stopWatching = watchHolder(this.#ring, holder, () => this.#lost.abort());
    }
    return this.#lost.signal;
  }

  /** The sender is idle, or has given the holder up. */
  stop(): void {
    this.#stopWatching();
    this.#requestCount = 0;
    if (this.#lost.signal.aborted) this.#lost = new AbortController();
  }
}
