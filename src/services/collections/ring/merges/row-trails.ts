import {
  decodeValue,
  encodeTrail,
  encodeValue,
  inherit,
  readTrail,
  rowTrailOf,
  type Step,
  type Trail,
} from '../../../../kit/changes.ts';
import type { StoreTransaction } from '../../support/store.ts';

export async function trailIn(
  tx: StoreTransaction,
  collection: string,
  key: string,
): Promise<Trail> {
  const [trails, trailKey] = rowTrailOf(collection, key);
  const found = await tx.partition(trails).get(trailKey);
  return readTrail(found === undefined ? null : encodeValue(found), [collection, key]);
}

/** Adds a step that a continuation only passes on. It goes first, because the last step is the base of the next change. */
export function addStepWithoutEffect(trail: Trail, step: Step): void {
  trail.steps.unshift(step);
  inherit(trail, [step]);
}

export function putTrail(
  tx: StoreTransaction,
  collection: string,
  key: string,
  trail: Trail,
): void {
  const [trails, trailKey] = rowTrailOf(collection, key);
  tx.partition(trails).put(trailKey, decodeValue(encodeTrail(trail)));
}
