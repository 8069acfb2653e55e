import type { PeerId } from '../../core/kernel/machine.ts';

/** A clock that may run fast or slow: since `sinceMs` it runs `rate` times as fast as virtual time. */
type Clock = { readonly rate: number; readonly sinceMs: number; readonly shownMs: number };

/** Minimum delay of timers that are not due at once: a drifting clock is rounded, and must still advance. */
export const TIMER_MS_MIN = 0.001;

/** The clocks of peers, which may drift, and their timers, which may be throttled. Both outlast a restart. */
export class PeerClocks {
  readonly #now: () => number;
  readonly #clocks = new Map<PeerId, Clock>();
  /** What each clock showed when its tab's page was loaded. */
  readonly #loadedMs = new Map<PeerId, number>();
  readonly #grains = new Map<PeerId, number>();

  constructor(now: () => number) {
    this.#now = now;
  }

  readMs(peer: PeerId): number {
    const clock = this.#clocks.get(peer);
    return clock ? clock.shownMs + (this.#now() - clock.sinceMs) * clock.rate : this.#now();
  }

  /** The monotonic clock. It begins at zero with each page, as `performance.now` does. */
  uptimeMs(peer: PeerId): number {
    return this.readMs(peer) - (this.#loadedMs.get(peer) ?? 0);
  }

  onPageLoaded(peer: PeerId): void {
    this.#loadedMs.set(peer, this.readMs(peer));
  }

  rateOf(peer: PeerId): number {
    return this.#clocks.get(peer)?.rate ?? 1;
  }

  setRate(peer: PeerId, rate: number): void {
    this.#clocks.set(peer, { rate, sinceMs: this.#now(), shownMs: this.readMs(peer) });
  }

  throttle(peer: PeerId, grainMs: number): void {
    this.#grains.set(peer, grainMs);
  }

  /** Gives a new peer the clock of another one in the same tab. */
  share(from: PeerId, to: PeerId): void {
    const clock = this.#clocks.get(from);
    if (clock) this.#clocks.set(to, clock);
    this.#loadedMs.set(to, this.#loadedMs.get(from) ?? 0);
  }

  /** The virtual time until a timer fires that the peer sets now. */
  waitMs(peer: PeerId, delayMs: number): number {
    const soonMs = delayMs > 0 ? Math.max(delayMs / this.rateOf(peer), TIMER_MS_MIN) : 0;
    const nowMs = this.#now();
    const grainMs = this.#grains.get(peer);
    return grainMs ? Math.ceil((nowMs + soonMs) / grainMs) * grainMs - nowMs : soonMs;
  }
}
