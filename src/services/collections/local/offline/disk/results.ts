import type { Value } from '../../../../../index.ts';
import { isValue } from '../../../../../kit/codec.ts';
import { sizeOf } from '../../../model/values/value-size.ts';
import { pack } from './packed.ts';
import { measure } from './plain-data.ts';

/*
 * What an action has returned is committed with it, in the receipt, so a lost answer or a crash of the sending tab does
 * not lose it. It stays there until the outbox has settled the action.
 */

const BYTES_MAX = 16 * 2 ** 10;
/** The receipt and its frame add levels of their own. */
const DEPTH_MAX = 48;
/** A transaction begins no further action once its results have this size. */
export const BATCH_RESULT_BYTES = 64 * 2 ** 10;
/** An outbox that sends without settling loses the oldest ones. */
const KEPT_BYTES_MAX = 256 * 2 ** 10;

export const RESULT_LIMIT = 'must be plain data of at most 16 KiB and 48 levels';

export type Result = { readonly id: string; readonly position: number; readonly value: Value };

/** The stored form of a result; undefined if it breaks `RESULT_LIMIT`. */
export function packResult(result: unknown): Value | undefined {
  try {
    measure(result);
  } catch {
    return undefined;
  }
  const packed = pack(result);
  return isValue(packed, DEPTH_MAX) && sizeOf(packed) <= BYTES_MAX ? packed : undefined;
}

/** The results that a receipt keeps. */
export function unsettled(results: readonly Result[], settled: number): Result[] {
  let byteCount = 0;
  return results
    .toReversed()
    .filter(one => {
      if (one.position <= settled) return false;

      byteCount += sizeOf(one);
      return byteCount <= KEPT_BYTES_MAX;
    })
    .reverse();
}
