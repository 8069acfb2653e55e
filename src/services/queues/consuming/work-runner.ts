import type { Semaphore } from '../../../kit/semaphore.ts';
import { onAbort, sleep } from '../../../kit/waiting.ts';
import { toMessage } from '../rows.ts';
import type { WorkHandler } from '../types.ts';
import { Attempt } from './attempt.ts';
import { WINDOW_COUNT } from './backlog.ts';
import type { Item } from './item.ts';
import type { Lane } from './lane.ts';

/** Handlers that never wait would keep the tab from sending heartbeats. It pauses after this time. */
const SLICE_MS = 25;
/** While segments are being stored, acknowledgements wait this long for each other. */
const GATHER_MS = 50;

/** Runs a lane's handlers outside transactions, and commits their outcomes together. */
export class WorkRunner {
  readonly #lane: Lane;
  readonly #handler: WorkHandler;
  /** Limits the handlers of all lanes in this tab. */
  readonly #slots: Semaphore;
  /** Fires when the consumer is told to stop. */
  readonly #stopped: AbortSignal;
  readonly #running = new Set<Attempt>();
  /**
   * The most messages that may be started and not committed. It starts low and doubles, so that a
   * message that kills its tab is among the first few of some consumer.
   */
  #allowance: number;

  constructor(lane: Lane, handler: WorkHandler, slots: Semaphore, stopped: AbortSignal) {
    this.#lane = lane;
    this.#handler = handler;
    this.#slots = slots;
    this.#stopped = stopped;
    this.#allowance = lane.settings.concurrency ?? 1;
  }

  /** Resolves when the lane has ended, or is drained. */
  async run(): Promise<void> {
    const lane = this.#lane;
    const { tenure } = lane;
    const { environment } = lane.settings.ring;
    onAbort(tenure.signal, () => void this.#outlast());
    tenure.spawn(this.#acknowledge());
    for (let sliceMs = environment.now(); !tenure.isEnding;) {
      if (await this.#startNext()) {
        if (environment.now() - sliceMs < SLICE_MS) continue;
        await sleep(environment, 0);
      }
      sliceMs = environment.now();
    }
    await this.#untilNoneRuns();
    await lane.flush();
  }

  /** Starts a handler if it can. Otherwise it waits for a change, and resolves to false. */
  async #startNext(): Promise<boolean> {
    const lane = this.#lane;
    try {
      await this.#slots.acquire(lane.tenure.endingSignal);
    } catch {
      return false; // The lane is ending, and need not wait for the handlers of other lanes.
    }
    const openCount = this.#running.size + lane.backlog.outcomes.size;
    const item = lane.mayStart && openCount < this.#allowance ? lane.backlog.take() : null;
    if (item && !lane.isRisky(item)) {
      lane.tenure.spawn(this.#attempt(item));
      return true;
    }
    this.#slots.release();
    if (item) {
      await this.#untilNoneRuns();
      await lane.runAlone(item, async () => {
        await this.#slots.acquire(lane.tenure.signal);
        lane.tenure.spawn(this.#attempt(item));
        await this.#untilNoneRuns();
      });
    } else if (!lane.tenure.isEnding) await (openCount === 0 ? lane.idle() : lane.wakeup.wait());
    return false;
  }

  async #untilNoneRuns(): Promise<void> {
    const { tenure, wakeup } = this.#lane;
    while (this.#running.size > 0 && !tenure.signal.aborted) await wakeup.wait();
  }

  /** Runs the handler in a slot that has been acquired, and releases the slot when the attempt ends. */
  async #attempt(item: Item): Promise<void> {
    const { settings, backlog, tenure, wakeup } = this.#lane;
    const attempt = new Attempt(settings);
    this.#running.add(attempt);
    try {
      tenure.signal.throwIfAborted();
      const failure = await attempt.run(async context =>
        this.#handler(toMessage(item.message, item.attempts + 1), context),
      );
      if (tenure.signal.aborted) return;
      if (failure) backlog.fail(item, failure.error);
      else backlog.end(item, { type: 'done' });
    } finally {
      this.#running.delete(attempt);
      this.#slots.release();
      wakeup.notify();
    }
  }

  /** The handlers of a lost lane keep their slots, for as long as the consumer could use these. */
  async #outlast(): Promise<void> {
    const { tenure, wakeup } = this.#lane;
    for (const attempt of this.#running) attempt.interrupt(tenure.signal.reason);
    const stop = onAbort(this.#stopped, () => this.#running.forEach(one => one.abandon()));
    while (this.#running.size > 0) await wakeup.wait();
    stop();
  }

  async #acknowledge(): Promise<void> {
    const lane = this.#lane;
    const { tenure, backlog, intake } = lane;
    while (!tenure.signal.aborted) {
      if (backlog.outcomes.size === 0) {
        await lane.wakeup.wait();
        continue;
      }
      await lane.flush();
      this.#allowance = Math.min(2 * this.#allowance, WINDOW_COUNT);
      lane.wakeup.notify();
      // Each commit less leaves more time for the senders, who wait for theirs.
      const canWait = intake.isBusy && backlog.outcomes.size < this.#allowance / 4;
      if (canWait) await sleep(lane.settings.ring.environment, GATHER_MS, tenure.signal);
    }
  }
}
