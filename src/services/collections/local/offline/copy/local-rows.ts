import { CollectionError } from '../../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../../model/index-entry.ts';
import type { RowOrder, RowPage, RowWindow } from '../../../model/queries/row-order.ts';
import { RowCopy } from '../../../support/row-copy.ts';
import { findRows, searchOfPage } from './find-rows.ts';
import type { Table } from './table.ts';

/** Deeper values are cloned, because a pending row that will be refused may have a cycle. */
const PLAIN_DEPTH_MAX = 5;

/** A page of a table's rows. They are the base of later actions, so the application must get copies. */
export function selectRows(
  table: Table,
  { order, window }: { readonly order: RowOrder; readonly window: RowWindow },
  isOptimistic: boolean,
): RowPage {
  const found = findRows(table, searchOfPage(table.context, order, window), isOptimistic);
  const page = order.page(found.values(), window);
  const ids: RowId[] = isOptimistic ? page.rows.map(row => order.idOf(row)) : [];
  return { ...page, pending: new Set(ids.filter(id => table.isPending(rowKey(id)))) };
}

/** A deep copy. Lists copy each of their rows, and `structuredClone` takes several times as long for a small value. */
export function copyOf(row: StoredRow): StoredRow {
  return copyFields(row, PLAIN_DEPTH_MAX) as StoredRow;
}

function copyFields(object: object, depth: number): object {
  const copy: Record<string, unknown> = { ...object };
  for (const name of Object.keys(copy)) {
    const value = copy[name];
    if (typeof value === 'object') copy[name] = copyValue(value, depth - 1);
  }
  return copy;
}

function copyValue(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  // A clone would have the whole buffer of which the bytes are a part, such as all of a published view.
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (depth === 0) return structuredClone(value);
  if (Array.isArray(value)) return value.map((member: unknown) => copyValue(member, depth - 1));

  const isPlain = Object.getPrototypeOf(value) === Object.prototype;
  return isPlain ? copyFields(value, depth) : structuredClone(value);
}

/** All rows of a table with its pending actions, for searches and SQL. It follows the table from its first use on. */
export class TableCopy extends RowCopy {
  readonly #table: Table;
  readonly #prepare: (read: () => void) => Promise<void>;
  #isUsed = false;

  /** `prepare` waits for the table, and calls `read` between two of its changes. */
  constructor(table: Table, prepare: (read: () => void) => Promise<void>) {
    super();
    this.#table = table;
    this.#prepare = prepare;
  }

  get isComplete(): boolean {
    return this.#isUsed && this.#table.hasCopy;
  }

  async refresh(): Promise<void> {
    await this.#prepare(() => {
      if (this.#isUsed) return;
      this.#isUsed = true;
      this.onChange(this.#table.keys());
    });
    if (!this.isComplete) {
      throw new CollectionError('incomplete', `${this.#table.name} is not loaded yet`);
    }
  }

  /** Returns whether a row has changed. */
  onChange(keys: Iterable<string>): boolean {
    if (!this.#isUsed) return false;
    const rows = Array.from(keys, key => [key, this.#table.row(key, true)] as const);
    return this.apply(rows.map(([key, row]) => [key, row && copyOf(row)]));
  }
}
