import { invalid } from '../errors.ts';
import { behindAll, compareKeys, decodeKey, encodeKey, type KeyPart } from '../sort-key.ts';

/*
 * A query with `in` reads one span of its index for each combination of the listed values, and merges the rows. Their
 * places, and so the cursors, lack the listed fields unless the order names them.
 */

/** A part of an index. */
export interface Span {
  readonly from: string;
  readonly to: string;
}

/** The span of one combination, and the values of the fields that begin its keys. */
export interface Branch extends Span {
  readonly fixed: ReadonlyMap<string, KeyPart>;
}

export interface Merge {
  readonly branches: readonly Branch[];
  /** The fields of the index's keys. A unique index adds the primary key only after a null. */
  readonly fields: readonly string[];
  /** The fields that order the merged rows. The last one is the primary key. */
  readonly order: readonly string[];
}

/** The place of a row among the merged ones. */
export function mergedPlace({ fields, order }: Merge, entryKey: string, id: KeyPart): string {
  const parts = decodeKey(entryKey);
  const key = order.at(-1);
  return encodeKey(
    order.map(field => (field === key ? id : (parts[fields.indexOf(field)] ?? null))),
  );
}

/** The parts of the branches behind the end of a page. Each may begin with one row that is not behind it. */
export function spansAfter(merge: Merge, after: string, reverse: boolean): Span[] {
  const last = placeIn(after, merge.order.length, reverse);
  return merge.branches.map(({ from, to, fixed }) => {
    const edge = edgeOf(merge, fixed, last, reverse);
    if (reverse) return { from, to: compareKeys(edge, to) < 0 ? edge : to };
    return { from: compareKeys(edge, from) > 0 ? edge : from, to };
  });
}

/** The values of the last row of a page. Throws `invalid-argument` for the cursor of another query. */
export function placeIn(cursor: string, partCount: number, reverse: boolean): readonly KeyPart[] {
  const refusal = 'after must be the end of a page of the same query';
  let parts: readonly KeyPart[];
  try {
    parts = decodeKey(reverse ? cursor : cursor.slice(0, -1));
  } catch {
    throw invalid(refusal);
  }
  if (parts.length !== partCount) throw invalid(refusal);
  return parts;
}

/** Where the last row of a page would be in a branch. */
function edgeOf(
  { fields, order }: Merge,
  fixed: Branch['fixed'],
  last: readonly KeyPart[],
  reverse: boolean,
): string {
  const parts = fields.slice(0, fixed.size).map(field => fixed.get(field) ?? null);
  let isBehind = reverse;
  for (const [at, field] of order.entries()) {
    const own = fixed.get(field);
    const value = last[at] ?? null;
    if (own === undefined && (fields.includes(field) || parts.includes(null))) parts.push(value);
    if (own === undefined || own === value) continue;
    isBehind = compareKeys(encodeKey([own]), encodeKey([value])) < 0;
    break;
  }
  return isBehind ? behindAll(encodeKey(parts)) : encodeKey(parts);
}
