import { CollectionError } from '../../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../../model/index-entry.ts';
import type { RowOrder, RowPage, RowWindow } from '../../../model/queries/row-order.ts';
import { RowCopy } from '../../../support/row-copy.ts';
import { findRows, searchOfPage } from './find-rows.ts';
import type { Table } from './table.ts';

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

export function copyOf(row: StoredRow): StoredRow {
  const isFlat = Object.values(row).every(value => typeof value !== 'object' || value === null);
  return isFlat ? { ...row } : structuredClone(row);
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
