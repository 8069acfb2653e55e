import type { PipePriority } from './pipe.ts';
import { CREDIT_BYTES } from './frames.ts';

type WindowConfig = {
  /** How long frames may wait on their way. `FAIRNESS` adds up to about 50 ms on slow lines. */
  readonly targetMs: number;
  readonly firstBytes: number;
  readonly bytesMin: number;
};

/**
 * Live pipes tolerate longer queues, so bulk pipes yield to them on a shared line. Bulk data must not fill a router's
 * queue of 50 ms: each dropped packet can hold a message of the ring up for a retransmission timeout.
 */
const CONFIGS: Readonly<Record<PipePriority, WindowConfig>> = {
  live: { targetMs: 200, firstBytes: 32 * 1024, bytesMin: 16 * 1024 },
  bulk: { targetMs: 25, firstBytes: 16 * 1024, bytesMin: 2 * 1024 },
};

/** A data channel gets no faster with a deeper buffer, and loses the first burst of a much deeper one. */
const BUFFER_BYTES_MAX = 256 * 1024;

/**
 * Each window gets this many times its square root in addition. Small windows gain relatively more, so pipes that
 * share a line converge to similar rates even if their measurements differ by some milliseconds.
 */
const FAIRNESS = 24;

/** Acknowledgements are requested this often in each window, and each moves the window by its share. */
const ACKS_PER_WINDOW = 4;

/** A pipe that sends little requests an acknowledgement this often. */
const ACK_MS = 100;

export const FRAME_BYTES_MIN = 1024;
const FRAME_BYTES_MAX = 64 * 1024;

/** The least delay is remembered for one to two periods, because routes change and clocks drift. */
const PERIOD_MS = 15_000;

/** At the start of each period all bulk pipes of a tab let their queues drain, to measure the least delay again. */
const DRAIN_MS = 250;

/** Clocks are coarse, so a round trip on one machine may measure as zero. */
const ROUND_TRIP_MS_MIN = 0.1;

/** A frame whose acknowledgement is due. */
type Mark = {
  readonly sentMs: number;
  /** When its message was given to `send`. */
  readonly queuedAtMs: number;
  /** All bytes sent up to and including this frame. */
  readonly sentBytes: number;
  readonly flightBytes: number;
  /**
   * A short frame after a full one, such as the end of a message. It crosses a slow line some milliseconds sooner. As
   * the least delay, it would make all full frames seem to wait, and the pipe would yield to the others on its line.
   */
  readonly isRemainder: boolean;
};

/**
 * Limits the bytes that are in a channel's buffer and in the network together, so that they wait there no longer than
 * the target. The rest waits in the pipe.
 *
 * The waiting time is the one-way delay minus its recent minimum, as in LEDBAT (RFC 6817). Round trips would also
 * count the queues of the way back, and slow this pipe down whenever the receiver uploads.
 */
export class SendWindow {
  /** Smoothed. 0 until it is set or measured. */
  roundTripMs = 0;
  readonly #config: WindowConfig;
  readonly #isBulk: boolean;
  readonly #marks: Mark[] = [];
  readonly #leastOneWay = new RecentMinimum();
  readonly #leastRoundTrip = new RecentMinimum();
  #bytes: number;
  #sentBytes = 0;
  #ackedBytes = 0;
  #markedBytes = 0;
  #markedMs = -Infinity;
  #lastFrameBytes = 0;
  /** The last round trip without its waiting time; null before the first. */
  #pathMs: number | null = null;
  #waitMs = 0;
  #drainEndMs = -Infinity;

  constructor(priority: PipePriority) {
    this.#config = CONFIGS[priority];
    this.#isBulk = priority === 'bulk';
    this.#bytes = this.#config.firstBytes;
  }

  /** When an acknowledgement was last requested. */
  get markedMs(): number {
    return this.#markedMs;
  }

  /** The largest payload that may be sent now; 0 until the next acknowledgement if the window is full. */
  room(nowMs: number): number {
    const limit = this.#limit(nowMs);
    if (this.#marks.length > 0 && this.#sentBytes - this.#ackedBytes >= limit) return 0;
    return Math.min(Math.max(Math.ceil(limit / ACKS_PER_WINDOW), FRAME_BYTES_MIN), FRAME_BYTES_MAX);
  }

  /** Records a frame. Returns whether it must request an acknowledgement. */
  onSend(bytes: number, times: { readonly nowMs: number; readonly queuedAtMs: number }): boolean {
    const { nowMs, queuedAtMs } = times;
    const limit = this.#limit(nowMs);
    const sentBytes = (this.#sentBytes += bytes);
    const flightBytes = sentBytes - this.#ackedBytes;
    const isRemainder = bytes < FRAME_BYTES_MIN && this.#lastFrameBytes >= FRAME_BYTES_MIN;
    this.#lastFrameBytes = bytes;

    const isDue =
      sentBytes - this.#markedBytes >= limit / ACKS_PER_WINDOW ||
      flightBytes >= limit ||
      nowMs - this.#markedMs >= ACK_MS;
    if (!isDue) return false;

    this.#marks.push({ sentMs: nowMs, queuedAtMs, sentBytes, flightBytes, isRemainder });
    this.#markedBytes = sentBytes;
    this.#markedMs = nowMs;
    return true;
  }

  /** `arrivedMs` is on the receiver's clock. Returns false if no acknowledgement was due. */
  onAck(arrivedMs: number, nowMs: number): boolean {
    const mark = this.#marks.shift();
    if (!mark) return false;
    this.#ackedBytes = mark.sentBytes;
    const sampleMs = Math.max(nowMs - mark.sentMs, ROUND_TRIP_MS_MIN);
    this.roundTripMs += (sampleMs - this.roundTripMs) / (this.#pathMs === null ? 1 : 8);

    const oneWayMs = arrivedMs - mark.sentMs;
    if (!mark.isRemainder) {
      this.#leastOneWay.add(oneWayMs, nowMs);
      this.#leastRoundTrip.add(sampleMs, nowMs);
    }

    // The round trip bounds the error of a drifting clock.
    this.#waitMs = Math.min(
      this.#leastOneWay.excess(oneWayMs),
      this.#leastRoundTrip.excess(sampleMs),
    );
    this.#pathMs = sampleMs - this.#waitMs;
    this.#resize(mark.flightBytes, sampleMs);
    return true;
  }

  /** How long the oldest unacknowledged message has waited, beyond the time that its way takes anyway. */
  lateMs(nowMs: number): number {
    const [oldest] = this.#marks;
    if (!oldest || this.#pathMs === null) return 0;
    return Math.max(0, nowMs - oldest.queuedAtMs - this.#pathMs);
  }

  #resize(flightBytes: number, sampleMs: number): void {
    const { targetMs, bytesMin } = this.#config;
    const bytesPerMs = flightBytes / sampleMs;
    const fitting =
      bytesPerMs * (sampleMs - this.#waitMs) + Math.min(bytesPerMs * targetMs, BUFFER_BYTES_MAX);
    const bonus = FAIRNESS * Math.sqrt(flightBytes);
    const wanted = Math.min(fitting + bonus, 2 * flightBytes, CREDIT_BYTES);
    // A window that was not used says nothing against its size, unless frames waited.
    const wasUnused = flightBytes < this.#bytes && this.#waitMs <= targetMs;
    if (wasUnused && wanted < this.#bytes) return;
    this.#bytes = Math.max(bytesMin, this.#bytes + (wanted - this.#bytes) / ACKS_PER_WINDOW);
  }

  #limit(nowMs: number): number {
    const { targetMs, bytesMin } = this.#config;
    // A pipe that stopped draining early would fill the queue again before the other pipes have measured.
    if (this.#isBulk && this.#waitMs > targetMs / 4) {
      this.#drainEndMs = nowMs - (nowMs % PERIOD_MS) + DRAIN_MS;
    }
    return nowMs < this.#drainEndMs ? bytesMin : this.#bytes;
  }
}

/** The least sample of this period and the one before. */
class RecentMinimum {
  #period = -Infinity;
  #current = Infinity;
  #former = Infinity;

  add(sample: number, nowMs: number): void {
    const period = Math.floor(nowMs / PERIOD_MS);
    if (period !== this.#period) {
      this.#former = period === this.#period + 1 ? this.#current : Infinity;
      this.#current = Infinity;
      this.#period = period;
    }
    this.#current = Math.min(this.#current, sample);
  }

  /** By how much the sample exceeds the minimum. */
  excess(sample: number): number {
    return Math.max(0, sample - Math.min(this.#current, this.#former));
  }
}
