import { MOVING_MS } from '../../routing/routing-message.ts';
import type { PartitionReader, RangeQuery, RangeResult } from '../content/partition-reader.ts';
import type { ReplicaOut } from '../replica-contract.ts';

/** A read fails after this long without an answer, or a sign that one is on its way. */
export const SILENCE_MS = 5_000;

/** The bounds of the window, which is the number of reads that are under way at a time. */
const WINDOW_MIN = 2;
const WINDOW_FIRST = 4;
const WINDOW_MAX = 32;

/** A read that ends sooner has not waited for the line's bandwidth. One that is silent for so long uses none. */
const QUICK_MS = 1_000;

export type LineRead = {
  readonly query: RangeQuery;
  /** Asked when its turn has come. A read that is not wanted gets no result. */
  isWanted(): boolean;
  onResult(result: RangeResult): void;
};

/**
 * Reads the observed ranges of one peer, a few at a time. All at once, they would fill a slow line for minutes, and the
 * application's own calls would time out behind them.
 *
 * 1. The window grows by one with each quick read, and halves with each slow one.
 * 2. A silent read gives up its place, so ranges without a majority do not hold back the others.
 */
export class ReadLine {
  readonly #reader: PartitionReader;
  readonly #waiting: LineRead[] = [];
  #window = WINDOW_FIRST;
  #openCount = 0;
  #isStarting = false;
  #movedMs = -Infinity;

  constructor(reader: PartitionReader) {
    this.#reader = reader;
  }

  /** When rows of any read have last arrived. */
  get movedMs(): number {
    return this.#movedMs;
  }

  /** Whether that was lately. */
  isMoving(nowMs: number): boolean {
    return nowMs - this.#movedMs < SILENCE_MS;
  }

  read(read: LineRead, out: ReplicaOut): void {
    this.#waiting.push(read);
    this.#startNext(out);
  }

  #startNext(out: ReplicaOut): void {
    // A read of the peer's own replicas may end at once.
    if (this.#isStarting) return;
    this.#isStarting = true;
    while (this.#openCount < this.#window) {
      const read = this.#waiting.shift();
      if (!read) break;

      if (read.isWanted()) this.#start(read, out);
    }
    this.#isStarting = false;
  }

  #start({ query, onResult }: LineRead, out: ReplicaOut): void {
    const startMs = out.now;
    let hasPlace = true;
    let cancel = (): void => {};
    const leave = (): void => {
      cancel();
      if (!hasPlace) return;
      hasPlace = false;
      this.#openCount -= 1;
      this.#startNext(out);
    };
    const keepFor = (delayMs: number): void => {
      cancel();
      if (hasPlace) cancel = this.#reader.after(delayMs, leave, out);
    };
    const onMoving = (): void => {
      this.#movedMs = out.now;
      keepFor(MOVING_MS);
    };
    const onEnd = (result: RangeResult): void => {
      if (result.type === 'rows') this.#onRows(out.now - startMs, out);
      onResult(result);
      leave();
    };
    this.#openCount += 1;
    keepFor(QUICK_MS);
    this.#reader.readRange({ ...query, onMoving }, SILENCE_MS, onEnd, out);
  }

  #onRows(tookMs: number, out: ReplicaOut): void {
    this.#movedMs = out.now;
    this.#window =
      tookMs < QUICK_MS
        ? Math.min(this.#window + 1, WINDOW_MAX)
        : Math.max(Math.floor(this.#window / 2), WINDOW_MIN);
  }
}
