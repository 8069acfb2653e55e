import { reportLasting } from '../../support/environment.ts';
import type { Layout } from '../layout.ts';
import { REUNIONS, type MergeBarrier } from './merge-barrier.ts';
import { observePart } from '../runs/observed-runs.ts';
import { WHOLE } from '../runs/sorted-map.ts';
import type { TakeOver } from '../schema/take-over.ts';

/** Somewhat at random, so that not all tabs begin at the same time. */
const FIRST_PAUSE_MS = 1_000;
const PAUSE_MS_MAX = 60_000;

/**
 * Takes over the rows of merged networks and repairs the indexes in the background, so that reads find them without a
 * write. Rows arrive over some time, so it looks again after ever longer pauses, until none has come for a minute.
 */
export class Reunion {
  readonly #layout: Layout;
  readonly #takeOver: TakeOver;
  readonly #barrier: MergeBarrier;
  readonly #audit: () => Promise<void>;
  #pauseMs = FIRST_PAUSE_MS;
  #cancel = (): void => {};
  #isWorking = false;
  #unfollow: (() => void) | undefined;
  /** Whether there may have been a reunion since the last check. */
  #isRepairDue = false;

  /** `audit` finds the rows that break a constraint. */
  constructor(
    layout: Layout,
    takeOver: TakeOver,
    barrier: MergeBarrier,
    audit: () => Promise<void>,
  ) {
    this.#audit = audit;
    this.#barrier = barrier;
    this.#layout = layout;
    this.#takeOver = takeOver;
  }

  /** The collection has been opened. */
  start(): void {
    this.#unfollow ??= observePart(this.#layout.store, { run: REUNIONS, ...WHOLE }, () => {
      this.#barrier.suspect();
      this.wake();
    });
    this.wake();
  }

  /** There may be work: the schema has changed, or a network has been merged in. */
  wake(): void {
    this.#isRepairDue = true;
    this.#pauseMs = FIRST_PAUSE_MS;
    if (!this.#isWorking) this.#plan();
  }

  /** Like `wake`, but it never puts off a look that is due soon. */
  hurry(): void {
    if (!this.#isRepairDue || this.#pauseMs > FIRST_PAUSE_MS) this.wake();
  }

  stop(): void {
    this.#unfollow?.();
    this.#unfollow = undefined;
    this.#cancel();
    this.#pauseMs = Infinity;
  }

  #plan(): void {
    this.#cancel();
    if (!this.#unfollow || this.#pauseMs > PAUSE_MS_MAX) return;
    const { environment } = this.#layout;
    const pauseMs = this.#pauseMs * (0.5 + environment.random());
    this.#cancel = environment.after(pauseMs, () => void this.#look());
  }

  async #look(): Promise<void> {
    this.#isWorking = true;
    this.#pauseMs *= 2;
    this.#isRepairDue = false;
    try {
      await this.#barrier.finish();
      const foundings = await this.#layout.otherFoundings();
      for (const founding of foundings) {
        if ((await this.#takeOver.run(founding)) > 0) this.#pauseMs = FIRST_PAUSE_MS;
      }
      if (this.#unfollow) await this.#audit();
      if (foundings.length === 0 && !this.#isRepairDue) this.#pauseMs = Infinity;
    } catch (error) {
      reportLasting(this.#layout.environment, error);
    }
    this.#isWorking = false;
    this.#plan();
  }
}
