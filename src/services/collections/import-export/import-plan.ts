import { countLeading } from '../../../kit/sorted.ts';
import { CollectionError } from '../model/errors.ts';
import { sourceOf, withFolded } from '../model/folded.ts';
import {
  indexKey,
  rowKey,
  type IndexEntry,
  type RowId,
  type StoredRow,
} from '../model/index-entry.ts';
import { orderForImport, type ImportPart } from '../ring/constraints/import-order.ts';
import type { IndexRecord } from '../ring/layout.ts';
import type { OperationContext } from '../ring/operation-context.ts';
import { checkId } from '../model/schema/row-validator.ts';
import { behind, compareKeys, KEY_END, KEY_START } from '../model/sort-key.ts';
import type { SortedMap } from '../ring/runs/sorted-map.ts';
import type { StoreCallOptions } from '../support/store.ts';
import { FileError, quote } from './file-error.ts';
import type { Pacer } from './pacer.ts';
import type { Fields } from './row-reader.ts';
import { checkStorable } from './row-size.ts';

const ROW_COUNT_MAX = 1_000_000;

/** `insertAll` plans all rows of a call without yielding, so a call gets only as many as take a few milliseconds. */
const PART_KEYS_MAX = 4_000;
const PART_BYTES_MAX = 2 ** 22;

const RUNS_AT_ONCE = 8;

export interface PlannedRow {
  readonly line: number;
  readonly id: RowId;
  readonly row: StoredRow;
  readonly byteCount: number;
  /** Rows of the file whose unique values it takes over. They must be written first. */
  holders?: PlannedRow[];
}

/** Rows for one call of `insertAll`. */
export type Part = ImportPart<PlannedRow>;

type RowsByKey = Map<string, PlannedRow>;

/** The rows of a file. Refuses, before anything is written, each row that the collection would refuse. */
export class ImportPlan {
  readonly #context: OperationContext;
  readonly #rows: RowsByKey = new Map();
  readonly #indexes: readonly { readonly index: IndexRecord; readonly rows: RowsByKey }[];

  /** `indexes` are the stored ones: writes obey those that only other tabs declare, too. */
  constructor(context: OperationContext, indexes: readonly IndexRecord[]) {
    this.#context = context;
    const real = indexes.filter(index => !index.wants && !index.span);
    this.#indexes = real.map(index => ({ index, rows: new Map() }));
  }

  get count(): number {
    return this.#rows.size;
  }

  add(line: number, fields: Fields): void {
    if (this.count === ROW_COUNT_MAX) {
      throw new FileError(line, 'a file may have at most 1,000,000 rows');
    }
    const indexes = this.#indexes.map(({ index }) => index);
    const row = this.#context.validator.withFiniteEnds(fields) as StoredRow;
    const byteCount = checkStorable(withFolded(indexes, row), line);
    try {
      const id = checkId(row[this.#context.key], this.#context.key);
      this.#add({ line, id, row, byteCount });
    } catch (cause) {
      if (cause instanceof FileError || !(cause instanceof CollectionError)) throw cause;
      throw new FileError(line, cause.message, { cause });
    }
  }

  #add(planned: PlannedRow): void {
    const { line, id, row } = planned;
    const key = rowKey(id);
    const same = this.#rows.get(key);
    if (same) {
      const what = valuesOf(row, [this.#context.key]);
      throw new FileError(line, `the ${what} is in line ${same.line}, too`);
    }
    this.#rows.set(key, planned);
    for (const { index, rows } of this.#indexes) {
      const entryKey = indexKey(index, withFolded([index], row), id); // Throws if it cannot be indexed.
      if (!index.isUnique) continue;
      const other = rows.get(entryKey);
      if (other) {
        const problem = `the ${valuesOf(row, index.fields)} must be unique, and is in line ${other.line}, too`;
        throw new FileError(line, problem, { code: 'duplicate' });
      }
      rows.set(entryKey, planned);
    }
  }

  /** Throws for the first line whose key or unique value is taken, or that breaks a constraint. Returns the parts to write. */
  async check(replace: boolean, reading: Reading): Promise<Part[]> {
    const { layout, key } = this.#context;
    let first: { readonly line: number; readonly error: () => FileError } | undefined;
    const refuse = (line: number, error: () => FileError): void => {
      if (line < (first?.line ?? Infinity)) first = { line, error };
    };
    if (!replace) {
      const advice = ['replace', 'set { replace: true } to replace it'] as const;
      await findStored(layout.rows, this.#rows, reading, ({ line, row }) => {
        const problem = `a row with the ${valuesOf(row, [key])} exists already`;
        refuse(line, () => new FileError(line, problem, { code: 'duplicate', advice }));
      });
    }
    for (const { index, rows } of this.#indexes) {
      await findStored(layout.entries(index), rows, reading, (planned, entry) => {
        const { line, id, row } = planned;
        const holder = (entry as IndexEntry).id;
        if (holder === id) return;
        const replacing = replace ? this.#rows.get(rowKey(holder)) : undefined;
        if (replacing) return void (planned.holders ??= []).push(replacing);
        const problem = `the ${valuesOf(row, index.fields)} must be unique, and the existing row ${JSON.stringify(holder)} has it`;
        refuse(line, () => new FileError(line, problem, { code: 'duplicate' }));
      });
    }
    const { call, pacer } = reading;
    const order = await orderForImport(this.#context, [...this.#rows.values()], {
      call,
      pause: async () => pacer.pause(),
      needs: ({ holders }) => holders,
    });
    if ('refused' in order) {
      const { refused, other, error: cause } = order;
      const problem = cause.message + (other ? `, which is in line ${other.line}` : '');
      const code = cause.code === 'invalid-row' ? 'invalid-file' : cause.code;
      refuse(refused.line, () => new FileError(refused.line, problem, { code, cause }));
    }
    if (first) throw first.error();
    return 'parts' in order ? order.parts.flatMap(part => [...this.#cut(part)]) : [];
  }

  *#cut({ rows, isAtomic }: Part): Generator<Part> {
    const countMax = PART_KEYS_MAX / (1 + this.#indexes.length);
    let part: PlannedRow[] = [];
    let bytes: number = 0;
    for (const planned of rows) {
      const isDue = planned.holders || part.length >= countMax || bytes >= PART_BYTES_MAX;
      if (isDue && !isAtomic && part.length > 0) {
        yield { rows: part, isAtomic };
        part = [];
        bytes = 0;
      }
      part.push(planned);
      bytes += planned.byteCount;
    }
    if (part.length > 0) yield { rows: part, isAtomic };
  }
}

function valuesOf(row: StoredRow, fields: readonly string[]): string {
  const show = (value: unknown): string =>
    typeof value === 'string' ? quote(value) : JSON.stringify(value);
  return fields
    .map(sourceOf)
    .map(field => `${field} ${show(row[field])}`)
    .join(', ');
}

interface Reading {
  readonly call: StoreCallOptions;
  readonly pacer: Pacer;
}

/** Calls back for each of these keys that the map has. Reads only runs that the keys fall into, each once. */
async function findStored(
  map: SortedMap,
  wanted: RowsByKey,
  { call, pacer }: Reading,
  onFound: (planned: PlannedRow, value: unknown) => void,
): Promise<void> {
  if (wanted.size === 0) return;
  const lows = (await map.runs(KEY_START, KEY_END, call)).map(({ low }) => low);
  const spans = new Map<number, { from: string; last: string }>();
  for (const key of wanted.keys()) {
    const at = countLeading(lows, low => compareKeys(low, key) <= 0);
    const span = spans.get(at) ?? { from: key, last: key };
    if (compareKeys(key, span.from) < 0) span.from = key;
    if (compareKeys(key, span.last) > 0) span.last = key;
    spans.set(at, span);
    await pacer.pause();
  }
  const ranges = Array.from(spans.values(), ({ from, last }) => ({
    from,
    to: behind(last),
    limit: Infinity,
  }));
  for (let at = 0; at < ranges.length; at += RUNS_AT_ONCE) {
    const pages = await Promise.all(
      ranges.slice(at, at + RUNS_AT_ONCE).map(range => map.page(range, call)),
    );
    for (const [key, value] of pages.flatMap(({ entries }) => entries)) {
      const planned = wanted.get(key);
      if (planned) onFound(planned, value);
    }
    await pacer.pause();
  }
}
