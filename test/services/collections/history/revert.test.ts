import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import {
  history,
  type HistoryEntry,
  type HistoryRow,
} from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { withRings } from '../../../support/world.ts';
import { addParty, entriesOf, newest, openClub, openRows, storedOf, type Club } from './club.ts';

const together = (test: (ann: Club, bob: Club, sim: Simulation) => Promise<void>) => () =>
  withRings({ count: 2 }, ([one, two], sim) =>
    test(openClub(one, 'Ann'), openClub(two, 'Bob'), sim),
  );

describe('a history with offline collections', () => {
  it('lists and erases the edits that the page has just saved', () =>
    withRings({ count: 1 }, async ([ring]) => {
      const { events, box, log } = openClub(ring, 'Ann', { offline: true });
      history(ring, { of: [events] });
      await events.insert({ id: 'a', title: 'Confidential' });
      expect(await newest(log)).to.include({ author: 'Ann', rowCount: 1 });
      await events.delete('a');
      expect(await log.erase({ collection: events, id: 'a' })).to.equal(2);
      await box.flush();
      expect(await entriesOf(log)).to.eql([]);
    }));
});

describe('a large entry', () => {
  it(
    'is shortened for an observer, and is whole for a page, a revert and an erasure',
    together(async (ann, bob) => {
      const rows = Array.from('abcde', id => ({ id, title: id, notes: id.repeat(20_000) }));
      await ann.events.insertAll(rows);
      const observed = (row?: HistoryRow) =>
        new Promise<HistoryEntry>(resolve =>
          bob.log.observe(({ entries }) => resolve(entries[0]!), row && { row }),
        );
      const summary = await observed();
      expect(summary).to.include({ rowCount: 5, canRevert: true });
      expect(JSON.stringify(summary).length).to.be.below(1_000);
      expect((await observed({ collection: 'events', id: 'e' })).changes).to.have.length(5);
      expect((await newest(bob.log)).changes.map(({ after }) => after)).to.eql(rows);
      expect(await bob.log.revert(summary.id)).to.equal(true);
      for (const { id } of rows) await bob.log.erase({ collection: 'events', id });
      expect((await storedOf(ann.ring)).filter(row => !row.startsWith('["d'))).to.eql([]);
    }),
  );
});

describe('a revert', () => {
  it(
    'keeps later edits of other fields, is recorded, and can be taken back',
    together(async (ann, bob) => {
      await ann.events.insert({ id: 'a', title: 'Picnic' });
      await ann.events.update('a', { title: 'Lunch', seats: 5 });
      const { id } = await newest(ann.log);
      await ann.events.update('a', { notes: 'at noon' });
      const both = await Promise.all([bob.log.revert(id), bob.log.revert(id)]);
      expect(both).to.have.members([true, false]);
      expect(await ann.events.get('a')).to.eql({ id: 'a', title: 'Picnic', notes: 'at noon' });
      const revert = await newest(ann.log);
      expect(revert).to.include({ author: 'Bob', reverts: id });
      await ann.log.revert(revert.id);
      expect(await bob.events.get('a')).to.include({ title: 'Lunch', seats: 5, notes: 'at noon' });
    }),
  );

  it(
    'changes nothing if it would overwrite a later edit or break a constraint',
    together(async ({ events, signups, edits, log }, bob) => {
      const idOf = async (write: Promise<unknown>) => (await write, (await newest(log)).id);
      const inserted = await idOf(events.insert({ id: 'a', title: 'Picnic', seats: 5 }));
      const signed = await idOf(edits.signUp({ event: 'a', name: 'Cy' }).committed);
      await edits.signUp({ event: 'a', name: 'Di' }).committed;
      const renamed = await idOf(events.update('a', { title: 'Lunch' }));
      const second = await idOf(events.insert({ id: 'b', title: 'Picnic' }));
      await signups.insert({ id: 'Eve', event: 'b', name: 'Eve' });
      await events.insert({ id: 'c', title: 'Quiz' });
      await signups.insert({ id: 'Flo', event: 'c', name: 'Flo' });
      const left = await idOf(signups.delete('Flo'));
      await events.delete('c');
      const state = () =>
        Promise.all([events.where({}).all(), signups.where({}).all(), entriesOf(log)]);
      const before = await state();
      const codes: unknown[] = [];
      for (const id of [inserted, signed, renamed, second, left, '0'.repeat(19)]) {
        codes.push(await codeOf(bob.log.revert(id)));
      }
      expect(codes.join(' ')).to.equal('changed changed duplicate referenced not-found not-found');
      expect(await state()).to.eql(before);
    }),
  );

  for (const count of [1, 40]) {
    it(`of ${count} rows waits for a later edit that has set the same values again`, () =>
      withRings({ count: 1 }, async ([ring]) => {
        const { events, log } = openClub(ring, 'Ann');
        const rows = Array.from({ length: count }, (_, at) => ({ id: `${at}`, title: `${at}` }));
        const idOf = async (write: Promise<unknown>) => (await write, (await newest(log)).id);
        const setSeats = (seats: number) =>
          idOf(
            ring.transaction(tx =>
              Promise.all(rows.map(({ id }) => events.in(tx).update(id, { seats }))),
            ),
          );
        await events.insertAll(rows);
        await setSeats(1);
        const raised = await setSeats(2);
        await log.revert(raised);
        const redone = await idOf(log.revert((await newest(log)).id));
        expect(await log.revert(redone), 'reverts that cancel each other').to.equal(true);
        const again = await setSeats(2);
        expect(await codeOf(log.revert(raised)), 'a second revert').to.equal('changed');
        const deleted = await idOf(events.delete('0'));
        const reused = await idOf(events.insert({ id: '0', title: 'New', seats: 2 }));
        expect(await codeOf(log.revert(again)), 'a new row with the key').to.equal('changed');
        expect(await events.get('0')).to.eql({ id: '0', title: 'New', seats: 2 });
        for (const id of [reused, deleted, again]) expect(await log.revert(id)).to.equal(true);
        expect(await events.get('0')).to.eql({ id: '0', title: '0', seats: 1 });
      }));
  }

  it('brings back a cascade into a collection that neither page records or declares', () =>
    withRings({ count: 2 }, async ([one, two]) => {
      const ann = openRows(one);
      await addParty(ann);
      const events = collection(two, 'events');
      const log = history(two, { of: [events] });
      await events.delete('party');
      expect((await newest(log)).changes.map(({ isCascade }) => +isCascade).join('')).to.equal(
        '0'.padEnd(21, '1'),
      );
      expect((await storedOf(one)).filter(row => row.startsWith('["p/'))).to.have.length(1);
      await log.revert((await newest(log)).id);
      expect(await ann.signups.where({ event: 'party' }).count()).to.equal(20);
      await log.revert((await newest(log)).id);
      expect(await ann.signups.where({}).count()).to.equal(0);
    }));

  it('finds a row by its own key field, also if that is all of it', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const tags = collection(ring, 'tags', { key: 'name' });
      const log = history(ring, { of: [tags] });
      await tags.insert({ name: 'food' });
      await tags.delete('food');
      const { id, changes } = await newest(log);
      expect(changes[0]!.before).to.eql({ name: 'food' });
      await log.revert(id);
      expect(await tags.where({}).all()).to.eql([{ name: 'food' }]);
    }));

  it('lets a pending edit apply to the row that it has brought back', () =>
    withRings({ count: 3 }, async ([one, , three], sim) => {
      const [ann, bob] = [openClub(one, 'Ann'), openClub(three, 'Bob', { offline: true })];
      await ann.events.insert({ id: 'a', title: 'Picnic' });
      await bob.events.localRows();
      sim.partition([[three.id]]);
      await bob.events.update('a', { seats: 4 });
      await ann.events.delete('a');
      await ann.log.revert((await newest(ann.log)).id);
      sim.heal();
      await bob.box.flush();
      expect(await ann.events.get('a')).to.include({ seats: 4 });
    }));

  it('upgrades the rows of an older version, also if an update has kept only some fields', () =>
    withRings({ count: 1 }, async ([old], sim) => {
      const text = 'long '.repeat(100);
      const first = collection(old, 'people');
      history(old, { of: [first] });
      const row = { first: 'Ann', last: 'Lee', text, bio: text, tags: text };
      for (const id of ['a', 'b']) await first.insert({ id, ...row });
      await first.update('a', { last: 'Kim' });
      await first.delete('b');
      const open = (ring: Tabring) =>
        collection(ring, 'people', {
          row: v.object({
            ...{ id: v.string(), name: v.string(), text: v.string() },
            ...{ about: v.string(), tags: v.array(v.string()) },
            token: v.optional(v.number(), () => ring.environment.random()),
          }),
          version: 1,
          upgrade: (row: Record<string, string>) => ({
            ...{ id: row['id']!, text: row['text']!.trim() },
            ...{ about: row['bio']!.trim(), tags: row['tags']!.split(' ') },
            name: `${row['first']} ${row['last']}`,
          }),
        });
      const ring = await sim.reload(old);
      const people = open(ring);
      const log = history(ring, { of: [people] });
      await people.ready();
      const [deletion, update, ...insertions] = await entriesOf(log);
      expect(insertions, 'an upgrade is no edit').to.have.length(2);
      expect(deletion!.changes[0]!.before).to.include({ name: 'Ann Lee' });
      for (const { id } of [deletion!, update!]) expect(await log.revert(id)).to.equal(true);
      expect((await people.where({}).all()).map(({ name }) => name)).to.eql(['Ann Lee', 'Ann Lee']);
      expect(await people.get('a')).to.include({ about: text.trim() });
    }));

  it('is refused for a row that cannot be upgraded, whose deletion has succeeded', () =>
    withRings({ count: 1 }, async ([old], sim) => {
      await collection(old, 'rows').insert({ id: 'a' });
      const ring = await sim.reload(old);
      const upgrade = (): never => {
        throw new Error('unknown form');
      };
      const rows = collection(ring, 'rows', { version: 1, upgrade, onError: () => {} });
      const log = history(ring, { of: [rows] });
      expect(await rows.delete('a')).to.equal(true);
      const { id, changes } = await newest(log);
      expect([changes[0]!.before, await codeOf(log.revert(id))]).to.eql([
        { id: 'a' },
        'invalid-row',
      ]);
    }));
});

describe('erasing the history of a row', () => {
  it(
    'leaves nothing of it, and no half of an action to take back',
    together(async (ann, { log }) => {
      await addParty(ann);
      await ann.events.update('party', { seats: 9 });
      await ann.edits.signUp({ event: 'party', name: 'Zoe' }).committed;
      await ann.events.delete('party');
      expect(await log.erase({ collection: 'signups', id: 'Zoe' })).to.equal(2);
      expect((await storedOf(ann.ring)).join()).not.to.include('Zoe');
      const [deletion, signUp] = await entriesOf(log);
      expect(await codeOf(log.revert(signUp!.id))).to.equal('irreversible');
      await log.revert(deletion!.id);
      expect(await ann.signups.where({}).count()).to.equal(20);
      await log.erase(deletion!.changes[0]!);
      expect((await storedOf(ann.ring)).join()).not.to.match(/Party|"p\//);
      for (const row of deletion!.changes) await log.erase(row);
      expect(await storedOf(ann.ring)).to.eql([]);
    }),
  );
});
