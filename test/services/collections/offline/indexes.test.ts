import { expect } from 'chai';
import { selectRows } from '../../../../src/services/collections/local/offline/copy/local-rows.ts';
import { Table } from '../../../../src/services/collections/local/offline/copy/table.ts';
import { rowKey, type StoredRow } from '../../../../src/services/collections/model/index-entry.ts';
import {
  planQuery,
  readConditions,
} from '../../../../src/services/collections/model/queries/query-plan.ts';
import { RowOrder } from '../../../../src/services/collections/model/queries/row-order.ts';
import type { RowContext } from '../../../../src/services/collections/support/backend.ts';

const indexes = [
  { fields: ['room', 'price'], isUnique: false },
  { fields: ['folded(code)'], isUnique: true },
];

const QUERIES: [conditions: object, order: string[]][] = [
  [{}, []],
  [{ id: { from: 20 } }, []],
  [{ room: 1 }, ['price']],
  [{ room: 2, price: { from: 3, to: 8 } }, []],
  [{ room: { in: [0, 2] } }, ['price']],
  [{ room: { in: [0, 2] } }, ['room', 'price']],
  [{}, ['folded(code)']],
  [{ 'folded(code)': { in: ['c1', 'c2', null] } }, []],
  // A client's queries, to which its gateway adds the room.
  [{}, ['price']],
  [{ price: 4 }, []],
  [{ price: { in: [1, 5] } }, []],
  [{ price: { in: [1, 5] } }, ['price']],
  [{ price: { from: 3, to: 8 } }, ['price']],
  [{ price: 2, id: { from: 20 } }, ['id']],
];

/** Its pages are in the order of the keys, so each takes all rows of the range. */
const UNORDERED: (typeof QUERIES)[number] = [{ price: { from: 3, to: 8 } }, []];

function orders(queries = QUERIES): RowOrder[] {
  return queries.flatMap(([conditions, order]) =>
    [false, true].map(isReversed => {
      const spec = { ...readConditions(conditions), order, isReversed };
      return new RowOrder(spec, planQuery(spec, indexes, 'id'), 'id');
    }),
  );
}

function newTable(): Table {
  const validator = { current: async (row: StoredRow) => row };
  const context = {
    name: 'items',
    key: 'id',
    indexes,
    isRemote: true,
    validator,
    use: () => new Promise(() => {}),
  };
  return new Table(context as unknown as RowContext, () => {});
}

describe('the indexes of an offline copy', () => {
  it('give the pages of a scan, with pending rows, shared unique values and rows that fit no index', async () => {
    let state = 1;
    const roll = (count: number): number => (state = (state * 48_271) % 2_147_483_647) % count;
    const change = (): [string, StoredRow | undefined] => {
      const id = roll(400);
      const code = roll(9) === 0 ? null : `${'cC'[roll(2)]}${roll(90)}`;
      const row = { id, room: roll(3), price: roll(20) === 0 ? [] : roll(10), code };
      return [rowKey(id), roll(3) === 0 ? undefined : row];
    };
    const table = newTable();
    for (const [round, count] of [100, 1, 30, 900, 30].entries()) {
      await table.apply(new Map(Array.from({ length: count }, change)));
      table.clearPending();
      for (let i = 0; i < 10 * round; i++) table.setPending(...change());
      for (const order of orders([...QUERIES, UNORDERED])) {
        const isOptimistic = roll(3) > 0;
        const all = [...table.keys()].flatMap(key => table.row(key, isOptimistic) ?? []);
        for (let after: string | null | undefined; after !== null;) {
          const window = { size: 1 + roll(6), after };
          const { rows, end } = selectRows(table, { order, window }, isOptimistic);
          expect({ rows, end }, order.name).to.deep.equal(order.page(all, window));
          after = end;
        }
      }
    }
  });

  it('let a page read as few of 20,000 rows as of 2,000', async () => {
    const readCount = async (length: number): Promise<number> => {
      const table = newTable();
      const rows = Array.from({ length }, (_, id) => ({
        id,
        room: id % 3,
        price: id % 10,
        code: `c${id}`,
      }));
      await table.apply(new Map(rows.map(row => [rowKey(row.id), row])));
      const read = table.row.bind(table);
      let count = 0;
      table.row = (...call) => {
        count += 1;
        return read(...call);
      };
      for (const order of orders()) {
        const after = selectRows(table, { order, window: { size: 20 } }, true).end ?? undefined;
        selectRows(table, { order, window: { size: 20, after } }, true);
      }
      return count;
    };
    expect(await readCount(20_000)).to.be.below(1.5 * (await readCount(2_000)));
  });
});
