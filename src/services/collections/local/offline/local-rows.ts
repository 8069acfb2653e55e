import { CollectionError } from '../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { CopiedRow, CopyChanges, RowCopy } from '../local-copy.ts';
import type { RowOrder, RowPage, RowWindow } from '../../model/queries/row-order.ts';
import type { Table } from './table.ts';

/** A page of a table's rows. The application gets copies, because the rows are the base of later actions. */
export function selectRows(
  table: Table,
  { order, window }: { readonly order: RowOrder; readonly window: RowWindow },
  isOptimistic: boolean,
): RowPage {
  const keys = order.onlyKey === null ? table.keys() : [order.onlyKey];
  const { rows, end } = order.page(rowsOf(table, keys, isOptimistic), window);
  const ids: RowId[] = isOptimistic ? rows.map(row => order.idOf(row)) : [];
  return {
    rows: rows.map(copyOf),
    end,
    pending: new Set(ids.filter(id => table.isPending(rowKey(id)))),
  };
}

function* rowsOf(
  table: Table,
  keys: Iterable<string>,
  isOptimistic: boolean,
): Generator<StoredRow> {
  for (const key of keys) {
    const row = table.row(key, isOptimistic);
    if (row) yield row;
  }
}

function copyOf(row: StoredRow): StoredRow {
  const isFlat = Object.values(row).every(value => typeof value !== 'object' || value === null);
  return isFlat ? { ...row } : structuredClone(row);
}

/** All rows of a table with its pending actions, for searches and SQL. It follows the table from its first use on. */
export class TableCopy implements RowCopy {
  readonly #table: Table;
  readonly #prepare: (read: () => void) => Promise<void>;
  readonly #listeners = new Set<(changes: CopyChanges) => void>();
  #rows: Map<string, CopiedRow & { readonly source: StoredRow }> | null = null;

  /** `prepare` waits for the table, and calls `read` between two of its changes. */
  constructor(table: Table, prepare: (read: () => void) => Promise<void>) {
    this.#table = table;
    this.#prepare = prepare;
  }

  get isComplete(): boolean {
    return this.#rows !== null && this.#table.hasCopy;
  }

  listen(listener: (changes: CopyChanges) => void): void {
    listener({ removed: [], added: [...(this.#rows?.values() ?? [])] });
    this.#listeners.add(listener);
  }

  rows(): readonly StoredRow[] {
    return Array.from(this.#rows?.values() ?? [], ({ row }) => row);
  }

  get(key: string): StoredRow | undefined {
    return this.#rows?.get(key)?.row;
  }

  async refresh(): Promise<void> {
    await this.#prepare(() => {
      if (this.#rows) return;
      this.#rows = new Map();
      this.onChange(this.#table.keys());
    });
    if (!this.isComplete) {
      throw new CollectionError('incomplete', `${this.#table.name} is not loaded yet`);
    }
  }

  /** Returns whether a row has changed. */
  onChange(keys: Iterable<string>): boolean {
    const rows = this.#rows;
    if (!rows) return false;
    const [removed, added]: [string[], CopiedRow[]] = [[], []];
    for (const key of keys) {
      const source = this.#table.row(key, true);
      if (source === rows.get(key)?.source) continue;
      if (source) {
        const copied = { key, source, row: copyOf(source) };
        rows.set(key, copied);
        added.push(copied);
      } else {
        rows.delete(key);
        removed.push(key);
      }
    }
    if (removed.length + added.length === 0) return false;
    for (const listener of this.#listeners) listener({ removed, added });
    return true;
  }
}
