import { onAbort, sleep } from '../../../kit/waiting.ts';
import { QueueError } from '../errors.ts';
import { toMessage } from '../rows.ts';
import type { Semaphore } from '../support/semaphore.ts';
import type { WorkHandler } from '../types.ts';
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
  /** Ends each running attempt. */
  readonly #running = new Set<(reason: unknown) => void>();
  /**
   * The most messages that may be started and not committed. It starts low and doubles, so that a
   * message that kills its tab is among the first few of some consumer.
   */
  #allowance: number;

  constructor(lane: Lane, handler: WorkHandler, slots: Semaphore) {
    this.#lane = lane;
    this.#handler = handler;
    this.#slots = slots;
    this.#allowance = lane.settings.concurrency ?? 1;
  }

  /** Resolves when the lane has ended, or is drained. */
  async run(): Promise<void> {
    const lane = this.#lane;
    const { tenure } = lane;
    const { environment } = lane.settings.ring;
    onAbort(tenure.signal, () => {
      for (const interrupt of this.#running) interrupt(tenure.signal.reason);
    });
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
    await this.#slots.acquire();
    const openCount = this.#running.size + lane.backlog.outcomes.size;
    const item = lane.mayStart && openCount < this.#allowance ? lane.backlog.take() : null;
    if (item && !lane.isRisky(item)) {
      lane.tenure.spawn(this.#attempt(item).finally(() => this.#slots.release()));
      return true;
    }
    this.#slots.release();
    if (item) {
      await this.#untilNoneRuns();
      await lane.runAlone(item, () => this.#slots.run(() => this.#attempt(item)));
    } else if (!lane.tenure.isEnding) await (openCount === 0 ? lane.idle() : lane.wakeup.wait());
    return false;
  }

  async #untilNoneRuns(): Promise<void> {
    while (this.#running.size > 0) await this.#lane.wakeup.wait();
  }

  async #attempt(item: Item): Promise<void> {
    const { settings, backlog, tenure, wakeup } = this.#lane;
    const { ring, timeoutMs } = settings;
    const controller = new AbortController();
    let interrupt = (_reason: unknown): void => undefined;
    const cancel = ring.environment.after(timeoutMs, () =>
      interrupt(new QueueError('timeout', `the handler did not finish within ${timeoutMs} ms`)),
    );
    try {
      tenure.signal.throwIfAborted();
      await new Promise((resolve, reject) => {
        interrupt = reason => {
          reject(reason);
          controller.abort(reason);
        };
        this.#running.add(interrupt);
        const message = toMessage(item.message, item.attempts + 1);
        Promise.resolve(this.#handler(message, { signal: controller.signal })).then(
          resolve,
          reject,
        );
      });
      backlog.end(item, { type: 'done' });
    } catch (error) {
      if (!tenure.signal.aborted) backlog.fail(item, error);
    } finally {
      cancel();
      this.#running.delete(interrupt);
      wakeup.notify();
    }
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
