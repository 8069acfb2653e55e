// The history of people who take turns: over months, with wrong clocks, little room, and an operator's mishaps.
import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { FileSpace } from '../../../../src/runtime/vault/file-space.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { backUp } from '../../../../src/snapshots/index.ts';
import { noise } from '../../../runtime/vault/group-life/book.ts';
import { codeOf, DAY_MS, inHome, type Home } from '../../../runtime/vault/home.ts';
import { bytesOf } from '../../../snapshots/world.ts';
import { Stubs } from '../../../support/stubs.ts';
import { withRings } from '../../../support/world.ts';
import {
  addParty,
  entriesOf,
  linesOf,
  newest,
  openClub,
  PHOTO,
  storedOf,
  type Club,
} from './club.ts';

type Visit = { readonly clockDays?: number; readonly tab?: Tabring; readonly offline?: boolean };

/** A visit of three seconds, by default on a new device. */
async function visit(
  home: Home,
  name: string,
  work: (club: Club) => unknown = () => {},
  { clockDays = 0, tab, offline = false }: Visit = {},
): Promise<Tabring> {
  const ring = await home.open({}, tab);
  home.sim.setClockOffset(ring, clockDays * DAY_MS);
  const club = openClub(ring, name, { offline });
  await work(club);
  await home.sim.sleep(3_000);
  await home.night(ring);
  return ring;
}

/** What a visitor sees after some seconds. */
async function look(home: Home, options: Visit = {}): Promise<string[]> {
  let lines: string[] = [];
  const read = async ({ log }: Club) => (await home.sim.sleep(3_000), (lines = await linesOf(log)));
  await visit(home, 'a reader', read, options);
  return lines;
}

/** Runs work while the answers of the vault's server are so many days off. */
function withServerClock<T>(days: number, work: () => Promise<T>): Promise<T> {
  const [stubs, { list }] = [new Stubs(), Object.getOwnPropertyDescriptors(FileSpace.prototype)];
  stubs.replace(FileSpace.prototype, 'list', async function (this: FileSpace, prefix: string) {
    const answer = await list.value!.call(this, prefix);
    return { ...answer, wallMs: answer.wallMs + days * DAY_MS };
  });
  return work().finally(() => stubs.restore());
}

const add = (id: string) => (club: Club) => club.events.insert({ id, title: id });

describe('the history in a vault', () => {
  it(
    'gives a deleted event back after 60 days, and lets go of its photo after 90',
    inHome(async home => {
      const ann = await visit(home, 'Ann', addParty);
      await visit(home, 'Bob', ({ events }) => events.delete('party'), { offline: true });
      // Without a pin, these visits would release and drop the photo.
      for (let count = 0; count < 3; count++) {
        await home.sim.sleep(19 * DAY_MS);
        await visit(home, 'Ann', () => home.sim.sleep(10_000), { tab: ann });
      }
      await visit(home, 'Cy', async ({ log, events, signups }) => {
        const entry = await newest(log);
        expect(entry).to.include({ author: 'Bob', rowCount: 21 });
        await log.revert(entry.id);
        expect(await signups.where({}).count()).to.equal(20);
        const photo = await events.file('party', 'photo');
        expect(new Uint8Array(await home.sim.external(photo.arrayBuffer()))).to.eql(PHOTO);
        await events.delete('party');
      });
      await home.sim.sleep(85 * DAY_MS);
      expect(await look(home)).to.have.length(2);
      await home.sim.sleep(5 * DAY_MS);
      await visit(home, 'Ann', undefined, { tab: ann });
      await visit(home, 'Di', async ({ ring }) => expect(await storedOf(ring)).to.eql([]));
    }),
  );

  it(
    'keeps its order and its entries whatever one clock says',
    inHome(async home => {
      const startMs = home.wallMs;
      await visit(home, 'right', add('a'));
      await visit(home, 'ahead', add('b'), { clockDays: 400 });
      await visit(home, 'behind', add('c'), { clockDays: -400 });
      const lines = ['right: insert a', 'ahead: insert b', 'behind: insert c'];
      await visit(home, 'right', async ({ log }) => {
        for (const { atMs } of await entriesOf(log)) {
          expect(atMs).to.be.within(startMs, home.wallMs);
        }
      });
      await home.sim.sleep(80 * DAY_MS);
      expect(await look(home, { clockDays: 400 })).to.eql(lines);
      expect(await look(home)).to.eql(lines);
      await home.sim.sleep(10 * DAY_MS);
      expect(await look(home)).to.eql([]);
    }),
  );

  it(
    'is not erased by the clock of the server',
    inHome(async home => {
      await visit(home, 'Ann', add('a'));
      expect(await withServerClock(400, () => look(home))).to.have.length(1);
      await withServerClock(-400, () => visit(home, 'Bob', add('b')));
      expect(await look(home)).to.have.length(2);
      await home.sim.sleep(91 * DAY_MS);
      expect(await look(home)).to.eql([]);
    }),
  );

  it(
    'gives way in a full vault, oldest entries first',
    inHome(async home => {
      const { events, log, ring } = openClub(await home.open(), 'Ann');
      await events.insert({ id: 'a', title: 'Picnic' });
      home.sim.vault.log.dataBytesMax = 200_000;
      await home.sim.sleep(3_000);
      for (let seats = 0; seats < 40; seats++) {
        await events.update('a', { seats, notes: noise(seats, 4_000 + seats) });
      }
      const kept = (await entriesOf(log)).map(({ changes }) => changes[0]!.after['seats']);
      expect(kept.length).to.be.within(10, 30);
      expect(kept).to.eql(kept.map((_, at) => 39 - at));
      // Writes that the history does not see get its room, too.
      for (let count = 0; count < 4; count++) {
        await home.sim.sleep(3_000);
        await ring.put(`key ${count}`, noise(count, 20_000));
      }
    }),
  );

  it(
    'lets a deletion make room in a vault that is full of rows',
    inHome(async home => {
      const { events, log, ring, box } = openClub(await home.open(), 'Ann', { offline: true });
      await events.insert({ id: 'large', title: 'Large', notes: noise(1, 150_000) });
      await events.insert({ id: 'small', title: 'A long title' });
      await box.flush();
      home.sim.vault.log.dataBytesMax = 100_000;
      await home.sim.sleep(3_000);
      expect(await codeOf(collection(ring, 'other').insert({ id: 1 }))).to.equal('store-full');
      await events.update('small', { title: 'Short' });
      await events.delete('large');
      await events.insert({ id: 'next', title: 'Next' });
      await box.flush();
      await home.sim.sleep(5_000);
      await ring.put('key', 'value');
      await events.insert({ id: 'last', title: 'Last' });
      await box.flush();
      expect(box.state.rejected).to.eql([]);
      expect((await linesOf(log)).at(-1)).to.equal('Ann: insert last');
    }),
  );

  it(
    'has the entries of both sides of a fork, and none of them is a conflict',
    inHome(async home => {
      let ann = await visit(home, 'Ann', add('a'), { clockDays: 2 });
      const folder = home.sim.vault.log.copy();
      ann = await visit(home, 'Ann', add('b'), { tab: ann });
      home.putBack(folder);
      await visit(home, 'Bob', add('c'));
      await visit(home, 'Ann', () => home.sim.sleep(20_000), { tab: ann });
      await visit(home, 'Cy', async ({ ring, log, events }) => {
        await events.ready();
        expect(await linesOf(log)).to.eql(['Ann: insert a', 'Ann: insert b', 'Bob: insert c']);
        expect(await ring.conflicts()).to.eql([]);
        for (const { id } of await entriesOf(log)) await log.revert(id);
        expect(await events.where({}).all()).to.eql([]);
      });
    }),
  );

  it(
    'survives a new secret, and goes back with a restore',
    inHome(async home => {
      let snapshot: Uint8Array = new Uint8Array();
      await visit(home, 'Ann', async club => {
        await add('a')(club);
        await club.events.delete('a');
        home.secret = await club.ring.changeSecret({ onSecret() {} });
        await add('b')(club);
        snapshot = await bytesOf(backUp(club.ring));
      });
      await visit(home, 'Bob', add('c'));
      expect(await look(home)).to.have.length(4);
      await home.night(await home.open({}, await home.restore(snapshot)));
      await visit(home, 'Cy', async ({ log, events }) => {
        expect(await linesOf(log)).to.eql(['Ann: insert a', 'Ann: delete a', 'Ann: insert b']);
        await log.revert((await entriesOf(log))[1]!.id);
        expect(await events.where({}).count()).to.equal(2);
      });
    }),
  );
});

describe('the history without a vault', () => {
  it('expires by the clocks of two browsers, and not by one', () =>
    withRings({ count: 1, epochMs: 1.8e12 }, async ([first], sim) => {
      const { events, log: own } = openClub(first, 'Ann');
      await events.insert({ id: 'a', title: 'Picnic' });
      await own.close();
      const linesAt = async (days: number, rings: Tabring[]): Promise<string[]> => {
        for (const ring of rings) sim.setClockOffset(ring, days * DAY_MS);
        const { log } = openClub(rings[0]!, 'Ann');
        await sim.sleep(10_000);
        const lines = await linesOf(log);
        await log.close();
        return lines;
      };
      expect(await linesAt(400, [first])).to.have.length(1);
      const both = [first, await sim.join({ network: first.network, role: 'member' })];
      expect(await linesAt(1, both)).to.have.length(1);
      expect(await linesAt(92, both)).to.eql([]);
    }));

  it('evicts its oldest entries when its partitions are full, but not for those of others', () =>
    withRings({ count: 1, degree: 1 }, async ([ring]) => {
      const rows = collection(ring, 'rows');
      const log = history(ring, { of: [rows] });
      await rows.put({ id: 'a', count: 0 });
      const fill = async (name: string): Promise<void> => {
        for (let count = 0; count < 16; count++) {
          await ring.partition(name).put(`z${count}`, new Uint8Array(2 ** 20 - 1_000));
        }
      };
      await fill('own');
      const overfull = ring.transaction(async tx => {
        await rows.in(tx).put({ id: 'b' });
        tx.partition('own').put('more', new Uint8Array(100_000));
      });
      expect([await codeOf(overfull), (await entriesOf(log)).length]).to.eql(['busy', 1]);
      for (const digit of '0123') await fill(`tabring/history/${digit}`);
      // These shards have room for two such entries each.
      for (let count = 1; count <= 60; count++) {
        await rows.put({ id: 'a', count, bytes: noise(count, 3_000) });
      }
      const kept = (await entriesOf(log)).map(({ changes }) => changes[0]!.after['count']);
      expect(kept.length).to.be.within(2, 55);
      expect(kept).to.eql(kept.map((_, at) => 60 - at));
    }));
});
