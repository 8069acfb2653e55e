import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { openDocuments } from '../../../../src/apps/yjs/index.ts';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import { history, type HistoryPage } from '../../../../src/services/collections/history/index.ts';
import { collection, importFile, UndoManager } from '../../../../src/services/collections/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { simulatedDevice } from '../../../../src/testing/simulation/index.ts';
import { inPlace } from '../../../api/places.ts';
import { codeOf } from '../../../support/errors.ts';
import { JOIN, NETWORK, until, withRings } from '../../../support/world.ts';
import { entriesOf, linesOf, newest, openClub, openRows, storedOf, type Club } from './club.ts';

const alone = (test: (club: Club, sim: Simulation) => Promise<void>) => () =>
  withRings({ count: 1, settleMs: 0 }, ([ring], sim) => test(openClub(ring, 'Ann'), sim));

const numbered = (count: number, more: object = {}) =>
  Array.from({ length: count }, (_, id) => ({ id, ...more }));

function openPlain(ring: Tabring) {
  const rows = collection(ring, 'rows');
  return { rows, log: history(ring, { of: [rows], author: 'Bob' }) };
}

describe('the history', () => {
  it(
    'has one entry for each commit, of any kind',
    alone(async ({ ring, events, signups, edits, log }) => {
      await events.insert({ id: 'a', title: 'Picnic', seats: 2 });
      await edits.signUp({ event: 'a', name: 'Cy' }).committed;
      await ring.transaction(async tx => {
        await events.in(tx).insert({ id: 'b', title: 'Hike' });
        await events.in(tx).update('b', { seats: 1 });
        await events.in(tx).insert({ id: 'passing', title: 'Gone at the end' });
        await events.in(tx).delete('passing');
      });
      await importFile(events, 'id,title\nc,Quiz\nd,Choir');
      await events.delete('a');
      await signups.insert({ id: 'Di', event: 'c', name: 'Di' });
      await events.where({ id: { from: 'c' } }).delete();
      const undo = new UndoManager(ring);
      await undo.transaction(tx => events.in(tx).delete('b'));
      await undo.undo();
      const { rows } = openPlain(ring);
      await rows.insertAll(numbered(2));
      expect(await linesOf(log)).to.eql([
        'Ann: insert a',
        'Ann: update a, insert Cy',
        'Ann: insert b',
        'Ann: insert c, insert d',
        'Ann: delete a, delete Cy',
        'Ann: insert Di',
        'Ann: delete c, delete d, delete Di',
        'Ann: delete b',
        'Ann: insert b',
        'Bob: insert 0, insert 1',
      ]);
      expect((await entriesOf(log)).flatMap(({ action }) => action ?? [])).to.eql(['club.signUp']);
    }),
  );

  it(
    'has the changed fields, and a deleted row whole',
    alone(async ({ ring, events, log }) => {
      const row = { id: 'a', title: 'Picnic', seats: 2, notes: 'long '.repeat(100) };
      await events.insert(row);
      await events.put({ ...row, seats: 3 });
      const { id: _, atMs, ...entry } = await newest(log);
      expect(atMs).to.be.closeTo(ring.environment.wallMs(), 1_000);
      const change = { collection: 'events', id: 'a', isCascade: false };
      const values = { before: { seats: 2 }, after: { seats: 3 }, unchanged: { title: 'Picnic' } };
      expect(entry).to.eql({
        ...{ author: 'Ann', action: null, reverts: null, rowCount: 1, canRevert: true },
        changes: [{ ...change, type: 'update', ...values }],
      });
      await events.delete('a');
      expect((await newest(log)).changes).to.eql([
        { ...change, type: 'delete', before: { ...row, seats: 3 }, after: {}, unchanged: {} },
      ]);
    }),
  );

  it(
    'has nothing of a refused edit, an edit without an effect, another collection or a closed history',
    alone(async ({ ring, events, edits, log }) => {
      await events.insert({ id: 'a', title: 'Picnic', seats: 0 });
      expect(await codeOf(events.insert({ id: 'b', title: 'Picnic' }))).to.equal('duplicate');
      await edits.signUp({ event: 'a', name: 'Cy' }).committed.catch(() => {});
      await events.update('a', { seats: 0 });
      await events.delete('none');
      await collection(ring, 'other').insert({ id: 1 });
      await log.close();
      await events.delete('a');
      expect(await linesOf(openClub(ring, 'Ann').log)).to.eql(['Ann: insert a']);
    }),
  );

  it('gives each offline edit the author and the time of its saving, in the order of the commits', () =>
    withRings({ count: 3 }, async ([first, , third], sim) => {
      const ann = openClub(first, 'Ann');
      await ann.events.insert({ id: 'a', title: 'Picnic', seats: 2 });
      let name = 'Bob';
      const phone = openClub(third, () => name, { offline: true });
      await Promise.all([phone.events.localRows(), phone.signups.localRows()]);
      sim.partition([[third.id]]);
      const savedMs = third.environment.wallMs();
      for (name of ['Bob', 'Cy', 'Di']) await phone.edits.signUp({ event: 'a', name }).saved;
      await sim.sleep(60_000);
      await ann.events.update('a', { title: 'Lunch' });
      const again = openClub(await sim.reload(third), 'Eve', { offline: true });
      sim.heal();
      await again.box.flush();
      expect(await linesOf(ann.log)).to.eql([
        'Ann: insert a',
        'Ann: update a',
        'Bob: update a, insert Bob',
        'Cy: update a, insert Cy',
      ]);
      expect((await newest(ann.log)).atMs).to.be.closeTo(savedMs, 1_000);
    }));

  it(
    'pages and observes all entries, or those of one row',
    alone(async ({ ring }, sim) => {
      const { rows, log } = openPlain(ring);
      const shown: Record<string, HistoryPage> = {};
      const row = { collection: rows, id: 1 };
      const counts = ({ entries }: HistoryPage) =>
        entries.map(one => one.changes[0]!.after['count']);
      log.observe(page => (shown['all'] = page), { size: 3 });
      log.observe(page => (shown['row'] = page), { size: 3, row });
      await until(sim, () => shown['all'] && shown['row']);
      expect(shown['all']).to.eql({ entries: [], end: null });
      for (let count = 0; count < 220; count++) await rows.put({ id: count % 2, count });
      for (const selection of [{}, { row }]) {
        const found: unknown[] = [];
        for (let after: string | null | undefined; after !== null;) {
          const page: HistoryPage = await log.page({ ...selection, size: 55, after });
          found.push(...counts(page));
          after = page.end;
        }
        const all = numbered(220).map(({ id }) => 219 - id);
        expect(found).to.eql(all.filter(count => !('row' in selection) || count % 2 === 1));
      }
      await sim.sleep(2_000);
      expect(counts(shown['all']!)).to.eql([219, 218, 217]);
      expect(shown['row']).to.eql(await log.page({ row, size: 3 }));
      expect(await log.erase(row)).to.equal(110);
      await sim.sleep(2_000);
      expect(counts(shown['all']!)).to.eql([218, 216, 214]);
      expect(shown['row']).to.eql({ entries: [], end: null });
    }),
  );

  it('lets writers of different rows commit at their first attempt', () =>
    withRings({ count: 4, network: NETWORK }, async (rings, sim) => {
      const pages = rings.map(ring => ({ ring, ...openPlain(ring) }));
      for (const { rows } of pages) await rows.ready();
      await sim.sleep(5_000);
      let runCount = 0;
      const writers = pages.flatMap(({ ring, rows }) =>
        numbered(20).map(({ id }) =>
          ring.transaction(tx => (runCount++, rows.in(tx).insert({ id: `${ring.id} ${id}` }))),
        ),
      );
      await Promise.all(writers);
      expect([runCount, (await entriesOf(pages[0]!.log)).length]).to.eql([80, 80]);
    }));

  it('has an entry for each transaction that has waited for the same row', () =>
    withRings({ count: 2, network: NETWORK }, async ([ring]) => {
      const { rows, log } = openPlain(ring);
      await rows.insert({ id: 'a', count: 0 });
      const add = () =>
        ring.transaction(tx =>
          rows.in(tx).update('a', row => ({ ...row, count: Number(row['count']) + 1 })),
        );
      await Promise.all(numbered(8).map(add));
      const counts = (await entriesOf(log)).map(({ changes }) => changes[0]!.after['count']);
      expect(counts).to.eql([8, 7, 6, 5, 4, 3, 2, 1, 0]);
    }));

  it('adds no round trip to an edit', () =>
    inPlace('standby', async ({ sim, ring, settle, tripsOf }) => {
      const { events, edits, log } = openClub(ring, 'Ann');
      await events.insert({ id: 'warm', title: 'Warm', seats: 9 });
      await edits.signUp({ event: 'warm', name: 'Bob' }).committed;
      await sim.sleep(5_000);
      await settle();
      const writes = [
        () => events.insert({ id: 'a', title: 'Picnic' }),
        () => events.update('a', { seats: 3 }),
        () => edits.signUp({ event: 'warm', name: 'Cy' }).committed,
      ];
      for (const write of writes) expect(await tripsOf(write), String(write)).to.equal(1);
      expect(await entriesOf(log)).to.have.length(5);
    }));

  it(
    'keeps an entry without values of a change that is too large, and none if that does not fit',
    alone(async ({ ring }) => {
      const { rows, log } = openPlain(ring);
      const bytes = (length: number, fill = 0) => new Uint8Array(length).fill(fill);
      await rows.put({ id: 'large', bytes: bytes(900_000) });
      expect(await newest(log)).to.include({ canRevert: true });
      await rows.put({ id: 'large', bytes: bytes(900_000, 1) });
      const entry = await newest(log);
      expect(entry).to.include({ canRevert: false, rowCount: 1, author: 'Bob' });
      expect(entry.changes[0]).to.deep.include({ id: 'large', type: 'update', after: {} });
      expect(await codeOf(log.revert(entry.id))).to.equal('irreversible');
      await rows.put({ id: 'small' });
      await ring.transaction(async tx => {
        await rows.in(tx).delete('small');
        for (const { id } of numbered(4)) tx.put(`ballast ${id}`, bytes(2 ** 20 - 10));
      });
      expect([await rows.get('small'), (await entriesOf(log)).length]).to.eql([undefined, 3]);
    }),
  );

  it(
    'records an edit without its author if that function fails',
    alone(async ({ ring }) => {
      const errors: unknown[] = [];
      const { events, log } = openClub(ring, () => 5 as never, {
        onError: one => errors.push(one),
      });
      await events.insert({ id: 'a', title: 'Picnic' });
      expect(await linesOf(log)).to.eql([': insert a']);
      expect(errors.map(String)).to.eql([
        'CollectionError: the result of author must be a string, got 5',
      ]);
    }),
  );

  it(
    'refuses bad arguments',
    alone(async ({ ring, events, log }, sim) => {
      const foreign = collection(await sim.join(JOIN), 'events');
      const calls = [
        () => history(ring, undefined as never),
        () => history({} as never, { of: [events] }),
        ...[[], 'events', ['events'], [foreign], [openDocuments(ring, 'notes').collection]].map(
          of => () => history(ring, { of: of as never }),
        ),
        ...[0, -1, NaN, '90', 30].map(
          keepDays => () => history(ring, { of: [events], keepDays: keepDays as never }),
        ),
        () => history(ring, { of: [events], author: {} as never }),
        () => log.page({ size: 0 }),
        () => log.page({ after: 'x' }),
        () => log.page({ row: { id: 'a' } as never }),
        () => log.observe(null as never),
        () => log.erase({ collection: events, id: null as never }),
      ];
      for (const call of calls) {
        expect(await codeOf(call), String(call)).to.equal('invalid-argument');
      }
      expect(await storedOf(ring)).to.eql([]);
    }),
  );

  it("lists a client's edit under its person, and is unsupported there", () => {
    const options = { ...JOIN, secret: 'a made-up secret for a simulation' };
    return withRings({ count: 1, join: options }, async ([ring], sim) => {
      const { events, log } = openClub(ring, 'the gateway');
      const gateway = await serve(ring, { rules: [allow(events, { insert: 'writer' })] });
      const { address } = await gateway.create();
      const client = await simulatedDevice(sim).connect({ ...options, address });
      await client.accept(await gateway.invite({ level: 'writer' }));
      const own = openRows(client as never).events;
      await own.insert({ id: 'a', title: 'Picnic' });
      expect(await linesOf(log)).to.eql([`${client.user.id}: insert a`]);
      expect(await codeOf(() => history(client as never, { of: [own] }))).to.equal('unsupported');
    });
  });
});
