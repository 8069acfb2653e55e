import assert from 'node:assert/strict';
import * as v from 'valibot';
import { codeOf } from '../../../src/kit/errors.ts';
import { partitionKey } from '../../../src/core/replication/content/sort-key.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection, type RowGap } from '../../../src/services/collections/index.ts';
import { Layout } from '../../../src/services/collections/ring/layout.ts';
import { WHOLE, type SortedMap } from '../../../src/services/collections/ring/runs/sorted-map.ts';
import { KEY_END } from '../../../src/services/collections/model/sort-key.ts';
import { isLong, seedsTo } from '../../support/scale.ts';
import { CONTINUING, untilWhole, World } from '../../support/world.ts';

/*
 * Goal: after `continueWithout({ forGood: true })` without some slots, a collection has exactly the rows of which a
 * copy is left, names the gaps, and works. Method: the four replicas of several collections are spread over eight tabs,
 * of which one stays. It has half of the slots, so the collections lose different parts.
 */

const ROW = v.object({ id: v.number(), rank: v.number() });
type Row = v.InferOutput<typeof ROW>;

/** Two runs in each map. */
const IDS = Array.from({ length: 250 }, (_, id) => id);
const NAMES = Array.from({ length: 8 }, (_, at) => `list-${at}`);
const LIST_COUNT_MIN = isLong ? NAMES.length : 4;

const rowOf = (id: number): Row => ({ id, rank: (id * 7) % IDS.length });
const idsOf = (rows: readonly Row[]): number[] => rows.map(({ id }) => id).sort((a, b) => a - b);

function open(ring: Tabring, name: string) {
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(codeOf(error));
  const rows = collection(ring, name, { row: ROW, unique: { rank: ['rank'] }, onError });
  return { name, rows, errors };
}

/** What will be left of a collection, from the slots that the tab has. */
async function foresee(world: World, ring: Tabring, name: string) {
  const keeper = world.sim.tabOf(ring).peer!.keeper!;
  const has = (partition: string): boolean => {
    const slot = keeper.parts.slots.view(keeper.placement.slotOf(partitionKey(partition)));
    return slot?.owners.includes(ring.id) === true;
  };
  const idsIn = async (map: SortedMap): Promise<number[]> => {
    const runs = (await map.runs(WHOLE.from, WHOLE.to, {})).filter(run => has(run.name));
    const pages = runs.map(run => ring.partition(run.name).range({ to: KEY_END, limit: 1_000 }));
    return (await Promise.all(pages)).flatMap(({ entries }) =>
      entries.map(([, e]) => (e as Row).id),
    );
  };
  const layout = new Layout(ring, name);
  const { indexes } = await layout.readSchema();
  const [inRuns, inIndex] = [await idsIn(layout.rows), await idsIn(layout.entries(indexes[0]!))];
  const left = new Set([...inRuns, ...inIndex]);
  const losses = {
    schema: !has(layout.name) && inRuns.length > 0,
    directory: !has(layout.rows.name) && inRuns.length > 0,
    run: inRuns.length < IDS.length,
    'run, but not its index entries': left.size > inRuns.length,
  };
  return { inRuns, left: IDS.filter(id => left.has(id)), losses };
}

/** Creates at least `LIST_COUNT_MIN` collections, until each kind of loss will hit one. Their slots depend on the seed. */
async function withEveryLoss(world: World, ring: Tabring) {
  const lists: ReturnType<typeof open>[] = [];
  const foreseen: Awaited<ReturnType<typeof foresee>>[] = [];
  const unseen = new Set(['schema', 'directory', 'run', 'run, but not its index entries']);

  while (lists.length < LIST_COUNT_MIN || unseen.size > 0) {
    assert.ok(lists.length < 40, `no collection loses a ${[...unseen].join(' or ')}`);
    const list = open(ring, `list-${lists.length}`);
    await list.rows.insertAll(IDS.map(rowOf));
    await world.sim.sleep(2_000);

    const left = await foresee(world, ring, list.name);
    for (const [kind, isLost] of Object.entries(left.losses)) if (isLost) unseen.delete(kind);
    lists.push(list);
    foreseen.push(left);
  }
  return { lists, foreseen };
}

/** Creates and closes collections with one row, until the tab has no copy of any part of one. Returns its name. */
async function wholeLoss(world: World, ring: Tabring): Promise<string> {
  const { items } = world.sim.tabOf(ring).peer!.keeper!;
  for (let at = 0; at < 200; at++) {
    const rows = collection(ring, `whole-${at}`, { row: ROW });
    const before = items.size;
    await rows.insert(rowOf(0));
    await rows.close();
    await world.sim.sleep(1_000);
    if (items.size === before) return `whole-${at}`;
  }
  throw new Error('the tab has a part of every collection');
}

function isInGap(id: number, gaps: readonly RowGap[]): boolean {
  return gaps.some(({ from, to }) => id >= Number(from ?? -1) && id < Number(to ?? Infinity));
}

describe('a collection whose network continues for good without some slots', () => {
  it('is reported as wholly lost by an object that has never seen it, if another object of the tab has', () => {
    const world = new World({
      slotCount: 16,
      degree: 4,
      join: { ...CONTINUING, placement: 'spread' },
    });
    const { sim } = world;
    const test = async (): Promise<void> => {
      const [ring, ...others] = await world.joinAll(8);
      await untilWhole(sim);
      const name = await wholeLoss(world, ring);
      for (const other of others) sim.crash(other);
      await world.until(() => ring.missing?.canContinue);
      await ring.continueWithout({ forGood: true });
      const errors: unknown[] = [];
      const rows = collection(ring, name, {
        row: ROW,
        onError: error => errors.push(codeOf(error)),
      });
      assert.equal(await rows.where({}).count(), 0);
      assert.ok(isInGap(0, await rows.gaps()));
      assert.deepEqual(errors, ['rows-lost']);
    };
    return sim.drive(test);
  });

  it('takes in lost rows that an earlier merge had brought, but no rescued row that was deleted since', () => {
    const world = new World({
      slotCount: 16,
      degree: 4,
      join: { ...CONTINUING, mayFound: 'always', placement: 'spread' },
    });
    const { sim } = world;
    const ids = IDS.slice(0, 10);
    const test = async (): Promise<void> => {
      const tabs = await world.joinAll(8);
      const guest = await world.join({ role: 'guest' });
      await untilWhole(sim);
      for (const name of NAMES) await open(tabs[0], name).rows.ready();
      // The rows come from a continuation, so each has a trail, which is in another slot.
      for (const tab of [guest, ...tabs]) sim.crash(tab);
      await sim.sleep(30_000);
      const author = await sim.reload(guest);
      author.setRole('member');
      await world.until(() => author.missing?.canContinue, 60_000);
      await author.continueWithout();
      for (const name of NAMES) await open(author, name).rows.insertAll(ids.map(rowOf));
      const ring = await sim.reload(tabs[0]);
      const others = await Promise.all(tabs.slice(1).map(tab => sim.reload(tab)));
      await world.until(() => !author.lineage.isContinuation, 120_000);
      await author.leave();
      const lists = NAMES.map(name => open(ring, name));
      for (const { rows } of lists) await rows.ready();
      await untilWhole(sim);

      const foreseen = await Promise.all(NAMES.map(name => foresee(world, ring, name)));
      for (const other of others) sim.crash(other);
      await world.until(() => ring.missing?.canContinue);
      await ring.continueWithout({ forGood: true });
      const isRescued = foreseen.map(({ inRuns, left }) => left.length > inRuns.length);
      assert.ok(isRescued.includes(true), 'no row is rescued from an index');
      assert.ok(
        foreseen.some(({ left }) => left.length === 0),
        'no row is lost',
      );
      for (const [at, { rows }] of lists.entries()) if (isRescued[at]) await rows.delete(0);

      const returned = await Promise.all(others.map(other => sim.reload(other)));
      await world.until(() => returned.every(one => one.lineage.id === ring.lineage.id), 120_000);
      for (const [at, { name, rows }] of lists.entries()) {
        await rows.ready();
        assert.deepEqual(idsOf(await rows.where({}).all()), ids.slice(Number(isRescued[at])), name);
      }
    };
    return sim.drive(test);
  }).timeout(60_000);

  for (const seed of seedsTo(5)) {
    it(`serves the rows that are left, reports the gaps, and takes in rows that return (seed ${seed})`, () => {
      const world = new World({
        seed,
        slotCount: 16,
        degree: 4,
        join: { ...CONTINUING, placement: 'spread' },
      });
      const { sim } = world;
      const test = async (): Promise<void> => {
        const [ring, ...others] = await world.joinAll(8);
        await untilWhole(sim);
        const { lists, foreseen } = await withEveryLoss(world, ring);
        const shown = new Map<string, number[]>();
        for (const { name, rows } of lists.slice(0, 4)) {
          const query = rows.where({}).orderBy('rank');
          query.observe(page => shown.set(name, idsOf(page)), { size: 300 });
        }
        await sim.sleep(2_000);
        for (const other of others) sim.crash(other);
        await world.until(() => ring.missing?.canContinue);
        await ring.continueWithout({ forGood: true });

        const check = async ({ name, rows, errors }: (typeof lists)[number], at: number) => {
          const { inRuns, left } = foreseen[at]!;
          const rival = open(ring, name).rows; // It does the same repair at the same time.
          const counts = await Promise.all([rows, rival].map(each => each.where({}).count()));
          assert.deepEqual(counts, [left.length, left.length], name);
          assert.deepEqual(idsOf(await rows.where({}).orderBy('rank').all()), left, name);
          const gaps = await rows.gaps();
          assert.deepEqual(
            IDS.filter(id => !isInGap(id, gaps)),
            inRuns,
            name,
          );
          assert.deepEqual(errors, gaps.length > 0 ? ['rows-lost'] : [], name);
          await rows.insert({ id: 1_000, rank: 1_000 });
          await assert.rejects(rows.insert({ id: 1_001, rank: 1_000 }), { code: 'duplicate' });
          await rival.close();
          if (at < 4) await world.until(() => shown.get(name)?.length === left.length + 1);
        };
        await Promise.all(lists.map(check));

        const later = open(await world.join(), NAMES[0]!);
        assert.deepEqual(await later.rows.gaps(), await lists[0]!.rows.gaps());
        assert.deepEqual(later.errors, [], 'an old gap is not reported again');

        const returned = await Promise.all(others.map(other => sim.reload(other)));
        await world.until(() => returned.every(one => one.lineage.id === ring.lineage.id), 180_000);
        for (const { name, rows } of lists) {
          await rows.ready({ timeoutMs: 60_000 });
          const all = await rows.where({}).orderBy('rank').all();
          assert.deepEqual(idsOf(all), [...IDS, 1_000], name);
          assert.deepEqual(await rows.conflicts(), [], name);
        }
      };
      return sim.drive(test);
    });
  }
});
