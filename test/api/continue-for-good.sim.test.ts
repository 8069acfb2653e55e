import assert from 'node:assert/strict';
import * as v from 'valibot';
import type { Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { queue } from '../../src/services/queues/index.ts';
import { isLong } from '../support/scale.ts';
import { CONTINUING, untilWhole, World } from '../support/world.ts';

class Counter extends RingObject<{ n: number }> {
  static readonly type = 'counter';
  static create = (): { n: number } => ({ n: 0 });
  add(): number {
    return ++this.state.n;
  }
}

const ROW = v.object({ id: v.number(), state: v.string() });
const FOR_GOOD = { forGood: true };

function app(ring: Tabring) {
  const space = objects(ring, { classes: [Counter] });
  const rows = collection(ring, 'rows', { row: ROW, indexes: { state: ['state'] } });
  return { ring, rows, mails: queue<string>(ring, 'mails'), counter: space.get(Counter, 'c') };
}

function run(seed: number, test: (world: World) => Promise<void>): Promise<void> {
  const world = new World({ join: CONTINUING, seed, slotCount: isLong ? 16 : 4 });
  return world.sim.drive(() => test(world), { withinMs: 900_000 });
}

function untilTogether(world: World, rings: readonly Tabring[], id: string): Promise<void> {
  const isThere = ({ lineage, status }: Tabring): boolean =>
    lineage.id === id && (status === 'joined' || status === 'alone');
  return world.until(() => rings.every(isThere), 120_000);
}

function conflictsOf(rings: readonly Tabring[]): string[] {
  const keys: string[] = [];
  for (const ring of rings) ring.on('lineageconflict', ({ key }) => keys.push(key));
  return keys;
}

/** An always-on peer and two members, of which one has the fourth copy. The always-on peer's disk is then lost. */
async function loseDisk(world: World, prepare: (ann: Tabring) => Promise<unknown>) {
  const server = await world.join({ role: 'always-on' });
  const [ann, bob] = await world.joinAll(2);
  await untilWhole(world.sim);
  await prepare(ann);
  await world.sim.sleep(2_000);
  world.sim.destroy(server);
  await world.until(() => ann.missing?.canContinue && bob.missing?.canContinue);
  return { ann, bob, formerId: ann.lineage.id };
}

describe('continueWithout({ forGood: true })', () => {
  for (let seed = 1; seed <= (isLong ? 10 : 1); seed++) {
    it(`ends the wait for a lost disk in all tabs, and services work again (seed ${seed})`, () =>
      run(seed, async world => {
        let own!: ReturnType<typeof app>;
        const { ann, bob, formerId } = await loseDisk(world, async ring => {
          own = app(ring);
          await own.rows.insert({ id: 1, state: 'old' });
          await own.counter.add();
          await own.mails.send('before');
        });
        const waiting = [bob, await world.join({ role: 'guest' })];
        waiting.push(await world.join({ role: 'always-on' }));
        await ann.continueWithout(FOR_GOOD);
        const { id, isContinuation } = ann.lineage;
        assert.deepEqual([isContinuation, await ann.lineage.hasMerged(formerId)], [false, true]);
        assert.ok(parseFloat(id) < parseFloat(formerId), 'dated before the former lineage');
        await untilTogether(world, waiting, id);
        await world.sim.sleep(5_000);
        assert.equal((await world.join()).lineage.id, id, 'a new tab joins the new lineage');

        const other = app(bob);
        const handled: string[] = [];
        other.mails.work(({ body }) => void handled.push(body));
        await own.mails.send('after');
        assert.equal(await other.counter.add(), 2);
        assert.equal(await own.counter.add(), 3);
        assert.equal((await other.rows.where({ state: 'old' }).all()).length, 1);
        await world.until(() => handled.length === 2);
        assert.deepEqual(handled.toSorted(), ['after', 'before']);
        assert.equal(ann.missing, null);
        const hosted = [ann, bob].flatMap(ring => ring.snapshot().hosted);
        assert.equal(hosted.length, 1, 'the store with the fourth copy is kept');
        const { entries } = await bob.partition('tabring/recoveries').range();
        const { reason, former } = entries[0]![1] as { reason: string; former: string[] };
        assert.deepEqual([entries[0]![0], reason, former], [id, 'continued', [formerId]]);
      }));

    it(`ends a continuation, and keeps what its tabs write meanwhile (seed ${seed})`, () =>
      run(seed, async world => {
        const { ann, bob, formerId } = await loseDisk(world, async ring => {
          await app(ring).counter.add();
          await Promise.all(['changed', 'deleted', 'late'].map(key => ring.put(key, 'old')));
        });
        await Promise.all([ann.continueWithout(), bob.continueWithout()]);
        await world.until(() => ann.lineage.id === bob.lineage.id, 120_000);
        await world.sim.sleep(10_000);
        const continuationId = ann.lineage.id;
        await ann.put('changed', 'in the continuation');
        const conflicts = conflictsOf([ann, bob]);
        let count = 0;
        // A write may fail when the merge closes its slot.
        const write = (): Promise<boolean> =>
          bob.put('late', count + 1).then(
            () => true,
            () => false,
          );
        const writing = (async () => {
          while (bob.lineage.id === continuationId && (await write())) {
            count += 1;
            await world.sim.sleep(200);
          }
        })();
        await ann.continueWithout(FOR_GOOD);
        await ann.delete('deleted');
        await writing;
        await untilTogether(world, [bob], ann.lineage.id);
        for (const id of [formerId, continuationId]) assert.ok(await bob.lineage.hasMerged(id));
        assert.equal(await bob.get('changed'), 'in the continuation');
        assert.equal(await bob.get('deleted'), undefined);
        assert.ok(((await ann.get('late')) as number) >= count);
        assert.equal(await app(bob).counter.add(), 2);
        assert.deepEqual(conflicts, []);
      }));

    it(`takes in a former network that kept its majority and went on writing (seed ${seed})`, () =>
      run(seed, async world => {
        const rings = await world.joinAll(4);
        await untilWhole(world.sim);
        const [former, ann] = [app(rings[0]), app(rings[3])];
        const keys = ['both', 'here', 'there', 'deleted here', 'deleted here, changed there'];
        await Promise.all(keys.map(key => former.ring.put(key, 'old')));
        const rowsFrom = (first: number, count: number, state: string) =>
          Array.from({ length: count }, (_, at) => ({ id: first + at * 10, state }));
        await former.rows.insertAll(rowsFrom(0, 50, 'old'));
        await former.counter.add();
        await world.sim.sleep(2_000);
        world.cut(ann.ring);
        await world.sim.sleep(15_000);
        await ann.ring.continueWithout(FOR_GOOD);
        const { id } = ann.ring.lineage;

        for (const key of ['both', 'here', 'new here']) await ann.ring.put(key, 'here');
        for (const key of keys.slice(3)) await ann.ring.delete(key);
        await ann.rows.update(490, { state: 'here' });
        await ann.rows.insertAll(rowsFrom(1, 50, 'here'));
        assert.equal(await ann.counter.add(), 2);
        for (const key of ['both', 'there', 'new there', keys[4]!]) {
          await former.ring.put(key, 'there');
        }
        await former.rows.insertAll(rowsFrom(2, 300, 'there'));
        for (let count = 0; count < 5; count++) await former.counter.add();
        await world.sim.sleep(150_000); // Until the deletions are forgotten.

        const conflicts = conflictsOf(rings);
        world.sim.heal();
        await untilTogether(world, rings, id);
        const read = await Promise.all(
          [...keys, 'new here', 'new there'].map(key => former.ring.get(key)),
        );
        assert.deepEqual(read, ['here', 'here', 'there', undefined, undefined, 'here', 'there']);
        const plain = conflicts.filter(key => !key.startsWith('\0'));
        assert.deepEqual(plain.toSorted(), ['both', 'deleted here, changed there']);
        const listed = (await ann.ring.conflicts()).map(({ key, kept, other }) => [
          key,
          kept,
          other,
        ]);
        assert.deepEqual(
          listed.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b))),
          [
            ['both', 'here', 'there'],
            ['counter/c', { n: 2 }, { n: 6 }],
            ['deleted here, changed there', undefined, 'there'],
          ],
        );
        assert.equal(await former.counter.add(), 3);
        await former.rows.insert({ id: -1, state: 'last' }); // Waits for the repair.
        const counts = ['old', 'here', 'there'].map(
          async state => (await former.rows.where({ state }).all()).length,
        );
        assert.deepEqual(await Promise.all(counts), [49, 51, 300]);
      }));
  }

  it('brings along the other tabs of the blocked network, which keep their stores', () =>
    run(1, async world => {
      const rings = await world.joinAll(4);
      await untilWhole(world.sim);
      const [, , ann, bob] = rings;
      await bob.put('key', 'old');
      for (const ring of rings.slice(0, 2)) world.sim.destroy(ring);
      await world.sim.sleep(15_000);
      await ann.continueWithout(FOR_GOOD);
      await ann.delete('key');
      await untilTogether(world, [bob], ann.lineage.id);
      assert.deepEqual([await bob.get('key'), bob.snapshot().hosted.length], [undefined, 1]);
    }));

  it('ends the wait after a continuation has merged into a network that a new peer founded', () =>
    run(1, async world => {
      const server = await world.join({ role: 'always-on' });
      let ann = await world.join();
      await untilWhole(world.sim);
      await app(ann).counter.add();
      await world.sim.sleep(2_000);
      world.sim.close(ann);
      world.sim.destroy(server);
      await world.sim.sleep(20_000);
      const replacement = await world.join({ role: 'always-on', mayFound: 'always' });
      ann = await world.sim.reload(ann);
      await world.until(() => ann.missing?.canContinue);
      await ann.continueWithout();
      await untilTogether(world, [ann], replacement.lineage.id);
      await replacement.continueWithout(FOR_GOOD);
      await untilTogether(world, [ann], replacement.lineage.id);
      assert.equal(await app(ann).counter.add(), 2);
    }));

  it('lets a new peer in after a second lost disk, although a store of the first network is kept', () =>
    run(1, async world => {
      const { ann, bob } = await loseDisk(world, ring => ring.put('key', 'old'));
      const second = await world.join({ role: 'always-on' });
      await world.sim.sleep(3_000);
      await second.continueWithout(FOR_GOOD);
      const { id } = second.lineage;
      await world.sim.sleep(40_000);
      world.sim.destroy(second);
      await world.sim.sleep(8_000);
      const third = await world.join({ role: 'always-on' });
      assert.equal(third.lineage.id, id);
      await world.until(() => third.missing?.canContinue);
      await third.continueWithout(FOR_GOOD);
      await untilTogether(world, [ann, bob], third.lineage.id);
      assert.equal(await bob.get('key'), 'old');
    }));

  it('keeps the first of two recoveries of one network', () =>
    run(1, async world => {
      const rings = await world.joinAll(4);
      await untilWhole(world.sim);
      await rings[0].put('key', 'old');
      const [, , first, second] = rings;
      await world.sim.sleep(1_000);
      world.cut(first, second);
      for (const ring of rings.slice(0, 2)) world.sim.destroy(ring);
      await world.sim.sleep(15_000);
      await first.continueWithout(FOR_GOOD);
      await first.put('key', 'new');
      await second.continueWithout(FOR_GOOD);
      assert.ok(parseFloat(first.lineage.id) < parseFloat(second.lineage.id));
      const conflicts = conflictsOf([first, second]);
      world.sim.heal();
      await untilTogether(world, [second], first.lineage.id);
      assert.deepEqual([await second.get('key'), conflicts], ['new', []]);
    }));

  it('does nothing in a network that is whole, and refuses a value that is no boolean', () =>
    run(1, async world => {
      const ring = await world.join();
      const { id } = ring.lineage;
      await ring.continueWithout(FOR_GOOD);
      assert.equal(ring.lineage.id, id);
      await assert.rejects(ring.continueWithout({ forGood: 'no' as never }), {
        code: 'invalid-argument',
      });
    }));
});
