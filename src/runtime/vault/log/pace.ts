import { Deferred } from '../../wait.ts';

/** The server closes a connection with twice as many requests under way. */
const UNDER_WAY_COUNT_MAX = 32;

const WINDOW_MS = 1_000;

/**
 * Keeps a transfer from filling the queue of a slow line, behind which renewals and writes would wait. At most as many
 * bytes are under way as have arrived in the last second, so a fast line doubles them with each round trip.
 */
export class Pace {
  readonly #now: () => number;
  readonly #bytesMin: number;
  readonly #underWay = new Set<Promise<void>>();
  #arrivals: { readonly atMs: number; readonly bytes: number }[] = [];
  #underWayBytes = 0;
  #ended = new Deferred<void>();
  #failure: { readonly error: unknown } | null = null;

  constructor(clock: { now(): number }, bytesMin: number) {
    this.#now = () => clock.now();
    this.#bytesMin = bytesMin;
  }

  get windowBytes(): number {
    const sinceMs = this.#now() - WINDOW_MS;
    this.#arrivals = this.#arrivals.filter(({ atMs }) => atMs > sinceMs);
    const arrived = this.#arrivals.reduce((sum, { bytes }) => sum + bytes, 0);
    return Math.max(this.#bytesMin, arrived);
  }

  /** Resolves when the transfer has begun. Rejects if an earlier one has failed. */
  async begin(bytes: number, transfer: () => Promise<unknown>): Promise<void> {
    while (!this.#failure && !this.#hasRoomFor(bytes)) await this.#ended.reached;
    if (this.#failure) throw this.#failure.error;
    this.#underWayBytes += bytes;
    const work: Promise<void> = transfer()
      .then(
        () => void this.#arrivals.push({ atMs: this.#now(), bytes }),
        (error: unknown) => void (this.#failure ??= { error }),
      )
      .then(() => {
        this.#underWay.delete(work);
        this.#underWayBytes -= bytes;
        this.#ended.reach();
        this.#ended = new Deferred();
      });
    this.#underWay.add(work);
  }

  /** Waits for the transfers that have begun. Rejects if one has failed. */
  async finish(): Promise<void> {
    await Promise.all(this.#underWay);
    if (this.#failure) throw this.#failure.error;
  }

  #hasRoomFor(bytes: number): boolean {
    const { size } = this.#underWay;
    if (size === 0) return true;
    return size < UNDER_WAY_COUNT_MAX && this.#underWayBytes + bytes <= this.windowBytes;
  }
}
