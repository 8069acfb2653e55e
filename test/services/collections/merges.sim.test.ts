import assert from 'node:assert/strict';
import * as v from 'valibot';
import {
  collection,
  type Collection,
  type RowConflict,
} from '../../../src/services/collections/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { restoredStubs } from '../../support/stubs.ts';
import { FORKING, untilWhole } from '../../support/world.ts';

const ROW = v.object({
  id: v.string(),
  room: v.optional(v.string()),
  name: v.string(),
  desk: v.optional(v.number()),
  day: v.number(),
  photo: v.optional(v.string()),
});
type Row = v.InferOutput<typeof ROW>;
type Bookings = Collection<Row>;

const booking = (id: string, fields: Partial<Row> = {}): Row => ({
  id,
  name: id,
  day: 1,
  ...fields,
});

function bookingsOf(ring: Tabring): Bookings {
  const unique = { room: ['room'], name: ['folded(name)'], desk: ['desk', 'day'] } as const;
  return collection(ring, 'bookings', { row: ROW, unique });
}

interface Tab {
  readonly ring: Tabring;
  readonly bookings: Bookings;
}

const tabOf = (ring: Tabring): Tab => ({ ring, bookings: bookingsOf(ring) });

/** A tab whose observers are never called, as if their news were late. */
function unobserving(ring: Tabring): Tab {
  const partition = ring.partition.bind(ring);
  ring.partition = (name: string) =>
    Object.assign(partition(name), { observe: () => () => {} }) as never;
  return tabOf(ring);
}

interface Merged {
  readonly sim: Simulation;
  /** Tabs that were open during the merge, in the lineage that stays and in the other one. */
  readonly older: Tab;
  readonly younger: Tab;
}

/** Two lineages get their rows and merge. `then` starts as soon as the merge is complete. */
function merge(
  rows: { readonly older: readonly Row[]; readonly younger: readonly Row[] },
  then: (merged: Merged) => Promise<void>,
  open = unobserving,
): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 16, hasManyFounders: true });
  const story = async (): Promise<void> => {
    const first = await sim.join(FORKING);
    await bookingsOf(first).insertAll(rows.older);
    sim.close(first);
    const younger = open(await sim.join(FORKING));
    await younger.bookings.insertAll(rows.younger);
    const apart = younger.ring.lineage.id;
    sim.partition([[younger.ring.id]]);
    const older = open(await sim.reload(first));
    await older.bookings.ready();
    await sim.sleep(5_000); // The background work of both has found nothing, and has ended.
    sim.heal();
    while (!(await older.ring.lineage.hasMerged(apart))) await sim.sleep(100);
    while (younger.ring.lineage.id === apart) await sim.sleep(100);
    await then({ sim, older, younger });
  };
  return sim.drive(story, { withinMs: 600_000 });
}

const ids = async (bookings: Bookings): Promise<string[]> =>
  (await bookings.where({}).all()).map(({ id }) => id);

describe('a collection after a merge', () => {
  const rows = {
    older: [booking('ann', { room: 'hall' })],
    younger: [booking('bob', { room: 'attic' })],
  };
  const writes: Record<string, (tab: Tab, room: string) => Promise<unknown>> = {
    'an insert': ({ bookings }, room) => bookings.insert(booking('cy', { room })),
    'a transaction': ({ ring, bookings }, room) =>
      ring.transaction(tx => bookings.in(tx).put(booking('cy', { room }))),
    'a bulk insert': ({ bookings }, room) =>
      bookings.insertAll([booking('cy', { room }), booking('di')]),
  };
  for (const [name, write] of Object.entries(writes)) {
    it(`refuses ${name} of a merged value in a tab of the lineage that stays`, () =>
      merge(rows, ({ older }) => assert.rejects(write(older, 'attic'), { code: 'duplicate' })));

    it(`refuses ${name} of a value of that lineage in a tab that has moved there`, () =>
      merge(rows, ({ younger }) => assert.rejects(write(younger, 'hall'), { code: 'duplicate' })));
  }

  it('refuses an update to a merged value', () =>
    merge(rows, ({ older }) =>
      assert.rejects(older.bookings.update('ann', { room: 'attic' }), { code: 'duplicate' }),
    ));

  it('finds a merged row in a transaction', () =>
    merge(rows, async ({ older: { ring, bookings } }) => {
      assert.deepEqual(await ring.transaction(tx => bookings.in(tx).get('bob')), rows.younger[0]);
    }));

  for (const [name, check] of [
    ['ready() resolves', (bookings: Bookings) => bookings.ready()],
    [
      'it grants a value',
      (bookings: Bookings) =>
        assert.rejects(bookings.insert(booking('cy', { room: 'attic' })), { code: 'duplicate' }),
    ],
  ] as const) {
    it(`has the rows in a new tab before ${name}, when the merged tab has closed`, () =>
      merge(rows, async ({ sim, younger }) => {
        await untilWhole(sim);
        await younger.ring.leave();
        const bookings = bookingsOf(await sim.join(FORKING));
        await check(bookings);
        assert.deepEqual(await ids(bookings), ['ann', 'bob']);
      }));
  }

  it('keeps one row and lists nothing if both founders have equal rows with a number', () =>
    merge({ older: [booking('same')], younger: [booking('same')] }, async ({ older }) => {
      assert.deepEqual(await older.bookings.conflicts(), []);
      assert.deepEqual(await ids(older.bookings), ['same']);
    }));

  it('takes the rows over in an idle tab without a live query', () =>
    merge(
      rows,
      async ({ sim }) => {
        await sim.sleep(10_000);
        assert.deepEqual(await ids(bookingsOf(await sim.join(FORKING))), ['ann', 'bob']);
      },
      tabOf,
    ));
});

describe('a row that loses a unique value in a merge', () => {
  const older = [
    booking('ann', { room: 'hall', desk: 7 }),
    booking('same key', { day: 2 }),
    booking('same row'),
  ];
  const losers = {
    room: booking('optional', { room: 'hall' }),
    name: booking('required', { name: 'Ann', photo: 'x'.repeat(900_000) }),
    desk: booking('compound', { desk: 7 }),
    id: booking('same key', { day: 3 }),
  };
  const younger = [...Object.values(losers), booking('same row')];
  const sorted = (conflicts: readonly RowConflict<Row>[]): RowConflict<Row>[] =>
    conflicts.toSorted((a, b) => a.field.localeCompare(b.field));
  const expected = sorted(
    Object.entries(losers).map(([field, row]) => ({
      collection: 'bookings',
      id: row.id,
      field,
      row,
    })),
  );

  const stubs = restoredStubs();

  it('is listed in every tab until it is resolved, although no tab was listening', () => {
    const warnings: unknown[] = [];
    stubs.replace(console, 'warn', text => void warnings.push(text));
    return merge({ older, younger }, async ({ sim, older: { bookings } }) => {
      assert.deepEqual(sorted(await bookings.conflicts()), expected);
      assert.match(String(warnings[0]), /bookings\.conflicts\(\)/);
      assert.deepEqual(await bookings.get('optional'), booking('optional'));
      assert.deepEqual(await bookings.get('compound'), booking('compound'));
      assert.deepEqual(await bookings.get('same key'), older[1]);
      assert.equal((await bookings.get('required'))?.name, undefined);

      const later = bookingsOf(await sim.join(FORKING));
      assert.deepEqual(sorted(await later.conflicts()), expected);
      await later.update('required', { name: 'Ann 2' });
      assert.equal(await later.resolveConflict('required'), true);
      assert.equal(await bookings.resolveConflict('required'), false);
      const left = expected.filter(({ id }) => id !== 'required');
      assert.deepEqual(sorted(await bookings.conflicts()), left);
    });
  });

  it('is reported once to each listener, also to one that comes later', () => {
    const told: RowConflict<Row>[][] = [];
    const listening = (ring: Tabring): Tab => {
      const [tab, own] = [tabOf(ring), [] as RowConflict<Row>[]];
      told.push(own);
      tab.bookings.on('conflict', conflict => own.push(conflict));
      return tab;
    };
    return merge(
      { older, younger },
      async ({ sim }) => {
        await sim.sleep(20_000);
        await listening(await sim.join(FORKING)).bookings.ready();
        await sim.sleep(5_000);
        assert.deepEqual(told.map(sorted), [expected, expected, expected]);
      },
      listening,
    );
  });

  it('is listed with the lost field when a continuation merges into its parent', () => {
    stubs.replace(console, 'warn', () => {});
    const sim = new Simulation({ seed: 1, slotCount: 16 });
    const story = async (): Promise<void> => {
      const rings: Tabring[] = [];
      for (let count = 0; count < 4; count++) rings.push(await sim.join(FORKING));
      const [former, alone] = [unobserving(rings[0]!), unobserving(rings[3]!)];
      await former.bookings.insert(booking('ann'));
      await untilWhole(sim);
      sim.partition([[alone.ring.id]]);
      await sim.sleep(15_000);
      await alone.ring.continueWithout();
      const row = await alone.bookings.insert(booking('loser', { name: 'Bob' }));
      await former.bookings.insert(booking('bob'));
      await sim.sleep(5_000);
      sim.heal();
      while (alone.ring.lineage.id !== former.ring.lineage.id) await sim.sleep(100);
      assert.deepEqual(await former.bookings.conflicts(), [
        { collection: 'bookings', id: 'loser', field: 'name', row },
      ]);
    };
    return sim.drive(story, { withinMs: 600_000 });
  });

  it('needs a known event type and a listener', () =>
    merge({ older: [], younger: [] }, async ({ older: { bookings } }) => {
      assert.throws(() => bookings.on('change' as never, () => {}), /must be 'conflict'/);
      assert.throws(() => bookings.on('conflict', null as never), /must be a function, got null/);
    }));
});
