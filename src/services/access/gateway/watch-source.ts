import type { Tabring } from '../../../index.ts';
import type { Read, Snapshot, Watch } from '../../collections/remote/client-side.ts';
import { watchRing } from '../../collections/remote/gateway-side.ts';
import { Rounds } from '../rounds.ts';
import { Source } from './source.ts';

/** Follows reads in the ring, for observed queries and live functions. The two differ only in their frames. */
export abstract class WatchSource extends Source {
  readonly #watch: Watch;
  readonly #rounds = new Rounds(() => this.#update());
  #mustBeFresh = false;
  #isStopped = false;

  constructor(ring: Tabring) {
    super();
    this.#watch = watchRing(ring, () => void this.#rounds.next());
  }

  /** With a list of keys, it need not catch up. */
  sync(keys: readonly string[] | null): Promise<void> {
    this.#mustBeFresh ||= keys === null;
    return this.#rounds.next();
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch.stop();
  }

  /** Sets the entries from one call of `take`. */
  protected abstract show(take: (reads: readonly Read[]) => Promise<Snapshot>): Promise<void>;

  /** Gets what `show` has thrown. */
  protected abstract onError(error: unknown): void;

  async #update(): Promise<void> {
    if (this.#isStopped) return;
    const isFresh = this.#mustBeFresh;
    this.#mustBeFresh = false;
    await this.show(reads => this.#watch.take(reads, isFresh)).catch((error: unknown) => {
      if (!this.#isStopped) this.onError(error);
    });
  }
}
