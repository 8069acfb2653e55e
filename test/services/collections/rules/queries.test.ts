import { expect } from 'chai';
import * as v from 'valibot';
import { ringContextOf } from '../../../../src/services/collections/ring/ring-backend.ts';
import {
  actions,
  collection,
  type StoreTransaction,
} from '../../../../src/services/collections/index.ts';
import { errorOf } from '../../../support/errors.ts';
import { long } from '../../../support/scale.ts';
import { withRings } from '../../../support/world.ts';
import { describeInLabs, inVirtualTime, type Lab } from '../labs.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf, expectInvalidArguments, pause } from '../tasks.ts';
import {
  BOOKING,
  booking,
  bookingsOf,
  BY_ROOM,
  CONTROLS,
  deaf,
  idsOf,
  INDEXED,
  interrupted,
  LARGE,
  runCount,
  splitAt,
  weakened,
} from './bookings.ts';

/** Two tabs, and the bookings a, b, c and d at 10, 20, 30 and 40. */
async function twoTabs(lab: Lab) {
  const [store, otherStore] = [await lab.openTab(), await lab.openTab()];
  const [mine, theirs] = [bookingsOf(store), bookingsOf(otherStore)];
  await mine.insertAll(['a', 'b', 'c', 'd'].map((id, at) => booking(id, 10 * (at + 1))));
  await pause(5_000); // A replica that moves to a new tab repeats a transaction too.
  const hall = (tx: StoreTransaction) => mine.in(tx).where({ room: 'hall' }).orderBy('from');
  const all = async (tx: StoreTransaction): Promise<string> => idsOf(await hall(tx).all());
  return { store, otherStore, mine, theirs, hall, all };
}

describeInLabs('a query in a transaction', (it, lab) => {
  it('reads across runs in both directions, with the writes of its transaction', async () => {
    const { store, mine, theirs, hall } = await twoTabs(lab);
    await theirs.update('c', LARGE);
    for (const from of [15, 25, 35]) await splitAt(theirs, BY_ROOM, ['hall', from]);
    expect(await runCount(theirs, BY_ROOM)).to.equal(4);
    await store.transaction(async tx => {
      const rows = mine.in(tx);
      await rows.insert({ ...booking('e', 5), ...LARGE });
      await rows.delete('b');
      await rows.update('a', { from: 50 });
      const back = hall(tx).orderBy('from', { reverse: true });
      expect(idsOf(await hall(tx).all())).to.equal('e,c,d,a');
      expect(idsOf(await back.all())).to.equal('a,d,c,e');
      expect(await hall(tx).first()).to.deep.equal({ ...booking('e', 5), ...LARGE });
      expect(await rows.where({ room: 'hall', from: { from: 30, to: 50 } }).count()).to.equal(2);
      expect(await rows.where({ room: 'attic' }).first()).to.equal(undefined);
      expect(await rows.where({ room: 'hall', from: { from: 9, to: 1 } }).count()).to.equal(0);
      expect(idsOf(await rows.where({ id: { from: 'c' } }).all())).to.equal('c,d,e');
      const scan = rows.where({ to: { to: 40 } }, { scan: true }).orderBy('to');
      for (const [query, wanted] of [
        [hall(tx), 'e,c d,a'],
        [back, 'a,d c,e'],
        [scan, 'e,a c'],
      ] as const) {
        const first = await query.page({ size: 2 });
        const second = await query.page({ size: 2, after: first.end });
        expect([`${idsOf(first.rows)} ${idsOf(second.rows)}`, second.end]).to.eql([wanted, null]);
      }
    });
    const { end } = await mine.where({ room: 'hall' }).page({ size: 3 });
    expect(idsOf((await store.transaction(tx => hall(tx).page({ after: end }))).rows)).to.eql('a');
  });

  it('runs again after a write into what it has read, and not after one behind it', async () => {
    const { store, theirs, hall, all } = await twoTabs(lab);
    const first = async (tx: StoreTransaction) => (await hall(tx).first())?.id;
    const insert = (id: string, from: number) => () => theirs.insert(booking(id, from));
    expect(await interrupted(store, first, insert('e', 15))).to.eql(['a']);
    expect(await interrupted(store, first, insert('f', 5))).to.eql(['a', 'f']);
    expect(await interrupted(store, first, () => theirs.delete('f'))).to.eql(['f', 'a']);
    const elsewhere = () => theirs.insert({ ...booking('g', 1), room: 'attic' });
    expect(await interrupted(store, all, elsewhere)).to.eql(['a,e,b,c,d']);
    expect(await interrupted(store, tx => hall(tx).count(), insert('h', 99))).to.eql([5, 6]);
  });

  for (const control of [undefined, ...CONTROLS]) {
    const title = 'a row in a gap that a split has moved to another run';
    it(control ? `misses ${title} (control: ${control})` : `notices ${title}`, async () => {
      const { store, mine, theirs } = await twoTabs(lab);
      const gap = (tx: StoreTransaction) =>
        mine
          .in(weakened(store, tx, control))
          .where({ room: 'hall', from: { from: 22, to: 28 } })
          .count();
      const counts = await interrupted(store, gap, async () => {
        // The other controls fail without a split.
        if (!control || control === 'no-bounds') await splitAt(theirs, BY_ROOM, ['hall', 21]);
        await theirs.insert(booking('e', 25));
      });
      expect(counts).to.eql(control ? [0] : [0, 1]);
    });
  }

  it('notices a row in the range of an empty run that was removed', async () => {
    const { store, mine, theirs } = await twoTabs(lab);
    for (const from of [21, 29]) await splitAt(theirs, BY_ROOM, ['hall', from]);
    const gap = (tx: StoreTransaction) =>
      mine
        .in(tx)
        .where({ room: 'hall', from: { from: 22, to: 28 } })
        .count();
    const counts = await interrupted(store, gap, async () => {
      await theirs.where({ room: 'hall' }).all();
      expect(await runCount(theirs, BY_ROOM)).to.equal(2);
      await theirs.insert(booking('e', 25));
    });
    expect(counts).to.eql([0, 1]);
  });

  it('removes empty runs itself, so that they do not use up its ranges', async () => {
    const { store, theirs, all } = await twoTabs(lab);
    for (const from of [21, 23, 25, 27]) await splitAt(theirs, BY_ROOM, ['hall', from]);
    expect(await store.transaction(all)).to.equal('a,b,c,d');
    expect(await runCount(theirs, BY_ROOM)).to.equal(2);
  });

  it('lets a bulk insert go on that was planned for a run which it has removed', async () => {
    const { store, theirs, all } = await twoTabs(lab);
    for (const from of [21, 29]) await splitAt(theirs, BY_ROOM, ['hall', from]);
    await store.transaction(all);
    expect(await theirs.insertAll([booking('e', 15), booking('f', 25)])).to.equal(2);
    expect(await store.transaction(all)).to.equal('a,e,b,f,c,d');
  });

  it('does not commit against an index that was dropped after its read', async () => {
    const { store, theirs, all } = await twoTabs(lab);
    const running = interrupted(store, all, () => theirs.dropIndex(BY_ROOM));
    expect(await codeOf(running)).to.equal('no-index');
    await theirs.insert(booking('e', 5));
    await theirs.ready();
    expect(await store.transaction(all)).to.equal('e,a,b,c,d');
  });

  it('reads the new index after a rebuild between its read and its commit', async () => {
    const { store, theirs, all } = await twoTabs(lab);
    const results = await interrupted(store, all, async () => {
      await theirs.rebuild();
      await theirs.insert(booking('e', 5));
    });
    expect([results[0], results.at(-1)]).to.eql(['a,b,c,d', 'e,a,b,c,d']);
  });

  it('sees all rows after an unfinished rebuild, also those of a tab that has missed it', async () => {
    const { store, otherStore, theirs, all } = await twoTabs(lab);
    const late = bookingsOf(deaf(otherStore));
    await late.insert(booking('e', 50));
    await ringContextOf(theirs)!.layout.beginAnew(); // The first step of `rebuild`.
    expect(await store.transaction(all)).to.equal('a,b,c,d,e');
    await late.insert(booking('f', 60));
    expect(await store.transaction(all)).to.equal('a,b,c,d,e,f');
  });

  it('notices a row that an older page writes without a default', async () => {
    const { store, theirs } = await twoTabs(lab);
    const row = v.object({ ...BOOKING.entries, state: v.optional(v.string(), 'open') });
    const newer = collection(store, 'bookings', { row, indexes: { state: ['state'] } });
    await newer.ready();
    await theirs.insert(booking('e', 50));
    const open = (tx: StoreTransaction) => newer.in(tx).where({ state: 'open' }).count();
    expect(await interrupted(store, open, () => theirs.insert(booking('f', 60)))).to.eql([5, 6]);
    // The backlog is drained once in a transaction. A row that the older page writes in it is found all the same.
    const counts = await store.transaction(async tx => {
      const before = await open(tx);
      await bookingsOf(store).in(tx).insert(booking('g', 70));
      return [before, await open(tx)];
    });
    expect(counts).to.eql([6, 7]);
  });

  it('refuses what the query outside refuses', async () => {
    const { store, mine, hall } = await twoTabs(lab);
    const unindexed = store.transaction(tx => mine.in(tx).where({ to: 1 }).first());
    expect(await codeOf(unindexed)).to.equal('no-index');
    const reads: ((tx: StoreTransaction) => unknown)[] = [
      tx => mine.in(tx).where({ from: {} }),
      tx => hall(tx).orderBy([7] as never),
      tx => hall(tx).page({ size: 0 }),
      tx => hall(tx).page({ after: '0' }),
    ];
    await expectInvalidArguments(reads.map(read => () => store.transaction(async tx => read(tx))));
  });
});

describe('the limits of a query in a transaction', () => {
  it('refuse too many large rows with advice, and still let it count them', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore(); // It has the limits of release 0.4.0.
      const rows = bookingsOf(store);
      await rows.insertAll(
        Array.from({ length: 260 }, (_, i) => ({ ...booking(`${i}`, i), ...LARGE })),
      );
      const hall = (tx: StoreTransaction) => rows.in(tx).where({ room: 'hall' });
      const error = await errorOf(store.transaction(tx => hall(tx).all()));
      expect(error.code).to.equal('invalid-argument');
      expect(error.message).to.match(/too many rows.*use first or page.*at most 256/);
      expect(await store.transaction(tx => hall(tx).count())).to.equal(260);
      expect((await store.transaction(tx => hall(tx).page({ size: 240 }))).rows).to.have.length(
        240,
      );
    }));

  long(it)('allow 20,000 rows, and refuse 30,000', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore({ hasBatches: true });
      const rows = collection(store, 'numbers', { row: v.object({ id: v.number() }) });
      await rows.insertAll(Array.from({ length: 30_000 }, (_, id) => ({ id })));
      const count = (to: number) =>
        store.transaction(tx => rows.in(tx).where({ id: { to } }).count());
      expect(await count(20_000)).to.equal(20_000);
      expect(await codeOf(count(30_000))).to.equal('invalid-argument');
    }),
  );
});

describe('a query without in(tx) in a transaction', () => {
  const { warn } = console;
  afterEach(() => (console.warn = warn));

  it('works, and is reported once for each place unless it is marked', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const [warnings, problems]: [string[], string[]] = [[], []];
      console.warn = (text: string) => warnings.push(text);
      ring.on('problem', ({ error }) => problems.push(`${error.code}: ${error.message}`));
      const rows = collection(ring, 'bookings', { ...INDEXED, offline: true });
      const query = rows.where({ room: 'hall' });
      await rows.insert(booking('a', 10));
      await rows.update('a', row => row); // Waits for the outbox.
      await query.all();
      await ring.transaction(async tx => {
        await query.count({ outside: true });
        await rows.get('a', { outside: true });
        await rows.in(tx).where({ room: 'hall' }).all();
      });
      expect(warnings).to.eql([]);
      for (let i = 0; i < 2; i++) {
        await ring.transaction(async () => {
          expect(await query.count()).to.equal(1);
          expect(idsOf(await query.all())).to.equal('a');
          expect(idsOf((await query.page()).rows)).to.equal('a');
        });
      }
      expect(warnings).to.have.length(3);
      const office = actions(ring, 'office', { look: async () => void (await query.all()) });
      await office.look().committed;
      expect([warnings.length, problems.length]).to.eql([4, 4]);
      expect(warnings[0]).to.match(/not part of.*bookings\.in\(tx\)\.where.*outside: true/);
      expect(problems[0]).to.match(/^invalid-argument: this query is not part of/);
    }));
});
