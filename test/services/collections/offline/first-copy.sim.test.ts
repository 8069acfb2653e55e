// Goal: with `localFirst`, a new device shows the rows of the vault's log before it has a link, and downloads them once.
// Method: Ann keeps her page open. A partition keeps Bob from her, but not from the server.
import { expect } from 'chai';
import { encode } from '../../../../src/core/kernel/codec.ts';
import type { Tabring } from '../../../../src/index.ts';
import { firstCopies } from '../../../../src/runtime/first-rows.ts';
import { collection, live, outbox } from '../../../../src/services/collections/index.ts';
import { noise } from '../../../runtime/vault/group-life/book.ts';
import { codeOf, DELAY_MS, inHome, type Home } from '../../../runtime/vault/home.ts';

const NEWCOMER = { localFirst: true, mayFound: false };

type Item = { name: string; note?: string; picture?: Uint8Array };

const itemsOf = (ring: Tabring, name = 'items') =>
  collection<Item>(ring, name, { key: 'name', offline: true });

async function namesIn(ring: Tabring): Promise<string[]> {
  const rows = await itemsOf(ring).where({}).all({ optimistic: true });
  return rows.map(({ name }) => name);
}

async function annWith(home: Home, rows: readonly Item[]): Promise<Tabring> {
  const ann = await home.open();
  await itemsOf(ann).insertAll(rows);
  await home.sim.sleep(5_000);
  return ann;
}

async function leave({ sim }: Home, ...rings: Tabring[]): Promise<void> {
  for (const ring of rings) sim.close(ring);
  await sim.sleep(5_000);
}

describe('a new device with localFirst (simulated)', () => {
  it(
    'shows local rows of several collections without a link, and catches up when it has one',
    inHome(async home => {
      const { sim } = home;
      const ann = await annWith(home, [{ name: 'jam' }, { name: 'tea' }]);
      await itemsOf(ann, 'shops').insertAll([{ name: 'corner' }]);
      const opening = home.open(NEWCOMER);
      await sim.sleep(1); // Bob's tab exists, and has reached nobody yet.
      sim.partition([[ann.id]]);
      const bob = await opening;
      expect([bob.status, bob.lineage.id]).to.deep.equal(['joining', ann.lineage.id]);
      const [items, shops] = [itemsOf(bob), itemsOf(bob, 'shops')];
      let shown: unknown;
      live(
        bob,
        async tx => [await items.in(tx).where({}).count(), await shops.in(tx).where({}).count()],
        { localFirst: true },
      ).subscribe(({ value, isLocal }) => (shown = { value, isLocal }));
      await sim.sleep(DELAY_MS);
      expect(shown).to.deep.equal({ value: [2, 1], isLocal: true });

      await items.update('tea', { note: 'green' });
      await itemsOf(ann).delete('jam');
      await itemsOf(ann).insert({ name: 'oil' });
      await sim.sleep(40_000); // The first attempt to join has ended by then.
      expect(await namesIn(bob)).to.deep.equal(['jam', 'tea']);
      sim.heal();
      await sim.sleep(30_000);
      expect(outbox(bob).state).to.deep.include({ status: 'online', pending: [], rejected: [] });
      expect(bob.lineage.id).to.equal(ann.lineage.id);
      expect(await namesIn(bob)).to.deep.equal(['oil', 'tea']);
      expect(await itemsOf(ann).get('tea')).to.deep.equal({ name: 'tea', note: 'green' });
    }),
  );

  it(
    'downloads the rows only from the server, and keeps them for a visit without it',
    inHome(
      async home => {
        const { sim } = home;
        const note = 'long '.repeat(200);
        const rows = Array.from({ length: 500 }, (_, at) => ({ name: `item ${at}`, note }));
        const ann = await annWith(home, rows);
        const bytesBefore = sim.messageBytes;
        const bob = await home.open(NEWCOMER);
        expect(await itemsOf(bob).localRows()).to.have.length(500);
        await sim.sleep(5_000);
        expect(outbox(bob).state.status).to.equal('online');
        expect(sim.messageBytes - bytesBefore).to.be.within(1, (500 * note.length) / 5);
        await leave(home, ann, bob);
        sim.stopSignaling();
        expect(await namesIn(await home.open(NEWCOMER, bob))).to.have.length(500);
      },
      { hasCodec: true },
    ),
  );

  it(
    'reports a download that outlasts the default timeout, and resumes it, alone or not',
    inHome(async home => {
      const { sim } = home;
      const rowOf = (_: unknown, at: number) => ({ name: `${at}`, picture: noise(at, 10_000) });
      const ann = await annWith(home, Array.from({ length: 80 }, rowOf));
      sim.vault.kbps.down = 64;
      for (const others of [[ann], []]) {
        const [beganMs, shares] = [sim.nowMs, [] as number[]];
        const opening = home.open({ ...NEWCOMER, onProgress: share => shares.push(share) });
        await sim.sleep(50_000);
        sim.stopSignaling();
        sim.startSignaling();
        const ring = await opening;
        expect(sim.nowMs - beganMs).to.be.above(90_000);
        expect(shares).to.have.length.above(5);
        expect(shares).to.eql([...new Set([...shares, 1])].sort((a, b) => a - b));
        expect(await namesIn(ring)).to.have.length(80);
        expect(ring.snapshot().vault).not.to.have.property('progress');
        await leave(home, ring, ...others);
      }
    }),
  );

  it(
    'has the rows at its next start without a connection, although it never had a link',
    inHome(
      async home => {
        const { sim } = home;
        const ann = await annWith(home, [{ name: 'jam' }, { name: 'tea' }]);
        const opening = home.open(NEWCOMER);
        await sim.sleep(1);
        sim.partition([[ann.id]]);
        const bob = await opening;
        expect(await namesIn(bob)).to.deep.equal(['jam', 'tea']);
        await sim.sleep(DELAY_MS);
        sim.crash(bob);
        sim.stopSignaling();
        expect(await namesIn(await home.open(NEWCOMER, bob))).to.deep.equal(['jam', 'tea']);
      },
      { hasEarlyJoins: true },
    ),
  );

  it(
    'sees its own transaction before its copy has caught up',
    inHome(async home => {
      await annWith(home, [{ name: 'tea' }]);
      const bob = await home.open(NEWCOMER);
      const items = itemsOf(bob);
      await bob.transaction(tx => items.in(tx).insert({ name: 'jam' }));
      const [read] = await Promise.all([items.get('jam'), items.update('jam', { note: 'red' })]);
      expect(read).to.include({ name: 'jam' });
    }),
  );

  it(
    'takes one round trip from its join to the rows of a small vault, alone or not',
    inHome(async home => {
      const ann = await annWith(home, [{ name: 'tea' }]);
      const tripsOfVisit = async (): Promise<number> => {
        const beganMs = home.sim.nowMs;
        const ring = await home.open(NEWCOMER);
        expect(await namesIn(ring)).to.deep.equal(['tea']);
        const trips = Math.round((home.sim.nowMs - beganMs) / (2 * DELAY_MS));
        await leave(home, ring);
        return trips;
      };
      const beside = await tripsOfVisit();
      await leave(home, ann);
      expect({ beside, alone: await tripsOfVisit() }).to.deep.equal({ beside: 1, alone: 1 });
    }),
  );

  it(
    'does not begin a collection that it opens later with rows from before its own commit',
    inHome(async home => {
      const ann = await annWith(home, [{ name: 'tea' }]);
      await itemsOf(ann, 'shops').insertAll([{ name: 'corner' }]);
      const bob = await home.open(NEWCOMER);
      await itemsOf(bob, 'shops').insert({ name: 'market' });
      await outbox(bob).flush();
      await collection<Item>(bob, 'items', { key: 'name' }).insert({ name: 'jam' });
      expect(await namesIn(bob)).to.deep.equal(['jam', 'tea']);
    }),
  );

  it(
    'reads the rows that have changed between its download of the log and its join',
    inHome(async home => {
      const { sim } = home;
      const ann = await annWith(home, [{ name: 'jam' }, { name: 'tea' }]);
      const bob = await home.open(NEWCOMER);
      sim.partition([[ann.id]]);
      expect(await namesIn(bob)).to.deep.equal(['jam', 'tea']);
      await itemsOf(ann).delete('jam');
      await outbox(ann).flush();
      sim.heal();

      await itemsOf(bob).insert({ name: 'oil' });
      await outbox(bob).flush();
      expect(await itemsOf(bob).localRows()).to.have.deep.members([
        { name: 'oil' },
        { name: 'tea' },
      ]);
    }),
  );

  it(
    'reports the seed of an observation only if a majority has the same rows',
    inHome(async home => {
      const ann = await home.open();
      for (const name of ['same', 'changed']) await ann.partition(name).put('row', 'logged');
      const bob = await home.open(NEWCOMER);
      const log = firstCopies.get(bob)!;
      await ann.partition('changed').put('row', 'later');

      const firstReportOf = (name: string) =>
        new Promise(resolve => {
          // The other value shows that the row comes from the seed, and was not read.
          const seed = log.seedOf(name).map(row => ({ ...row, value: encode('seeded') }));
          const options = { seed } as object;
          bob.partition(name).observe({}, ([row]) => resolve(row?.value), options);
        });
      expect(await Promise.all(['same', 'changed'].map(firstReportOf))).to.eql(['seeded', 'later']);
    }),
  );

  it(
    'shows nothing of a log with a damaged block, and hears why from its session',
    inHome(async home => {
      const rowOf = (_: unknown, at: number) => ({ name: `${at}`, picture: noise(at, 10_000) });
      await leave(home, await annWith(home, Array.from({ length: 40 }, rowOf)));
      const [blob] = home.sim.vault.log.blobs.values();
      blob!.fill(0, 40, 60);
      expect(await codeOf(home.open(NEWCOMER))).to.equal('vault-unusable');
    }),
  );

  it(
    'still rejects a wrong link, and still waits until a new vault has its data',
    inHome(async home => {
      expect(await codeOf(home.open(NEWCOMER))).to.equal('nobody-there');
      const ann = await home.open({ localFirst: true });
      expect(ann.snapshot().vault?.status).to.equal('running');
      const mistyped = async () => home.open({ localFirst: 'yes' as never });
      expect(await codeOf(mistyped())).to.equal('invalid-argument');
    }),
  );
});
