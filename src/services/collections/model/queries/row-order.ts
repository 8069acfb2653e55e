import { CollectionError } from '../errors.ts';
import { withFolded } from '../folded.ts';
import { indexKey, partOf, rowKey, type RowId, type StoredRow } from '../index-entry.ts';
import {
  intervalOf,
  sortingOf,
  type Plan,
  type QuerySpec,
  type Range,
  type Sorting,
} from './query-plan.ts';
import { behind, compareKeys, encodeKey, type KeyPart } from '../sort-key.ts';

/** The part of a query's rows that a call asks for. */
export interface RowWindow {
  readonly size: number;
  readonly after?: string | undefined;
}

/** Rows as the application reads them. */
export interface RowPage {
  readonly rows: readonly StoredRow[];
  readonly end: string | null;
  readonly pending?: ReadonlySet<RowId>;
  readonly isLocal?: boolean;
  /** Set if a gateway has sent fewer rows than the list has asked for, although there are more. */
  readonly isCut?: boolean;
}

type Placed = { readonly place: string; readonly row: StoredRow };

type OrderedSpec = QuerySpec & { readonly isReversed: boolean };

/** Filters and sorts rows in memory as the query's index does, and with the same cursors. */
export class RowOrder {
  readonly isReversed: boolean;
  /** The key of the only row that can match, if the query names one. */
  readonly onlyKey: string | null;
  readonly plan: Plan | null;
  readonly spec: QuerySpec;
  readonly sorting: Sorting;
  readonly #key: string;
  readonly #fields: readonly { readonly fields: readonly string[] }[];
  readonly #places = new WeakMap<StoredRow, string | null>();

  constructor(spec: OrderedSpec, plan: Plan | null, key: string) {
    const { equal, ranges } = spec;
    this.isReversed = spec.isReversed;
    this.onlyKey = equal.has(key) ? encodeKey([equal.get(key) ?? null]) : null;
    this.spec = spec;
    this.plan = plan;
    this.#key = key;
    this.sorting = sortingOf(spec, plan, key);
    const indexed = plan?.index?.fields ?? [];
    this.#fields = [{ fields: [...equal.keys(), ...ranges.keys(), ...indexed] }, this.sorting];
  }

  /** Equal only for orders that select the same rows in the same sequence. */
  get name(): string {
    const { equal, ranges, order } = this.spec;
    const values = Array.from(equal, ([field, value]) => [field, encodeKey([value])]);
    const spans = Array.from(ranges, ([field, range]) => [
      field,
      range.in ? [range.in] : 'has' in range ? range : intervalOf(range),
    ]);
    const index = this.plan && (this.plan.index?.fields ?? []);
    return JSON.stringify([this.#key, values, spans, order, index, this.isReversed]);
  }

  idOf(row: StoredRow): RowId {
    return row[this.#key] as RowId;
  }

  /** Whether a row meets the conditions. Unlike `placeOf`, it keeps nothing in memory. */
  meets(row: StoredRow): boolean {
    return meets(withFolded(this.#fields, row), this.spec);
  }

  /** The sort key of a row; null if it does not meet the conditions. */
  placeOf(row: StoredRow): string | null {
    let place = this.#places.get(row);
    if (place === undefined) {
      place = this.#locate(row);
      this.#places.set(row, place);
    }
    return place;
  }

  /** Negative if `a` comes first. */
  compare(a: string, b: string): number {
    return this.isReversed ? compareKeys(b, a) : compareKeys(a, b);
  }

  /** The page of these rows, which may come in any order. Takes linear time for a page of limited size. */
  page(rows: Iterable<StoredRow>, { size, after }: RowWindow): RowPage {
    let found: Placed[] = [];
    let bound: string | undefined;
    const trim = (): void => {
      found = found.sort((a, b) => this.compare(a.place, b.place)).slice(0, size + 1);
      bound = found[size]?.place;
    };
    for (const { place, row } of this.sorting.isUnique ? this.#untied(rows) : this.#placed(rows)) {
      if (after !== undefined && this.compare(place, after) <= 0) continue;
      if (bound !== undefined && this.compare(place, bound) > 0) continue;
      if (found.push({ place, row }) > 2 * size + 2) trim();
    }
    trim();
    const last = found.length > size ? found[size - 1]?.place : undefined;
    const end = last === undefined ? null : this.isReversed ? last : behind(last);
    return { rows: found.slice(0, size).map(({ row }) => row), end };
  }

  *#placed(rows: Iterable<StoredRow>): Generator<Placed> {
    for (const row of rows) {
      const place = this.placeOf(row);
      if (place !== null) yield { place, row };
    }
  }

  /**
   * Rows from before a unique index may share a value, and a cursor between them would skip one. The row with the least
   * key keeps its place, so that the cursors stay those of the ring.
   */
  *#untied(rows: Iterable<StoredRow>): Generator<Placed> {
    const owners = new Map<string, StoredRow>();
    const keyOf = (row: StoredRow): string => encodeKey([this.idOf(row)]);
    for (const { place, row } of this.#placed(rows)) {
      const other = owners.get(place);
      const [first, second] =
        other && compareKeys(keyOf(other), keyOf(row)) < 0 ? [other, row] : [row, other];
      owners.set(place, first);
      if (second) yield { place: place + keyOf(second), row: second };
    }
    for (const [place, row] of owners) yield { place, row };
  }

  #locate(given: StoredRow): string | null {
    const row = withFolded(this.#fields, given);
    try {
      if (!meets(row, this.spec)) return null;
      const merged = this.plan?.merge?.order;
      if (merged) return encodeKey(merged.map(field => partOf(row, field)));
      if (this.plan?.index) return indexKey(this.plan.index, row, this.idOf(row));
      if (this.plan) return rowKey(this.idOf(row));
      const { fields, isUnique } = this.sorting;
      // Only an index refuses lists and objects. Without one, they sort as a missing value does.
      const parts = fields.map(field => (isScalar(row[field]) ? row[field] : null));
      return encodeKey(isUnique && !parts.includes(null) ? parts.slice(0, -1) : parts);
    } catch (error) {
      if (error instanceof CollectionError) return null; // A pending row that cannot be indexed: its write is refused.
      throw error;
    }
  }
}

/** A list meets a condition if one of its members does. Only a list meets `has`. */
export function meets(row: StoredRow, { equal, ranges, scope }: QuerySpec): boolean {
  for (const [field, wanted] of equal) {
    const value = row[field] ?? null;
    if (value !== wanted && !(Array.isArray(value) && value.includes(wanted))) return false;
  }
  for (const [field, range] of ranges) {
    const value = row[field] ?? null;
    const isMet = Array.isArray(value)
      ? value.some(member => isInRange(member, range))
      : !('has' in range) && isInRange(value, range);
    if (!isMet) return false;
  }
  return scope?.isVisible(row) ?? true;
}

function isInRange(value: unknown, range: Range): boolean {
  if (!isScalar(value)) return false;
  if ('has' in range) return value === range.has;
  if (range.in) return range.in.includes(value);
  const key = encodeKey([value]);
  const [from, to] = intervalOf(range);
  return compareKeys(key, from) >= 0 && compareKeys(key, to) < 0;
}

function isScalar(value: unknown): value is KeyPart {
  return value === null || (typeof value !== 'object' && value !== undefined);
}
