import assert from 'node:assert/strict';
import * as v from 'valibot';
import type { Tabring, Value } from '../../../../src/index.ts';
import * as today from '../../../../src/services/collections/index.ts';
import type { SavedAction } from '../../../../src/services/collections/local/offline/disk/records.ts';
import { rowKey } from '../../../../src/services/collections/model/index-entry.ts';
import { CREATION } from '../../../../src/services/collections/model/values/creation.ts';
import { releasedBuild } from '../../../support/older-core.ts';
import { firstRunOf } from '../first-run.ts';
import { MemoryStore } from '../memory-store.ts';
import { Household } from './household.ts';

const released = releasedBuild<{ collections: typeof today }>('20463286').collections;

const SEAT = v.strictObject({ id: v.number(), name: v.string(), meal: v.optional(v.string()) });
const OPTIONS = { row: SEAT, indexes: { name: ['name'] } } as const;
const seat = (id: number, name = 'Ann') => ({ id, name });
/** The tests read the rejections from the outbox. */
const OFFLINE = { ...OPTIONS, offline: true, onError: () => {} } as const;
const seatsOf = (ring: Tabring) => today.collection(ring, 'seats', OFFLINE);
const codesOf = (ring: Tabring) => today.outbox(ring).state.rejected.map(({ error }) => error.code);

async function creationsIn(store: MemoryStore): Promise<unknown[]> {
  const names = store.partitionNames().filter(name => name.includes('/rows/'));
  const pages = await Promise.all(names.map(name => store.partition(name).range({})));
  const values = pages.flatMap(({ entries }) => entries.map(([, row]) => row as object));
  return values.flatMap(row => ('id' in row ? (row as Record<string, unknown>)[CREATION] : []));
}

/** Stores these seats as release 0.3.0 did. They all lie in the collection's first run. */
async function dropCreations(ring: Tabring, ids: readonly number[]): Promise<void> {
  const run = await firstRunOf(ring, 'seats');
  for (const id of ids) {
    const { [CREATION]: creation, ...row } = (await run.get(rowKey(id))) as Record<string, Value>;
    assert.ok(creation);
    await run.put(rowKey(id), row);
  }
}

describe('the creation id of a row', () => {
  it('is new for each way to add a row, stays in an upgrade, and is hidden in both releases', async () => {
    const store = new MemoryStore();
    const seats = today.collection(store, 'seats', OPTIONS);
    await seats.insert(seat(1));
    await seats.put(seat(2));
    await seats.insertAll([seat(3), seat(4)]);
    await seats.insertAll([{ ...seat(5), [CREATION]: 'given' } as never], { validate: false });
    await today.importFile(seats, 'id,name\n6,Ann\n7,Ann');
    const ids = await creationsIn(store);
    assert.equal(new Set(ids.filter(id => typeof id === 'string' && id !== 'given')).size, 7);
    const rows = [1, 2, 3, 4, 5, 6, 7].map(id => seat(id));
    for (const library of [today, released]) {
      const own = library.collection(store, 'seats', OPTIONS);
      assert.deepEqual(await own.where({ name: 'Ann' }).all(), rows);
      assert.deepEqual(await library.sql`SELECT * FROM ${own} ORDER BY id`, rows);
      const file = await library.exportFile(own, { format: 'jsonl' });
      assert.equal((await file.text()).trim(), rows.map(row => JSON.stringify(row)).join('\n'));
      await own.close();
    }
    const upgraded = { row: SEAT, version: 1, unique: { both: ['folded(name)', 'id'] } } as const;
    await today.collection(store, 'seats', upgraded).ready();
    assert.deepEqual(await creationsIn(store), ids);
  });

  it('is not needed for the rows that release 0.3.0 has stored', () =>
    Household.withHost(async (household, host) => {
      const bob = today.collection(host, 'seats', OPTIONS);
      await bob.insertAll([seat(1), seat(2), seat(3)]);
      await dropCreations(host, [2, 3]);
      const [, ring] = await household.open('ann', { role: 'guest' });
      const seats = seatsOf(ring);
      await seats.localRows();
      household.cut(ring);
      await seats.insert(seat(4));
      for (const id of [1, 2, 3, 4]) await seats.update(id, { meal: 'beans' });
      await bob.update(1, { name: 'changed' });
      await dropCreations(host, [1]);
      await bob.update(2, { name: 'changed' });
      await bob.delete(3);
      await bob.insert(seat(3, 'Bob'));
      await bob.insert(seat(4, 'Bob'));
      await dropCreations(host, [4]);
      household.sim.heal();
      await today.outbox(ring).flush();
      assert.deepEqual(await bob.where({}).all(), [
        { ...seat(1, 'changed'), meal: 'beans' },
        { ...seat(2, 'changed'), meal: 'beans' },
        seat(3, 'Bob'),
        seat(4, 'Bob'),
      ]);
      assert.deepEqual(codesOf(ring), ['duplicate', 'depends-on-rejected', 'depends-on-rejected']);
    }));

  it('is given to the rows of pending actions that release 0.3.0 has stored', () =>
    Household.withHost(async (household, host) => {
      const [browser, first] = await household.open('ann', { role: 'guest' });
      await seatsOf(first).localRows();
      household.cut(first);
      for (const id of [1, 2]) await seatsOf(first).insert(seat(id));
      await seatsOf(first).update(1, { name: 'changed' });
      // That release stores the same records, without this field.
      for (const record of browser.disk.records.values()) delete (record as SavedAction).seen;
      const ring = await browser.open(first);
      for (const id of [1, 2]) await seatsOf(ring).update(id, { meal: 'beans' });
      const bob = today.collection(host, 'seats', OPTIONS);
      await bob.insert(seat(2, 'Bob'));
      household.sim.heal();
      await today.outbox(ring).flush();
      const rows = [{ ...seat(1, 'changed'), meal: 'beans' }, seat(2, 'Bob')];
      assert.deepEqual(await bob.where({}).all(), rows);
      assert.deepEqual(codesOf(ring), ['duplicate', 'depends-on-rejected']);
    }));

  it('follows a row into another network, also where two rows become one', () =>
    Household.run(
      async household => {
        const { sim } = household;
        const host = await household.join({ role: 'always-on' });
        const bob = today.collection(host, 'seats', OPTIONS);
        await bob.insertAll([seat(1), seat(2, 'Bob')]);
        sim.close(host);
        const [browser, founder] = await household.open('ann', { mayFound: 'always' });
        await today.collection(founder, 'seats', OPTIONS).insertAll([seat(1), seat(2), seat(3)]);
        const [, ring] = await household.open('cy', { role: 'guest' });
        const seats = seatsOf(ring);
        await seats.localRows();
        household.cut(ring);
        for (const id of [1, 2, 3]) await seats.update(id, { meal: 'beans' });
        const older = await sim.reload(host);
        await household.until(() => older.lineage.id === founder.lineage.id);
        sim.heal();
        await today.outbox(ring).flush();
        assert.deepEqual(await seats.where({}).all(), [
          { ...seat(1), meal: 'beans' },
          seat(2, 'Bob'),
          { ...seat(3), meal: 'beans' },
        ]);
        assert.deepEqual(codesOf(ring), ['depends-on-rejected']);
        browser.close(founder);
      },
      { hasManyFounders: true },
    ));
});
