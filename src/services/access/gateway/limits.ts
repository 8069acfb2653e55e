import type { Environment } from '../../../index.ts';

const MIB = 2 ** 20;

/** The budgets of one gateway. A budget of a person is shared by all visitors. */
export const LIMITS = {
  /** Chromium allows about 500 peer connections. At most half of the links may be those of visitors. */
  links: { webrtc: 100, websocket: 2_000, local: 100 },
  unprovedLinks: { webrtc: 8, websocket: 100, local: 100 },
  proofMs: 10_000,
  /** A client closes a link that is silent for 10 s. */
  pingMs: 3_000,
  silenceMs: 30_000,
  frameBytes: 2 * MIB,
  callsPerSecond: 50,
  bytesPerSecond: MIB,
  subscriptions: 100,
  /** The calls of one link that wait or run. */
  openCalls: 100,
  rowCount: 10_000,
  rowBytes: 32 * MIB,
  copyRowCount: 100_000,
  copyBytes: 128 * MIB,
};

export type Limits = typeof LIMITS;

/** A budget saves up for this long. */
const BURST_SECONDS = 2;
/** A client waits after `busy`. One that sends this much more is flooding. */
const FLOOD_SECONDS = 16;
/** The least that a frame costs, so that a flood of small frames is one, too. */
const FRAME_BYTES_MIN = 1_024;

/** What one person has used at this gateway. */
export class Budget {
  linkCount = 0;
  subscriptionCount = 0;
  readonly #clock: Pick<Environment, 'now'>;
  readonly #limits: Limits;
  /** The times at which the calls and bytes so far are paid off. */
  #callsEndMs = -Infinity;
  #bytesEndMs = -Infinity;

  constructor(clock: Pick<Environment, 'now'>, limits: Limits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Whether a new budget would be the same, so that connecting again gains nothing. */
  get isIdle(): boolean {
    return this.linkCount === 0 && Math.max(this.#callsEndMs, this.#bytesEndMs) < this.#clock.now();
  }

  /** Takes a call of this size, if the budget allows it. */
  take(byteCount: number): boolean {
    const nowMs = this.#clock.now();
    if (Math.max(this.#callsEndMs, this.#bytesEndMs) - nowMs >= BURST_SECONDS * 1_000) return false;
    this.#callsEndMs = Math.max(this.#callsEndMs, nowMs) + 1_000 / this.#limits.callsPerSecond;
    this.#bytesEndMs =
      Math.max(this.#bytesEndMs, nowMs) + (1_000 * byteCount) / this.#limits.bytesPerSecond;
    return true;
  }
}

/** Counts all frames of one link, including those that a `Budget` refuses. */
export class FloodWatch {
  #endMs = -Infinity;

  isFlood(nowMs: number, byteCount: number, { bytesPerSecond }: Limits): boolean {
    this.#endMs =
      Math.max(this.#endMs, nowMs) +
      (1_000 * Math.max(byteCount, FRAME_BYTES_MIN)) / bytesPerSecond;
    return this.#endMs - nowMs > FLOOD_SECONDS * 1_000;
  }
}
