/** The estimate may fall this fast, which is more than real clocks drift. */
const DRIFT_RATIO = 0.001;
/** A status that is later than this shows a queue on the pipe. */
const QUEUE_MS = 250;
/** After a key frame or a retransmission, a punctual status follows the late ones within this time. */
const BURST_MS = 300;

/**
 * Compares the times in a parent's statuses with their arrivals. The least delayed one gives the
 * parent's clock. The others show congestion long before the parent's own verdict gets through it.
 */
export class ParentClock {
  /** The parent's clock minus this node's, less the travel time of a message. */
  offsetMs = -Infinity;
  #sampledAtMs = 0;
  #queuedSinceMs: number | null = null;

  /** Whether the latest status has waited in a queue. */
  get isQueued(): boolean {
    return this.#queuedSinceMs !== null;
  }

  /** Whether that queue is more than a burst. */
  isCongested(nowMs: number): boolean {
    return nowMs - (this.#queuedSinceMs ?? Infinity) >= BURST_MS;
  }

  sample(sentMs: number, nowMs: number): void {
    const sample = sentMs - nowMs;
    this.offsetMs = Math.max(sample, this.offsetMs - DRIFT_RATIO * (nowMs - this.#sampledAtMs));
    this.#sampledAtMs = nowMs;
    this.#queuedSinceMs = this.offsetMs - sample > QUEUE_MS ? (this.#queuedSinceMs ?? nowMs) : null;
  }
}
