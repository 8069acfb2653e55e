import type { Clock } from '../../runtime/clock.ts';
import type { PipePriority } from './pipe.ts';
import { FRAME_BYTES_MIN } from './send-window.ts';

/** The sending side of a pipe. */
export interface Uploader {
  readonly priority: PipePriority;
  readonly isLocal: boolean;
  /** Sends one frame with at most this payload. Returns its size; 0 if nothing can be sent now. */
  sendFrame(payloadBytesMax: number): number;
}

export interface BudgetPorts {
  readonly clock: Clock;
  /** Null for no limit. */
  kbps(): number | null;
  /** The bytes that the ring has sent over the network on its open links. */
  ringBytes(): number;
}

/** An unused budget accumulates for this long. */
const BURST_MS = 100;

/** A burst of the ring, which is never delayed, stops pipes for at most this long after its end. */
const DEBT_MS_MAX = 1_000;

/** A frame takes at most this much of the budget's time, so a bulk frame delays a live one no longer. */
const FRAME_MS = 20;

/** Waiting pipes are served at most this often, and at least once in `BURST_MS`, in case the budget has changed. */
const TICK_MS_MIN = 5;

/**
 * Shares the upload budget of a tab: a token bucket from which the ring's own traffic is taken first. The rest goes
 * to live pipes, and then to bulk pipes, in turns within each priority.
 */
export class UploadBudget {
  readonly #ports: BudgetPorts;
  readonly #waiting = { live: new Set<Uploader>(), bulk: new Set<Uploader>() };
  #bytes = 0;
  #filledMs = -Infinity;
  #ringBytes = 0;
  #isTickDue = false;

  constructor(ports: BudgetPorts) {
    this.#ports = ports;
  }

  /** Lets the uploader send now or later, until it has nothing more to send. */
  serve(uploader: Uploader): void {
    if (uploader.isLocal) {
      while (uploader.sendFrame(Infinity) > 0);
      return;
    }
    this.#waiting[uploader.priority].add(uploader);
    this.#pump();
  }

  #pump(): void {
    const bytesPerMs = (this.#ports.kbps() ?? Infinity) / 8;
    const isLimited = bytesPerMs < Infinity;
    if (isLimited) this.#refill(bytesPerMs);
    const payloadBytesMax = Math.max(FRAME_BYTES_MIN, Math.floor(bytesPerMs * FRAME_MS));
    for (const waiting of [this.#waiting.live, this.#waiting.bulk]) {
      for (const uploader of waiting) {
        if (isLimited && this.#bytes <= 0) return this.#tickIn(-this.#bytes / bytesPerMs);
        waiting.delete(uploader);
        const sentBytes = uploader.sendFrame(payloadBytesMax);
        if (sentBytes > 0) waiting.add(uploader); // The loop reaches it again after the others.
        if (isLimited) this.#bytes -= sentBytes;
      }
    }
  }

  #refill(bytesPerMs: number): void {
    const nowMs = this.#ports.clock.now();
    const passedMs = nowMs - this.#filledMs;
    if (passedMs < TICK_MS_MIN / 2) return;
    const ringBytes = this.#ports.ringBytes();
    // The sum falls when a link ends.
    const bytes = this.#bytes + passedMs * bytesPerMs - Math.max(0, ringBytes - this.#ringBytes);
    const debtMax = Math.max(DEBT_MS_MAX * bytesPerMs, 2 * FRAME_BYTES_MIN);
    this.#bytes = Math.min(Math.max(bytes, -debtMax), BURST_MS * bytesPerMs);
    this.#ringBytes = ringBytes;
    this.#filledMs = nowMs;
  }

  #tickIn(delayMs: number): void {
    if (this.#isTickDue) return;
    this.#isTickDue = true;
    this.#ports.clock.after(Math.min(Math.max(delayMs, TICK_MS_MIN), BURST_MS), () => {
      this.#isTickDue = false;
      this.#pump();
    });
  }
}
