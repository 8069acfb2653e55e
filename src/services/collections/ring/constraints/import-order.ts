import { groupBy, pushTo } from '../../../../kit/lists.ts';
import { countLeading } from '../../../../kit/sorted.ts';
import {
  constraintCount,
  referencesOf,
  type ReferenceRule,
} from '../../model/constraints/constraint.ts';
import { inDependencyOrder } from '../../model/constraints/dependency-order.ts';
import {
  byStart,
  intervalOf,
  overlapError,
  overlaps,
  overlapsAmong,
  storedIntervalOf,
  type Interval,
} from '../../model/constraints/intervals.ts';
import {
  groupOfKey,
  isSpanIndex,
  listedRange,
  sortedRange,
  spanIn,
  type SpanEntry,
  type SpanIndex,
} from '../../model/constraints/span-index.ts';
import { CollectionError, invalid } from '../../model/errors.ts';
import { rowKey, type NewRow, type RowId, type StoredRow } from '../../model/index-entry.ts';
import { compareKeys, KEY_END } from '../../model/sort-key.ts';
import type { StoreCallOptions } from '../../support/store.ts';
import type { OperationContext } from '../operation-context.ts';
import { WHOLE } from '../runs/sorted-map.ts';
import { otherCollection } from './other-collections.ts';
import { missingParent, parentOf } from './references.ts';
import { isEnforced } from './row-checks.ts';
import { inGroups } from './violations.ts';

/** What one transaction is sure to hold. */
export const ATOMIC_ROWS_MAX = 1_000;

/** Small cycles share a transaction. */
const SHARED_ROWS_MAX = 16;

/** With more groups the whole span index is read, instead of two ranges for each. */
const GROUPS_MAX = 32;

export interface ImportTerms<Row> {
  readonly call: StoreCallOptions;
  /** Lets the page handle its events now and then. */
  readonly pause: () => Promise<void>;
  /** The rows that have to be written before this one for other reasons, such as a unique value that they give up. */
  readonly needs?: (row: Row) => Row | readonly Row[] | undefined;
}

/** Rows to write in this order. `isAtomic`: in one transaction with deferred checks, because they need each other. */
export interface ImportPart<Row> {
  readonly rows: Row[];
  readonly isAtomic: boolean;
}

export interface ImportRefusal<Row> {
  readonly refused: Row;
  /** The row that it overlaps, if that is one of the given rows. */
  readonly other?: Row;
  readonly error: CollectionError;
}

/**
 * Checks rows with distinct keys against the stored `noOverlap` and `references`, as if they had replaced the stored
 * rows of these keys. Returns the first row that breaks one, or an order in which no write does. Writes nothing.
 */
export async function orderForImport<Row extends NewRow>(
  context: OperationContext,
  rows: readonly Row[],
  terms: ImportTerms<Row>,
): Promise<ImportRefusal<Row> | { readonly parts: ImportPart<Row>[] }> {
  if (!isEnforced(await context.layout.schema(1))) await context.untilBuilt();
  const { indexes } = await context.layout.schema(1);
  const check = new ImportCheck(context, rows, terms);
  if (constraintCount(indexes) > 0) {
    for (const index of indexes.filter(isSpanIndex)) await check.intervals(index);
    for (const rule of referencesOf(indexes)) await check.parents(rule);
  }
  return check.result();
}

/** The interval of the row at this place among the given rows. */
type Placed = Interval & { readonly at: number };

class ImportCheck<Row extends NewRow> {
  readonly #context: OperationContext;
  readonly #rows: readonly Row[];
  readonly #terms: ImportTerms<Row>;
  readonly #needs = new Map<Row, Row[]>();
  #knownIds: Map<RowId, Row> | undefined;
  #first: (ImportRefusal<Row> & { readonly at: number }) | undefined;

  constructor(context: OperationContext, rows: readonly Row[], terms: ImportTerms<Row>) {
    this.#context = context;
    this.#rows = rows;
    this.#terms = terms;
  }

  async intervals(index: SpanIndex): Promise<void> {
    const placed: Placed[] = [];
    await this.#forEach(({ row }, at) => {
      const interval = intervalOf(index.span, row);
      if (interval) placed.push({ ...interval, at });
    });
    const disjoint = this.#untilFirstOverlap(index, placed.sort(byStart));
    await this.#againstStored(
      index,
      groupBy(disjoint, ({ group }) => group),
    );
  }

  async parents(rule: ReferenceRule): Promise<void> {
    const { name } = this.#context;
    /** The first row that names each stored parent. */
    const wanted = new Map<string, number>();
    await this.#forEach((child, at) => {
      const parent = parentOf(name, rule, child);
      const given = parent !== null && rule.collection === name && this.#byId.get(parent);
      if (given) pushTo(this.#needs, child, given);
      else if (parent !== null && !wanted.has(rowKey(parent))) wanted.set(rowKey(parent), at);
    });
    if (wanted.size === 0) return;
    const { call } = this.#terms;
    const other = otherCollection(this.#context, rule.collection);
    await other.open(call);
    await other.awaitMerges(call);
    const map = other.layout.rowsOf(await other.layout.readSchema(call));
    await inGroups([...wanted], async ([key, at]) => {
      const isDue = at < (this.#first?.at ?? Infinity);
      if (!isDue || (await map.get(key, call)) !== undefined) return;
      this.#refuse(at, missingParent(rule, this.#at(at)));
    });
  }

  result(): ImportRefusal<Row> | { readonly parts: ImportPart<Row>[] } {
    if (this.#first) return this.#first;
    const needsOf = (row: Row): readonly Row[] =>
      (this.#needs.get(row) ?? []).concat(this.#terms.needs?.(row) ?? []);
    if (this.#rows.every(row => needsOf(row).length === 0)) {
      return { parts: [{ rows: [...this.#rows], isAtomic: false }] };
    }
    const parts: ImportPart<Row>[] = [];
    for (const rows of inDependencyOrder(this.#rows, needsOf)) {
      const [refused] = rows;
      const last = parts.at(-1);
      const isAtomic = rows.length > 1;
      if (refused && rows.length > ATOMIC_ROWS_MAX) {
        const text = `this row and ${rows.length - 1} others depend on each other, but one transaction writes at most 1,000`;
        return { refused, error: invalid(text) };
      }
      const fits = !isAtomic || (last?.rows.length ?? 0) + rows.length <= SHARED_ROWS_MAX;
      if (last?.isAtomic === isAtomic && fits) last.rows.push(...rows);
      else parts.push({ rows, isAtomic });
    }
    return { parts };
  }

  /** Refuses the first row that overlaps an earlier one, and returns the intervals of the rows before it. */
  #untilFirstOverlap(index: SpanIndex, sorted: readonly Placed[]): readonly Placed[] {
    const upTo = (last: number): Placed[] => sorted.filter(({ at }) => at <= last);
    const pairUpTo = (last: number) =>
      overlapsAmong(upTo(last)).next().value as Placed[] | undefined;
    if (!pairUpTo(Infinity)) return sorted;
    const at = countLeading([...this.#rows.keys()], last => !pairUpTo(last));
    const other = this.#at(pairUpTo(at)?.find(one => one.at !== at)?.at ?? at);
    this.#refuse(at, overlapError(index.span, this.#at(at).id, other.id), other);
    return upTo(at - 1);
  }

  /** A stored row in the way is no obstacle if a given row replaces it first. */
  async #againstStored(index: SpanIndex, groups: Map<string, Placed[]>): Promise<void> {
    const { layout } = this.#context;
    const { call, pause } = this.#terms;
    await this.#context.catchUp(index, call);
    const rangesOf = (group: string) => [listedRange(group), sortedRange({ group, to: KEY_END })];
    const ranges = groups.size > GROUPS_MAX ? [WHOLE] : [...groups.keys()].flatMap(rangesOf);
    const met = (interval: Interval): Placed[] => {
      const group = groups.get(interval.group) ?? [];
      const first = countLeading(group, ({ to }) => compareKeys(to, interval.from) <= 0);
      const end = countLeading(group, ({ from }) => compareKeys(from, interval.to) < 0);
      return group.slice(first, end);
    };
    const suspects = new Set<RowId>();
    await inGroups(ranges, async range => {
      for await (const entries of layout.entries(index).pages(range, call)) {
        for (const [key, entry] of entries) {
          const { id } = entry as SpanEntry;
          const span = spanIn(index.span, entry);
          const rivals = span && met({ ...span, group: groupOfKey(index.span, key) });
          if (rivals?.some(({ at }) => this.#at(at).id !== id) ?? true) suspects.add(id);
        }
        await pause();
      }
    });
    await inGroups([...suspects], async id => {
      const row = (await layout.rows.get(rowKey(id), call)) as StoredRow | undefined;
      const stored = storedIntervalOf(index.span, row);
      if (stored === null || stored === 'invalid') return;
      const replacing = this.#byId.get(id);
      for (const { at } of met(stored).filter(one => overlaps(one, stored))) {
        if (replacing) pushTo(this.#needs, this.#at(at), replacing);
        else this.#refuse(at, overlapError(index.span, this.#at(at).id, id));
      }
    });
  }

  /** Refuses the first row for which `visit` throws, and visits no later one. */
  async #forEach(visit: (row: Row, at: number) => void): Promise<void> {
    for (const [at, row] of this.#rows.entries()) {
      try {
        visit(row, at);
      } catch (error) {
        if (error instanceof CollectionError) return this.#refuse(at, error);
        throw error;
      }
      await this.#terms.pause();
    }
  }

  #refuse(at: number, error: CollectionError, other?: Row): void {
    if (at >= (this.#first?.at ?? Infinity)) return;
    this.#first = { at, refused: this.#at(at), error, ...(other && { other }) };
  }

  #at(at: number): Row {
    return this.#rows[at] as Row;
  }

  get #byId(): Map<RowId, Row> {
    return (this.#knownIds ??= new Map(this.#rows.map(row => [row.id, row])));
  }
}
