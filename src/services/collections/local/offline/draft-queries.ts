import type { StoredRow } from '../../model/index-entry.ts';
import type { RowOrder } from '../../model/queries/row-order.ts';
import { visible } from '../../model/schema/row-validator.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type { SlotValue, Table } from './table.ts';

type Condition = Pick<RowOrder, 'onlyKey' | 'meets'>;

interface Reading {
  readonly table: Table;
  readonly order: Condition;
  /** The table's rows that met the conditions, without the action's own writes. */
  readonly rows: ReadonlyMap<string, StoredRow>;
}

/** The queries of one run of an action against the local rows. */
export class DraftQueries {
  readonly #readings: Reading[] = [];

  /** Whether the same rows meet the conditions of each query now. */
  get areCurrent(): boolean {
    return this.#readings.every(({ table, order, rows }) => {
      const now = matching(table, order);
      return (
        now.size === rows.size && [...now].every(([key, row]) => isSameValue(row, rows.get(key)))
      );
    });
  }

  /** The rows that meet a condition, unordered. They are no copies. `writes` are those of the action so far, by slot. */
  filter(
    table: Table,
    writes: ReadonlyMap<string, SlotValue> | undefined,
    order: Condition,
  ): StoredRow[] {
    const rows = matching(table, order);
    this.#readings.push({ table, order, rows });
    const kept = [...rows].filter(([key]) => !writes?.has(key)).map(([, row]) => row);
    // The other slots are deleted rows and unique values.
    const written = [...(writes?.values() ?? [])].filter(value => typeof value === 'object');
    return [...kept, ...written.map(visible).filter(row => order.meets(row))];
  }
}

function matching(table: Table, order: Condition): Map<string, StoredRow> {
  const rows = new Map<string, StoredRow>();
  for (const key of order.onlyKey === null ? table.keys() : [order.onlyKey]) {
    const row = table.row(key, true);
    if (row && order.meets(row)) rows.set(key, row);
  }
  return rows;
}
