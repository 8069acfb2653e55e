import type { Value } from '../../../../index.ts';
import { sizeOf } from '../../../../kit/value-size.ts';
import type { Prices } from './replay.ts';

/** The weights of the cost function. */
export interface Weights {
  /** The cost of one millisecond that a read takes. Default 1. */
  readonly delayWeight: number;
  /** The cost of one byte on the network. Default 0.01. */
  readonly byteWeight: number;
  /** The cost of one read that returns an outdated value. Default 100. */
  readonly staleWeight: number;
}

/** Estimates of the traffic with four replicas: fixed bytes, and the number of copies of the value. */
const FETCH = { bytes: 1_800, copies: 2.5 };
const PUSH = { bytes: 400, copies: 1 };
const OBSERVING_BYTES_PER_SECOND = 100;

/** The prices for a key with this value, if a read from the replicas takes `delayMs`. */
export function pricesOf(value: Value | undefined, delayMs: number, weights: Weights): Prices {
  const size = sizeOf(value ?? null);
  return {
    fetch: weights.delayWeight * delayMs + weights.byteWeight * (FETCH.bytes + FETCH.copies * size),
    push: weights.byteWeight * (PUSH.bytes + PUSH.copies * size),
    observingSecond: weights.byteWeight * OBSERVING_BYTES_PER_SECOND,
    stale: weights.staleWeight,
  };
}
