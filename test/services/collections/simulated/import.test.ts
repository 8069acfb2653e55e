import assert from 'node:assert/strict';
import * as v from 'valibot';
import { collection, type Collection } from '../../../../src/services/collections/index.ts';
import { Layout } from '../../../../src/services/collections/ring/layout.ts';
import { Simulation } from '../../../../src/simulation/world/simulation.ts';
import { auditAll } from './index-audit.ts';
import { JOIN, untilWhole } from '../../../support/world.ts';

const ROW = v.object({ id: v.number(), day: v.number(), code: v.string() });
type Row = v.InferOutput<typeof ROW>;

const rowsOf = (from: number, count: number): Row[] =>
  Array.from({ length: count }, (_, i) => ({ id: from + i, day: i % 7, code: `c${from + i}` }));

/** Runs `work` in one of three tabs, checks the indexes, and resolves to the number of items in that tab's plans. */
function withRows(work: (rows: Collection<Row>) => Promise<void>): Promise<number> {
  const sim = new Simulation({ seed: 1, slotCount: 16 });
  return sim.drive(async () => {
    const [ring] = [await sim.join(JOIN), await sim.join(JOIN), await sim.join(JOIN)];
    await untilWhole(sim);
    const options = { row: ROW, indexes: { day: ['day'] }, unique: { code: ['code'] } } as const;
    let itemCount = 0;
    ring.on(
      'transaction',
      ({ commit }) => (itemCount += commit.isSettled ? 0 : commit.items.length),
    );
    await work(collection(ring, 'rows', options));
    const total = itemCount;
    assert.deepEqual((await auditAll(new Layout(ring, 'rows'))).faults, []);
    return total;
  });
}

describe('insertAll on a ring', () => {
  it('commits new rows with fewer items than there are rows', async () => {
    const itemCount = await withRows(async rows => {
      assert.equal(await rows.insertAll(rowsOf(0, 600)), 600);
      assert.equal(await rows.where({ day: 0 }).count(), 86);
    });
    assert.ok(itemCount < 200, `${itemCount} items`);
  });

  it('names a key or a unique value that exists or repeats, and keeps the stored rows', () =>
    withRows(async rows => {
      await rows.insertAll(rowsOf(0, 5));
      const taken = { id: 99, day: 0, code: 'c3' };
      const faults: [Row[], RegExp][] = [
        [[...rowsOf(10, 3), { id: 3, day: 0, code: 'other' }], /key 3 already exists/],
        [[...rowsOf(10, 3), taken], /"c3" must be unique/],
        [[...rowsOf(10, 3), ...rowsOf(11, 1)], /key 11 already exists/],
        [[...rowsOf(10, 3), { ...taken, code: 'c11' }], /"c11" must be unique/],
      ];
      for (const [given, message] of faults) {
        await assert.rejects(rows.insertAll(given), { code: 'duplicate', message });
      }
      assert.deepEqual(await rows.where({}).all(), rowsOf(0, 5));
    }).then(() => undefined));

  it('replaces existing rows, and inserts rows again that were just deleted', () =>
    withRows(async rows => {
      await rows.insertAll(rowsOf(0, 6));
      await rows.delete(2);
      const changed = rowsOf(0, 9).map(row => ({ ...row, day: 9 }));
      await rows.insertAll(changed.filter(({ id }) => id === 2 || id === 8));
      await rows.insertAll(changed, { replace: true });
      assert.deepEqual(await rows.where({}).all(), changed);
    }).then(() => undefined));
});
