import { indexKey, rowKey, type IndexEntry, type StoredRow } from '../../model/index-entry.ts';
import type { IndexDeclaration, IndexRecord, Layout, SchemaRecord } from '../layout.ts';
import { RUNS_AT_ONCE, type MapEntry, type MapRange, type SortedMap } from '../runs/sorted-map.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { Rest } from '../../support/query-steps.ts';
import type { Found } from './read-steps.ts';

/** What a transaction reads: an index, or with `index: null` the rows by their keys. */
export interface Source {
  readonly layout: Layout;
  /** The schema that the transaction has read. */
  readonly schema: SchemaRecord;
  readonly index: IndexRecord | null;
  /** Set if the index has a row in the wrong place. A query then reads all rows. */
  readonly isMisleading?: boolean;
}

export function mapOf({ layout, schema, index }: Source): SortedMap {
  return index ? layout.entries(index) : layout.rowsOf(schema);
}

/**
 * The first entries of a range, in its direction. The transaction commits only if they are still the first: each run
 * is read from the point where the bounds of the previous one end, so the validated parts leave no gap.
 */
export async function entriesIn(
  tx: StoreTransaction,
  map: SortedMap,
  range: MapRange,
  isAtOnce = range.limit === Infinity,
): Promise<MapEntry[]> {
  const entries: MapEntry[] = [];
  for (let rest: Rest | null = range; rest !== null && entries.length < range.limit;) {
    const page = await map.readIn(tx, { ...range, ...rest, limit: range.limit - entries.length });
    entries.push(...page.entries);
    rest = page.rest;
    if (rest && isAtOnce) return [...entries, ...(await allIn(tx, map, { ...range, ...rest }))];
  }
  return entries;
}

/** Reads several runs at a time. The directory only says where to divide the range, so it may be out of date. */
async function allIn(tx: StoreTransaction, map: SortedMap, range: MapRange): Promise<MapEntry[]> {
  const [, ...runs] = await map.runs(range.from, range.to, {});
  const starts = [range.from, ...runs.map(({ low }) => low)];
  const parts = starts.map((from, at) => ({ ...range, from, to: starts[at + 1] ?? range.to }));
  if (range.reverse) parts.reverse();
  const pages: MapEntry[][] = [];
  for (let at = 0; at < parts.length; at += RUNS_AT_ONCE) {
    const some = parts.slice(at, at + RUNS_AT_ONCE);
    pages.push(...(await Promise.all(some.map(part => entriesIn(tx, map, part, false)))));
  }
  return pages.flat();
}

/** The first rows of a range, in its direction. One that has moved since its entry was read makes the commit fail. */
export async function rowsIn(
  tx: StoreTransaction,
  source: Source,
  range: MapRange,
): Promise<Found[]> {
  const { layout, schema, index } = source;
  const rows = layout.rowsOf(schema);
  // Moved rows are rare, so the range is simply read again with a larger limit.
  for (let { limit } = range; ; limit *= 2) {
    const entries = await entriesIn(tx, mapOf(source), { ...range, limit });
    const own = index ? entries.map(([, value]) => value as IndexEntry) : [];
    const large = own.filter(entry => !('row' in entry));
    // First the bounds: a run that was split meanwhile costs the transaction one key, not one for each row.
    await Promise.all(large.map(({ id }) => rows.runOf(tx, rowKey(id))));
    const found = await rowsOf(index, entries, async key => (await rows.locate(tx, key)).value);
    if (found.length >= range.limit || entries.length < limit) return found.slice(0, range.limit);
  }
}

/** The rows of entries. `get` reads a large row by its key; one that has moved since its entry was read is left out. */
export async function rowsOf(
  index: IndexDeclaration | null,
  entries: readonly MapEntry[],
  get: (key: string) => Promise<unknown>,
): Promise<Found[]> {
  if (index === null) return entries.map(([key, row]) => ({ key, row: row as StoredRow }));
  const found = entries.map(async ([key, value]): Promise<Found | null> => {
    const entry = value as IndexEntry;
    if ('row' in entry) return { key, row: entry.row };
    const row = (await get(rowKey(entry.id))) as StoredRow | undefined;
    return row && indexKey(index, row, entry.id) === key ? { key, row } : null;
  });
  return (await Promise.all(found)).filter(each => each !== null);
}
