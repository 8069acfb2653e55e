import assert from 'node:assert/strict';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { long } from '../../support/scale.ts';
import { CONTINUING, untilWhole } from '../../support/world.ts';

const ROW = v.object({ id: v.number(), state: v.string(), text: v.optional(v.string()) });
type Row = v.InferOutput<typeof ROW>;

/** The ids of inherited rows are multiples of this, so that both sides can insert between them. */
const STEP = 100;

/** Changes rows on one side, and notes what the merged collection must have. */
interface Side {
  /** Inserts rows between the inherited ones. */
  insert(count: number, text?: string): Promise<void>;
  update(...rows: number[]): Promise<void>;
  delete(...rows: number[]): Promise<void>;
  readAll(): Promise<unknown>;
}

/**
 * Four tabs share a collection. One is cut off and continues alone, both sides work, and the networks merge again.
 * The continuing side works first, so that the former side's version of a row is expected where both change it.
 */
async function diverge(
  rowCount: number,
  work: { continuing(side: Side): Promise<void>; former(side: Side): Promise<void> },
): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 16, hasCodec: false });
  const expected = new Map<number, Row>();
  await sim.drive(
    async () => {
      const rings = [];
      for (let count = 0; count < 4; count++) rings.push(await sim.join(CONTINUING));
      await untilWhole(sim);
      const [ring, alone] = [rings[0]!, rings[3]!];
      const [stays, continues] = [ring, alone].map(each =>
        collection(each, 'rows', { row: ROW, indexes: { state: ['state'] } }),
      );
      const sideOf = (rows: NonNullable<typeof stays>, state: string, offset: number): Side => ({
        async insert(count, text) {
          const added = Array.from({ length: count }, (_, at) => ({
            id: (at % rowCount) * STEP + offset + Math.floor(at / rowCount),
            state,
            ...(text && { text }),
          }));
          for (const row of added) expected.set(row.id, row);
          await rows.insertAll(added);
        },
        async update(...numbers) {
          for (const id of numbers.map(number => number * STEP)) {
            expected.set(id, await rows.update(id, { state }));
          }
        },
        async delete(...numbers) {
          const ids = numbers.map(number => number * STEP);
          for (const id of ids) expected.delete(id);
          await Promise.all(ids.map(id => rows.delete(id)));
        },
        readAll: () => rows.where({}).all(),
      });
      await sideOf(stays!, 'inherited', 0).insert(rowCount);
      await continues!.ready();
      await untilWhole(sim);

      sim.partition([[sim.tabOf(alone).id]]);
      await sim.sleep(15_000);
      await alone.continueWithout();
      assert.ok(alone.lineage.isContinuation);
      await work.continuing(sideOf(continues!, 'continuing', 1));
      await work.former(sideOf(stays!, 'former', 50));

      sim.heal();
      while (alone.lineage.id !== ring.lineage.id) await sim.sleep(1_000);
      const notes = ring.partition('tabring/reunions');
      while ((await notes.get('applied/collection/rows')) === undefined) await sim.sleep(1_000);
      const rows = [...expected.values()].sort((a, b) => a.id - b.id);
      for (const side of [stays!, continues!]) {
        assert.deepEqual(await side.where({}).all(), rows);
        for (const state of ['inherited', 'continuing', 'former']) {
          const indexed = await side.where({ state }).all();
          assert.deepEqual(
            indexed,
            rows.filter(row => row.state === state),
          );
        }
      }
    },
    { withinMs: 600_000 },
  );
}

describe('a collection whose network has continued without its majority', () => {
  // The next test is the harder form of this one.
  long(it)('keeps the changes of both sides when both have added enough rows to split a run', () =>
    diverge(100, {
      async continuing(side) {
        await side.update(1, 80, 90, 95);
        await side.delete(2, 81, 96);
        await side.insert(200);
        await side.update(82);
      },
      async former(side) {
        await side.update(3, 83);
        await side.insert(200);
        await side.update(84, 90, 96);
        await side.delete(4, 85, 95);
      },
    }),
  );

  it('keeps the writes of both sides when the continuing one had to split a run too', () =>
    diverge(20, {
      async continuing(side) {
        await side.update(1, 15);
        await side.insert(20, 'x'.repeat(220_000));
        await side.update(2, 16, 19);
        await side.delete(3, 17);
      },
      async former(side) {
        await side.update(4, 14);
        await side.insert(300);
        await side.update(5, 18, 19);
      },
    }));

  long(it)('keeps rows that one side has put into a run that the other has emptied', () =>
    diverge(260, {
      continuing: side => side.insert(260),
      async former(side) {
        await side.delete(...Array.from({ length: 140 }, (_, at) => 120 + at));
        await side.readAll();
      },
    }),
  );
});
