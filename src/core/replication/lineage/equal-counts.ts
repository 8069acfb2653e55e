import { partitionOf } from '../content/partition-key.ts';
import { compareVersions, type Version } from '../content/version.ts';
import { isServiceKey } from './changes/key-kinds.ts';
import { valueOfState } from './changes/steps.ts';
import type { SettleItem } from './lineage-message.ts';
import { isCopyOf, isTag } from './lineage-tag.ts';

/**
 * Two networks that were founded apart have the same value of a key. Mostly both pages have written the same initial
 * data, but a number other than zero may be two counts. `here` is the key's version in the receiver.
 */
export function mayBeTwoCounts({ key, value, version }: SettleItem, here: Version): boolean {
  if (partitionOf(key) !== null || isServiceKey(key)) return false;
  const count = valueOfState(value);
  return typeof count === 'number' && count !== 0 && !mayBeOneWrite(version, here);
}

/** A merge that was interrupted can have brought one write to both networks. */
function mayBeOneWrite(a: Version, b: Version): boolean {
  return compareVersions(a, b) === 0 || isCopyOf(a, b) || isCopyOf(b, a) || (isTag(a) && isTag(b));
}
