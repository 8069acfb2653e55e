import { CollectionError } from '../errors.ts';
import { sourceOf, withFolded } from '../folded.ts';
import { partOf, type RowId, type StoredRow } from '../index-entry.ts';
import type { IndexDeclaration } from '../schema-record.ts';
import { compareKeys, encodeKey, typeSpan } from '../sort-key.ts';
import { isSameValue } from '../values/same-value.ts';

/** A `noOverlap` constraint together with the fields of its index. */
export interface IntervalRule {
  readonly equal: readonly string[];
  readonly from: string;
  readonly to: string;
}

/** A row's interval as keys of the index. Only intervals with the same `group` can overlap. */
export interface Interval {
  /** The first key of all rows that have the same `equal` fields, and bounds of the same type. */
  readonly group: string;
  readonly from: string;
  readonly to: string;
}

export function ruleOf(
  { fields }: IndexDeclaration,
  { to }: { readonly to: string },
): IntervalRule {
  return { equal: fields.slice(0, -1), from: fields.at(-1) ?? '', to };
}

/** Null if one of the fields is null or missing: such a row is exempt, as from a unique index. Throws `invalid-row`. */
export function intervalOf(rule: IntervalRule, given: StoredRow): Interval | null {
  const row = withFolded([{ fields: rule.equal }], given);
  const equal = rule.equal.map(field => partOf(row, field));
  const [from, to] = [partOf(row, rule.from), partOf(row, rule.to)];
  if ([...equal, from, to].includes(null)) return null;
  const interval = {
    group: encodeKey(equal) + typeSpan(from)[0],
    from: encodeKey([...equal, from]),
    to: encodeKey([...equal, to]),
  };
  if (typeof from === typeof to && compareKeys(interval.from, interval.to) < 0) return interval;
  const values = `${JSON.stringify(from)} and ${JSON.stringify(to)}`;
  const text = `${rule.from} must be less than ${rule.to}, and of the same type, got ${values}`;
  throw new CollectionError('invalid-row', text);
}

/** The same for a row that was stored without the constraint. One whose interval is not valid overlaps nothing. */
export function storedIntervalOf(rule: IntervalRule, row: StoredRow): Interval | null | 'invalid' {
  try {
    return intervalOf(rule, row);
  } catch (error) {
    if (error instanceof CollectionError) return 'invalid';
    throw error;
  }
}

export function overlaps(a: Interval, b: ReturnType<typeof storedIntervalOf>): boolean {
  if (b === null || b === 'invalid' || a.group !== b.group) return false;
  return compareKeys(a.from, b.to) < 0 && compareKeys(b.from, a.to) < 0;
}

export function overlapError(rule: IntervalRule, id: RowId, other: RowId): CollectionError {
  const rows = `the row ${JSON.stringify(id)} overlaps the row ${JSON.stringify(other)}`;
  const group = rule.equal.length > 0 ? `, with the same ${rule.equal.join(', ')}` : '';
  return new CollectionError('overlap', `${rows} in [${rule.from}, ${rule.to})${group}`);
}

export interface IntervalChange {
  readonly id: RowId;
  readonly before: StoredRow | undefined;
  readonly after: StoredRow | undefined;
}

/** Null if there is nothing to check. So the other fields of a row that breaks the rule can still be changed. */
export function changedInterval(
  rule: IntervalRule,
  { before, after }: IntervalChange,
): Interval | null {
  const fields = [...rule.equal.map(sourceOf), rule.from, rule.to];
  if (!after || (before && fields.every(field => isSameValue(before[field], after[field])))) {
    return null;
  }
  return intervalOf(rule, after);
}
