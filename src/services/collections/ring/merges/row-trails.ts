import {
  decodeValue,
  encodeTrail,
  encodeValue,
  readTrail,
  rowTrailOf,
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

export function putTrail(
  tx: StoreTransaction,
  collection: string,
  key: string,
  trail: Trail,
): void {
  const [trails, trailKey] = rowTrailOf(collection, key);
  tx.partition(trails).put(trailKey, decodeValue(encodeTrail(trail)));
}
