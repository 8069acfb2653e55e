import { partitionOf } from '../../content/partition-key.ts';
import { toElement } from '../../content/sort-key.ts';
import type { Lineage } from '../../views/view.ts';
import { nameOf } from '../lineage-tag.ts';
import { listingOf } from './key-change.ts';
import { addLabels, fieldsOf, kindOf } from './key-kinds.ts';
import { toPut, wholeRow, type Put } from './records.ts';
import { UNKNOWN } from './steps.ts';
import { withheldRun } from './withheld.ts';

/** The key that has the bounds, if this key is in a run of a collection. */
export function boundsKeyOf(key: string): string {
  return `${partitionOf(key) ?? key}~`;
}

/** Whether the key is above the range that its run has now. */
export function hasLeftRun(key: string, bounds: unknown): boolean {
  const { high } = fieldsOf(bounds);
  return typeof high === 'string' && key >= `${partitionOf(key)}${toElement(high)}`;
}

/** The items that keep a value which has lost in a merge key by key. `bounds`: the value of `boundsKeyOf(key)`. */
export function loserItems(from: Lineage, loser: Put, bounds: unknown): Put[] {
  const { key, value: after } = loser;
  // A directory has no bounds, so a row that looks like one of its entries stays a row.
  const run = bounds || partitionOf(key) === null ? [] : withheldRun(after);
  if (run.length > 0) return run;
  const kind = kindOf(key, addLabels(new Map(), [loser, { key: boundsKeyOf(key), value: bounds }]));
  if (kind.type !== 'row') return kind.type === 'plain' ? listingOf(key, after, nameOf(from)) : [];
  return wholeRow(kind.collection, kind.row, { from: nameOf(from), before: UNKNOWN, after }).map(
    toPut,
  );
}
