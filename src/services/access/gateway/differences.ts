import type { Value } from '../../../index.ts';
import { bucketsOf, DIGEST_BYTES, digestsOf } from '../protocol/digests.ts';
import type { KeyPart, UpdateItem } from '../protocol/frames.ts';

type Keys = readonly string[];

/** The items that turn the rows with these digests into `rows`. Without digests, they replace all rows. */
export function itemsSince(
  digests: Uint8Array | null,
  rows: ReadonlyMap<string, Value>,
): UpdateItem[] {
  // In the order of the finest buckets, so that a client that gets only the first rows need not get these again.
  const keys = bucketsOf(rows.keys(), rows.size).flat();
  const itemsOf = (bucket: number, some: Keys): UpdateItem[] => [
    [bucket, null],
    ...some.map((key): UpdateItem => [key, rows.get(key) ?? null]),
  ];
  if (!digests) return itemsOf(-1, keys);
  const buckets = bucketsOf(keys, digests.length / DIGEST_BYTES);
  const own = digestsOf(buckets, rows);
  const differs = (start: number): boolean =>
    own.subarray(start, start + DIGEST_BYTES).some((byte, at) => byte !== digests[start + at]);
  return buckets.flatMap((some, at) => (differs(at * DIGEST_BYTES) ? itemsOf(at, some) : []));
}

/** All subscribers of a query mostly need the same edit. */
const edits = new WeakMap<Keys, WeakMap<Keys, KeyPart[]>>();

/** Describes the keys of a page by those of the page before. */
export function keyEdit(before: Keys, after: Keys): readonly KeyPart[] {
  const known = edits.get(after) ?? new WeakMap<Keys, KeyPart[]>();
  const found = known.get(before);
  if (found) return found;
  const places = new Map(before.map((key, at) => [key, at]));
  const edit: (string | [number, number])[] = [];
  for (const key of after) {
    const at = places.get(key);
    const last = edit.at(-1);
    if (at === undefined) edit.push(key);
    else if (Array.isArray(last) && last[1] === at) last[1] += 1;
    else edit.push([at, at + 1]);
  }
  edits.set(after, known.set(before, edit));
  return edit;
}
