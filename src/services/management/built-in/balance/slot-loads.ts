import type { Metrics } from '../../../../index.ts';
import { growth } from '../shared.ts';

const HALF_LIFE_MS = 30_000;

export interface SlotLoad {
  /** The positions of this tab's replicas of the slot. */
  readonly positions: readonly number[];
  readonly bytes: number;
  readonly requestsPerSecond: number;
}

/** Faded sums of requests and of time, so that a slot that has just moved here gets its true rate. */
type Rate = { readonly counter: number; readonly requests: number; readonly seconds: number };

/** Turns the counters of this tab's slots into smoothed rates. */
export class SlotLoads {
  #rates = new Map<number, Rate>();
  #atMs = 0;

  read({ slots, atMs }: Pick<Metrics, 'slots' | 'atMs'>): SlotLoad[] {
    const elapsedMs = atMs - this.#atMs;
    const kept = 0.5 ** (elapsedMs / HALF_LIFE_MS);
    const before = this.#rates;
    this.#rates = new Map();
    this.#atMs = atMs;
    return slots.map(({ positions, bytes, requests: counter }) => {
      const key = positions[0] ?? 0;
      const old = before.get(key);
      const requests = old ? kept * old.requests + growth(old.counter, counter) : 0;
      const seconds = old ? kept * old.seconds + elapsedMs / 1_000 : 0;
      this.#rates.set(key, { counter, requests, seconds });
      return { positions, bytes, requestsPerSecond: requests / Math.max(1, seconds) };
    });
  }
}
