import { cutOffId } from './cut-off.ts';
import type { Branch } from './fork.ts';
import { listingOf } from './key-change.ts';
import { addLabels, kindOf, type Labels } from './key-kinds.ts';
import { shortDigest } from './names.ts';
import { rowEntries, toPut, type Put } from './records.ts';
import { digestOfState, isSameState, UNCERTAIN } from './steps.ts';

type Sides = Record<'kept' | 'other', Branch> & { readonly base: Branch | null };

/** A key, or with `collection` a row by its sort key. */
type Subject = { readonly key: string; readonly collection?: string; readonly value: Uint8Array };

/**
 * Lists each key and row in which `other` differs from `kept`, unless `base` shows that `other` has not changed it.
 * Nothing is applied or given to a hook, because a removed person may have written `other`.
 */
export function listDifferences(sides: Sides, sender: string): Put[] {
  const kept = subjectsOf(sides.kept);
  const other = subjectsOf(sides.other);
  const base = sides.base && subjectsOf(sides.base);
  const puts: Put[] = [];
  for (const [name, { key, collection }] of new Map([...kept, ...other])) {
    const valueIn = (side: typeof base): Uint8Array | null => side?.get(name)?.value ?? null;
    const before = valueIn(base);
    const after = valueIn(other);
    if (isSameState(after, valueIn(kept)) || (base && isSameState(after, before))) continue;
    if (after === null && !sides.other.isWhole) continue;
    if (collection === undefined) puts.push(...listingOf(key, after, sender, before));
    else puts.push(...doubtfulRow(collection, { row: key, from: sender, after }));
  }
  return puts;
}

/** A collection only lists a cut-off write that does not begin at the row which it has. */
function doubtfulRow(
  collection: string,
  change: { readonly row: string; readonly from: string; readonly after: Uint8Array | null },
): Put[] {
  const source = String(digestOfState(change.after));
  const author = cutOffId(shortDigest(change.from, 12), shortDigest(source, 12), false);
  const own = { hops: [], isApplied: false, author, stamp: 0, before: UNCERTAIN };
  return rowEntries(collection, source, { ...change, ...own, kind: 'whole' }).map(toPut);
}

/** Rows are compared by their keys, because a row moves to another partition when its run is split. */
function subjectsOf(branch: Branch): Map<string, Subject> {
  const labels: Labels = addLabels(new Map(), branch.items.values());
  const subjects = new Map<string, Subject>();
  for (const { key, value } of branch.items.values()) {
    const kind = kindOf(key, labels);
    if (value && kind.type === 'plain') subjects.set(JSON.stringify(key), { key, value });
    if (value && kind.type === 'row') {
      subjects.set(JSON.stringify(kind), { key: kind.row, collection: kind.collection, value });
    }
  }
  return subjects;
}
