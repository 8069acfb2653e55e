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

/** Adds the steps of a continuation's parent. They precede its own, of which it has one if it has taken a founder's row over. */
export function addInheritedSteps(trail: Trail, self: string, steps: readonly Step[]): void {
  const own = trail.steps.findIndex(({ id }) => id.startsWith(`${self}.`));
  trail.steps.splice(own < 0 ? trail.steps.length : own, 0, ...steps);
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
