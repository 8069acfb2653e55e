import type { Packet } from '../frame.ts';

/** Behind a longer queue, pictures wait until it has drained or overflows. */
const QUEUE_MS_MAX = 150;
/**
 * On a lossy line each key frame makes a queue, and waiting would waste the little spare capacity.
 * So at the top level pictures wait only for `firstMs` of a queue that follows `calmMs` without one.
 */
const SUDDEN = { calmMs: 5_000, firstMs: 1_500 };
/** A packet waits this long. It is then sent as far as the budget allows. */
const WAIT_MS_MAX = 600;

/**
 * The packets of one edge that wait for room in the upload budget or in the pipe. A pipe cannot take
 * a picture back, so when a line becomes slow, audio would wait behind all that the pipe was given.
 */
export class Hold {
  readonly #link: { readonly queuedMs: number };
  /** Oldest first. */
  #held: { readonly packet: Packet; readonly sinceMs: number }[] = [];
  /** Whether packets wait because of the pipe. */
  #isBlocked = false;
  #caughtUpAtMs = -Infinity;
  #queuedSinceMs = 0;
  #queuedAtMs = -Infinity;

  constructor(link: { readonly queuedMs: number }) {
    this.#link = link;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** How long the oldest packet has waited for the pipe. */
  blockedMs(nowMs: number): number {
    return this.#isBlocked ? nowMs - (this.#held[0]?.sinceMs ?? nowMs) : 0;
  }

  /** The queue of the pipe. Released packets keep their wait, or each release would pass for calm. */
  queuedMs(nowMs: number): number {
    return this.#link.queuedMs + Math.max(0, this.#caughtUpAtMs - nowMs);
  }

  /** Whether a picture must wait for the pipe. */
  blocks(level: number, nowMs: number): boolean {
    if (this.queuedMs(nowMs) <= QUEUE_MS_MAX) return false;
    if (nowMs - this.#queuedAtMs > SUDDEN.calmMs) this.#queuedSinceMs = nowMs;
    this.#queuedAtMs = nowMs;
    if (level === 0 && nowMs - this.#queuedSinceMs > SUDDEN.firstMs) return false;
    this.#isBlocked = true;
    return true;
  }

  /** The waiting pictures have been dropped, so their wait says nothing about the pipe any more. */
  onOverflow(): void {
    this.#isBlocked = false;
    this.#caughtUpAtMs = -Infinity;
  }

  add(packet: Packet, nowMs: number): void {
    this.#held.push({ packet, sinceMs: nowMs });
  }

  /** Offers the packets in order, until `offer` returns false. */
  release(offer: (packet: Packet, canWait: boolean) => boolean, nowMs: number): void {
    const blockedMs = this.blockedMs(nowMs);
    const waiting = this.#held.findIndex(
      ({ packet, sinceMs }) => !offer(packet, nowMs - sinceMs < WAIT_MS_MAX),
    );
    this.#held = waiting < 0 ? [] : this.#held.slice(waiting);
    if (!this.isEmpty) return;
    this.#caughtUpAtMs = nowMs + blockedMs;
    this.#isBlocked = false;
  }
}
