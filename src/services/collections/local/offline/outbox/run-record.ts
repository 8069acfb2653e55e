import type { Value } from '../../../../../index.ts';
import type { RowId, StoredRow } from '../../../model/index-entry.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import { hashOf } from '../../../model/values/hash-value.ts';
import type { RowContext, RowStep } from '../../../support/backend.ts';
import { fieldsOf, nameOf, type RowChange } from '../../../support/row-changes.ts';
import type { RowsFilter } from '../../../support/row-steps.ts';
import type { RunHashes } from '../disk/records.ts';
import { packResult } from '../disk/results.ts';

/** A key counts as made of an id if it has the id's first digits. */
const ID_START = /[0-9a-f]{8}/g;

/** A row that a run has read or written. */
export interface UsedRow extends Pick<RowChange, 'context' | 'id'> {
  /** What the run has first done with it. `replaced`: it has put another row there without reading it. */
  readonly use: 'found' | 'created' | 'replaced';
  /** The row as the run has first read it. */
  read?: StoredRow;
  readonly writes: (RowChange & { readonly isPut: boolean })[];
}

interface Reading {
  readonly value: Value;
  /** Of a query for several rows. */
  readonly keys?: readonly RowId[];
  /** The hashes of this and all earlier readings, and of their `keys`. They are sums, so the order does not count. */
  sums?: readonly [all: number, keys: number];
}

/** What one run of a named action has read, drawn and written. It hashes only on demand, because rows may be large. */
export class RunRecord {
  /** By their names. */
  readonly rows = new Map<string, UsedRow>();
  result: unknown;
  readonly #readings: Reading[] = [];
  /** For each id without a name, by its first digits: the number of readings before it was drawn. */
  readonly #draws = new Map<string, number>();
  #hashedCount = 0;
  #drawnCounts: Map<string, number> | undefined;

  readonly filter: RowsFilter = (context, rows) => ({
    get: async id => {
      const row = await rows.get(id);
      this.#onRead(context, row ? [row] : [], false);
      return row;
    },
    find: async (query, window, limit) => {
      const page = await rows.find(query, window, limit);
      this.#onRead(context, page.rows, limit > 1);
      return page;
    },
    count: async query => {
      const value = await rows.count(query);
      this.#readings.push({ value });
      return value;
    },
    apply: async (step, mode) => {
      let before: StoredRow | undefined;
      let after: StoredRow | undefined;
      const change: RowStep['change'] = async row => {
        before = row;
        after = await step.change(row);
        return after;
      };

      const result = await rows.apply({ ...step, change }, mode);
      const write = { context, id: step.id, before, after, isPut: step.row !== undefined };
      const use = before ? (write.isPut ? 'replaced' : 'found') : 'created';
      if (before ?? after) this.#use(context, step.id, use).writes.push(write);
      return result;
    },
  });

  get hasWritten(): boolean {
    return [...this.rows.values()].some(({ writes }) => writes.length > 0);
  }

  onDraw(id: string): void {
    this.#draws.set(id.slice(0, 8), this.#readings.length);
  }

  /** What an action stores of its first run, once that has ended. */
  hashes(): RunHashes {
    const rows = [...this.rows.values()].filter(({ use }) => use === 'created');
    const created = rows.map(row => [nameHash(row), ...this.marksOf(row)]);
    if (!rows[0]) return { created, outline: 0 };
    return { created, outline: this.outline(new Set(rows.map(nameHash))), answer: this.answer() };
  }

  /** The hash of the result. It is 0 for a row that the run has used, because a "get or create" returns either one. */
  answer(): number {
    const hash = (value: unknown): number => hashOf(packResult(value) ?? null);
    const answer = hash(this.result);
    const isResult = (row?: StoredRow): boolean => !!row && hash(visible(row)) === answer;
    const rows = [...this.rows.values()];
    return rows.some(({ read, writes }) => isResult(read) || isResult(writes.at(-1)?.after))
      ? 0
      : answer;
  }

  /** The hash of the result, and of the writes of all rows but these. */
  outline(except: { has(name: number): boolean }): number {
    const others = [...this.rows.values()].filter(
      row => row.writes[0] && !except.has(nameHash(row)),
    );
    return hashOf([packResult(this.result) ?? null, others.map(effectOf).sort((a, b) => a - b)]);
  }

  /**
   * The hash of a created row's writes. For a key from an id without a name, more follow. A row of another run
   * that has one of them in the same place is the same row:
   *
   * - The run had read the same when it drew the id.
   * - It creates only one such row in the collection, and no query for several rows had found other keys by then.
   * - It creates only one, which differs only in numbers that are no keys of such rows, such as its rank.
   */
  marksOf(row: UsedRow): number[] {
    const count = this.#readingsBefore(row);
    if (count === undefined) return [effectOf(row)];
    const [all, keys] = this.#sumsOf(count);
    if (this.#drawnCount(row.context) !== 1) return [effectOf(row), all];
    const listed = new Set<unknown>(this.#readings.flatMap(reading => reading.keys ?? []));
    const isAmount = (value: Value): boolean => typeof value === 'number' && !listed.has(value);
    const fields = Object.entries(visible(row.writes[0]?.after ?? {}));
    return [
      effectOf(row),
      all,
      keys,
      hashOf(Object.fromEntries(fields.filter(([, value]) => !isAmount(value)))),
    ];
  }

  hasUnnamedKey(row: UsedRow): boolean {
    return this.#readingsBefore(row) !== undefined;
  }

  #onRead(context: RowContext, rows: readonly StoredRow[], isList: boolean): void {
    const keys = rows.map(row => row[context.key] as RowId);
    for (const row of rows) this.#use(context, row[context.key] as RowId, 'found').read ??= row;
    this.#readings.push({ value: rows, ...(isList && { keys }) });
  }

  #use(context: RowContext, id: RowId, use: UsedRow['use']): UsedRow {
    const name = nameOf({ context, id });
    const row = this.rows.get(name) ?? { context, id, use, writes: [] };
    this.rows.set(name, row);
    return row;
  }

  #readingsBefore({ id, use }: UsedRow): number | undefined {
    const starts = use === 'created' && this.#draws.size > 0 ? String(id).match(ID_START) : null;
    return starts?.map(start => this.#draws.get(start)).find(count => count !== undefined);
  }

  #drawnCount({ name }: RowContext): number | undefined {
    if (!this.#drawnCounts) {
      const counts = new Map<string, number>();
      this.#drawnCounts = counts;
      for (const { context } of [...this.rows.values()].filter(row => this.hasUnnamedKey(row))) {
        counts.set(context.name, (counts.get(context.name) ?? 0) + 1);
      }
    }
    return this.#drawnCounts.get(name);
  }

  #sumsOf(count: number): readonly [all: number, keys: number] {
    const before = (at: number) => this.#readings[at - 1]?.sums ?? ([0, 0] as const);
    for (const reading of this.#readings.slice(this.#hashedCount, count)) {
      const [all, keys] = before(this.#hashedCount++);
      const add = (sum: number, value: Value): number => (sum + hashOf(value)) % 2 ** 48;
      reading.sums = [add(all, reading.value), reading.keys ? add(keys, reading.keys) : keys];
    }
    return before(count);
  }
}

export function nameHash(row: UsedRow): number {
  return hashOf(nameOf(row));
}

/** The effect of a run that had inserted the row as this run has read it. */
export function insertionOf(row: UsedRow): number {
  return hashOf([nameOf(row), [row.read ?? null]]);
}

/** The hash of what a run has written to a row. A patch counts only with the fields that it has changed. */
export function effectOf(row: UsedRow): number {
  const effects = row.writes.map((write): Value => {
    const { after, isPut } = write;
    if (!after || isPut) return after ? visible(after) : null;
    return fieldsOf(write)
      .sort()
      .map(field => [field, after[field] ?? null]);
  });
  return hashOf([nameOf(row), effects]);
}
