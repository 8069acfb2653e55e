import { FRAME_BYTES_MAX } from './framing.ts';

/** One frame travels while the receipt of the other returns. */
const WINDOW_BYTES_MIN = 2 * FRAME_BYTES_MAX;

/** How long frames may wait in the queues of the network. */
const QUEUE_MS = 100;

/** The share of a late frame by which the window shrinks. It is small, because a busy page also makes receipts late. */
const SHRINK_RATIO = 1 / 4;

type Stamp = { readonly bytes: number; readonly atMs: number };

/**
 * Limits the bulk frames without a receipt to what the line delivers in a round trip and `QUEUE_MS`. All channels of a
 * connection share one congestion window. If bulk fills it, a goodbye waits inside the browser, which discards it with
 * the closing page.
 */
export class BulkWindow {
  readonly #sent: Stamp[] = [];
  readonly #delivered: Stamp[] = [];
  readonly #windowBytesMax: number;
  #sentBytes = 0;
  #deliveredBytes = 0;
  #windowBytes = WINDOW_BYTES_MIN;
  #roundTripMs = Infinity;

  constructor(windowBytesMax = Infinity) {
    this.#windowBytesMax = windowBytesMax;
  }

  /** The bytes without a receipt that do not fit into the window. */
  get excessBytes(): number {
    return Math.max(0, this.#sentBytes - this.#windowBytes);
  }

  /** Whether a whole frame fits. */
  get hasRoom(): boolean {
    return this.#sentBytes + FRAME_BYTES_MAX <= this.#windowBytes;
  }

  onSent(bytes: number, nowMs: number): void {
    this.#sent.push({ bytes, atMs: nowMs });
    this.#sentBytes += bytes;
  }

  /** The oldest frame has arrived. */
  onReceipt(nowMs: number): void {
    const frame = this.#sent.shift();
    if (!frame) return; // The first receipt only announces the channel.
    const { bytes, atMs } = frame;
    this.#sentBytes -= bytes;
    this.#roundTripMs = Math.min(this.#roundTripMs, nowMs - atMs);
    const sinceMs = nowMs - this.#roundTripMs - QUEUE_MS;
    this.#delivered.push({ bytes, atMs: nowMs });
    this.#deliveredBytes += bytes;
    while ((this.#delivered[0]?.atMs ?? nowMs) < sinceMs) {
      this.#deliveredBytes -= this.#delivered.shift()?.bytes ?? 0;
    }
    if (atMs < sinceMs) this.#windowBytes -= SHRINK_RATIO * bytes;
    const fittingBytes = Math.max(this.#windowBytes, this.#deliveredBytes, WINDOW_BYTES_MIN);
    this.#windowBytes = Math.min(fittingBytes, this.#windowBytesMax);
  }
}
