import assert from 'node:assert/strict';
import * as v from 'valibot';
import { checkComplete, describeSnapshot } from '../../member/snapshots/snapshot-file.ts';
import type { Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { queue } from '../../src/services/queues/index.ts';
import { MAGIC } from '../../src/snapshots/format.ts';
import { backUp, verifySnapshot } from '../../src/snapshots/index.ts';
import { codeOf } from '../support/errors.ts';
import { CONTINUING, JOIN, SPREAD, untilWhole, World } from '../support/world.ts';
import { bytesOf, restoredTab } from './world.ts';

class Counter extends RingObject<{ n: number }> {
  static readonly type = 'counter';
  static create = (): { n: number } => ({ n: 0 });
  add(): number {
    return ++this.state.n;
  }
}

const ROW = v.object({ id: v.number() });

function app(ring: Tabring) {
  return {
    rows: collection(ring, 'rows', { row: ROW }),
    mails: queue<string>(ring, 'mails'),
    counter: objects(ring, { classes: [Counter] }).get(Counter, 'c'),
  };
}

async function continueAlone(world: World, ring: Tabring, others: readonly Tabring[]) {
  await world.sim.sleep(2_000);
  for (const other of others) world.sim.crash(other);
  await world.until(() => ring.missing?.canContinue);
  await ring.continueWithout();
}

describe('a snapshot of a continuation', () => {
  it('says so, and replaces both the continuation and the network that it continues', () => {
    const world = new World({ join: CONTINUING, hasManyFounders: true, config: { settledMs: 0 } });
    const { sim } = world;
    const test = async (): Promise<void> => {
      const [ring, ...others] = await world.joinAll(4);
      await untilWhole(sim);
      const [old, formerId] = [app(ring), ring.lineage.id];
      await old.rows.insertAll([{ id: 1 }, { id: 2 }]);
      await old.counter.add();
      await old.mails.send('before');
      await ring.put('deleted', 'before');
      const ordinary = await bytesOf(backUp(ring));
      const plain = await verifySnapshot(ordinary);
      assert.equal(ordinary[MAGIC.length], 1);
      assert.deepEqual(['continues' in plain, 'lackingShare' in plain], [false, false]);

      await continueAlone(world, ring, others);
      await Promise.all([old.rows.insert({ id: 3 }), old.rows.delete(1), ring.delete('deleted')]);
      await old.mails.send('meanwhile');
      const stream = backUp(ring);
      const bytes = await bytesOf(stream);
      const summary = await verifySnapshot(bytes);
      assert.deepEqual(await stream.summary, summary);
      assert.deepEqual([summary.continues, summary.lackingShare], [[formerId], 0]);
      assert.equal(bytes[MAGIC.length], 2, 'a reader of format 1 refuses it');
      assert.match(describeSnapshot(summary), /^snapshot of a CONTINUATION of "simulated".*B$/);
      checkComplete(summary);
      await ring.put('late', 'after');
      sim.crash(ring);

      const { tab, lineage } = await restoredTab(sim, bytes);
      const restored = await sim.join(JOIN, { tab });
      const now = app(restored);
      assert.equal(restored.lineage.isContinuation, false);
      assert.equal(await now.counter.add(), 2);
      const mails: string[] = [];
      now.mails.work(({ body }) => void mails.push(body));
      await world.until(() => mails.length === 2, 60_000);
      assert.deepEqual(mails.sort(), ['before', 'meanwhile']);

      const back = await Promise.all([ring, ...others].map(one => sim.reload(one)));
      await world.until(() => back.every(one => one.lineage.id === lineage), 60_000);
      const values = [await restored.get('deleted'), await restored.get('late')];
      assert.deepEqual(values, [undefined, undefined]);
      assert.deepEqual(await now.rows.where({}).all(), [{ id: 2 }, { id: 3 }]);
      assert.deepEqual(await now.rows.gaps(), []);
      assert.equal((await bytesOf(backUp(restored)))[MAGIC.length], 1);
    };
    return sim.drive(test, { withinMs: 900_000 });
  });

  it('says what it lacks, and restores only when asked to, as continuing for good would', () => {
    const world = new World({
      hasManyFounders: true,
      slotCount: 16,
      degree: 4, // Each of eight tabs then has half of the slots.
      join: { ...SPREAD, mayContinue: true },
    });
    const { sim } = world;
    const open = (ring: Tabring) =>
      Array.from({ length: 8 }, (_, at) =>
        collection(ring, `list-${at}`, { row: ROW, onError: () => {} }),
      );
    const contentsOf = (ring: Tabring) =>
      Promise.all(
        open(ring).map(async rows => ({
          count: await rows.where({}).count(),
          gaps: (await rows.gaps()).map(({ from, to }) => [from, to]),
        })),
      );
    const test = async (): Promise<void> => {
      const [ring, ...others] = await world.joinAll(8);
      await untilWhole(sim);
      for (const rows of open(ring)) {
        await rows.insertAll(Array.from({ length: 250 }, (_, id) => ({ id })));
        await rows.close();
      }
      await continueAlone(world, ring, others);
      const bytes = await bytesOf(backUp(ring, { files: await openFiles(ring) }));
      const summary = await verifySnapshot(bytes);
      assert.equal(summary.lackingShare, 0.5);
      assert.match(describeSnapshot(summary), /WITHOUT about 50 % of the data$/);
      assert.throws(() => checkComplete(summary), /lacks about 50 % of the data/);
      assert.equal(await codeOf(restoredTab(sim, bytes)), 'partial');

      await ring.continueWithout({ forGood: true });
      const newcomer = await world.join();
      const wanted = await contentsOf(newcomer);
      assert.ok(wanted.some(({ count, gaps }) => count > 0 && gaps.length > 0));
      for (const one of [ring, newcomer]) sim.destroy(one);
      const { tab } = await restoredTab(sim, bytes, { replace: true, allowPartial: true });
      const restored = await sim.join(SPREAD, { tab });
      assert.deepEqual(await contentsOf(restored), wanted);
      for (const rows of open(restored)) await rows.insert({ id: 1_000 });
      assert.equal(restored.missing, null);
    };
    return sim.drive(test, { withinMs: 900_000 });
  });
});
