// A full vault can be read and can shrink, whatever the library has to write first.
import { expect } from 'chai';
import * as v from 'valibot';
import { drive } from '../../../src/apps/drive/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { allow, serve } from '../../../src/services/access/gateway/index.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { objects, RingObject } from '../../../src/services/objects/index.ts';
import { queue } from '../../../src/services/queues/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { simulatedDevice } from '../../../src/testing/simulation/index.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { long } from '../../support/scale.ts';
import { noise } from './group-life/book.ts';
import { codeOf, HOME, inHome, type Home } from './home.ts';

const PHOTO = noise(1, 100_000);
const LONG = 'a long text '.repeat(20);

const fields = { id: v.string(), day: v.number(), event: v.string(), photo: v.optional(v.any()) };

/** The second version renames a field, and has another index and two constraints. */
function openPage(ring: Tabring, { version = 0, offline = false } = {}) {
  const events = collection(ring, 'events', { offline });
  const first = { row: v.object({ ...fields, title: v.string() }), indexes: { byDay: ['day'] } };
  const second = {
    row: v.object({ ...fields, what: v.string() }),
    version,
    upgrade: ({ title, ...rest }: { title: string }) => ({ ...rest, what: title }),
    indexes: { byEvent: ['event'] },
    unique: { day: ['day'] },
    references: { event: events },
  };
  const schema = version === 0 ? first : second;
  return { events, costs: collection(ring, 'costs', { ...schema, files: ['photo'], offline }) };
}

async function addPhoto(ring: Tabring, bytes = PHOTO) {
  const { id, size } = await (await openFiles(ring)).add(new Blob([bytes]));
  return { id, size };
}

/** Ann writes five rows with a photo each. Then the vault is full, and her page is still open. */
async function fill(home: Home): Promise<Tabring> {
  const ann = await home.open();
  const [{ events, costs }, photo] = [openPage(ann), await addPhoto(ann)];
  await events.insert({ id: 'trip' });
  for (let day = 0; day < 5; day++) {
    await costs.insert({ id: `cost ${day}`, day, event: 'trip', title: LONG, photo });
  }
  await home.sim.sleep(10_000);
  home.sim.vault.log.dataBytesMax = 1_000;
  await home.sim.sleep(3_000);
  return ann;
}

/** Each resolves to the secret and the version of the page with which a new device comes afterwards. */
const EVENTS: Record<
  string,
  (home: Home, ann: Tabring) => Promise<{ secret?: string; version?: number }>
> = {
  'a night': async (home, ann) => {
    await home.night(ann);
    return {};
  },
  'a changed secret': async (home, ann) => {
    const secret = await ann.changeSecret({ onSecret() {} });
    await home.night(ann);
    return { secret };
  },
  'the repair of a lost log': async (home, ann) => {
    await home.night(ann);
    home.sim.vault.log.records = [];
    const again = await home.open({}, ann);
    await again.continueWithout({ forGood: true });
    await home.night(again);
    return {};
  },
  'the merge of a fork': async (home, ann) => {
    await home.night(ann);
    const folder = home.sim.vault.log.copy();
    const later = await home.open({}, ann);
    await openPage(later).costs.update('cost 4', { title: 'by Ann' });
    await home.sim.sleep(3_000);
    await home.night(later);
    home.putBack(folder);
    const bob = await home.open();
    await openPage(bob).costs.update('cost 4', { title: 'by Bob' });
    await home.night(bob);
    const again = await home.open({}, later);
    await home.sim.sleep(20_000);
    await home.night(again);
    return {};
  },
  'a new version of the page': async (home, ann) => {
    await home.night(ann);
    return { version: 1 };
  },
};

describe('a full vault', () => {
  for (const [name, happen] of Object.entries(EVENTS)) {
    // Each other event includes a night.
    const declare = name === 'a night' ? long(it) : it;
    declare(
      `is read and shrinks on a new device after ${name}`,
      inHome(async home => {
        const { secret = HOME.secret, version = 0 } = await happen(home, await fill(home));
        home.putBack(home.sim.vault.log.copy());
        const ring = await home.open({ secret });
        const { costs } = openPage(ring, { version });
        if (version > 0) await costs.ready();
        const days = (await costs.where({}).orderBy('day').all()).map(({ day }) => day);
        expect(days).to.eql([0, 1, 2, 3, 4]);
        await costs.ready();
        const photo = await costs.file('cost 0', 'photo');
        expect(new Uint8Array(await home.sim.external(photo.arrayBuffer()))).to.eql(PHOTO);
        expect(await collection(ring, 'never opened').where({}).all()).to.eql([]);

        await costs.delete('cost 0');
        expect(await costs.where({ day: 1 }).delete()).to.equal(1);
        for (const { id } of await costs.conflicts()) await costs.resolveConflict(id);
        expect(await costs.where({}).count()).to.equal(3);
        const row = { id: 'new', day: 9, event: 'trip', title: '', what: '' };
        expect(await codeOf(costs.insert(row))).to.equal('store-full');
        expect(await codeOf(addPhoto(ring, noise(2, 100_000)))).to.equal('store-full');
      }),
    );
  }

  it(
    'commits offline edits that shorten or delete rows, behind a pending edit with a photo',
    inHome(async home => {
      await home.night(await fill(home));
      const bob = await home.open();
      const { costs } = openPage(bob, { offline: true });
      outbox(bob).listen(() => {}); // The page shows its rejected edits.
      await costs.localRows();
      const photo = await addPhoto(bob, noise(2, 100_000));
      await costs.update('cost 0', { photo });
      await costs.update('cost 1', { title: 'short' });
      await home.sim.sleep(5_000);
      await costs.delete('cost 0');
      await home.sim.sleep(5_000);
      const { pending, rejected } = outbox(bob).state;
      expect(pending).to.eql([]);
      expect(rejected.map(({ args, error }) => [args, error.code])).to.eql([
        [{ id: 'cost 0', changes: { photo } }, 'store-full'],
      ]);
      const rows = await costs.where({}).all({ consistency: 'linearizable' });
      expect(rows.map(({ title }) => title)).to.eql(['short', LONG, LONG, LONG]);
    }),
  );

  it(
    'lets a new device drain a queue, and read and delete objects',
    inHome(async home => {
      class List extends RingObject<{ items: string[] }> {
        static type = 'list';
        static create = () => ({ items: [LONG, LONG, LONG] });
        static reads = ['count'];
        count(): number {
          return this.state.items.length;
        }
        pop(): void {
          this.state.items.pop();
        }
        end(): void {
          this.destroy();
        }
      }
      const spaceOf = (ring: Tabring) => objects(ring, { classes: [List] });
      const ann = await fill(home);
      home.sim.vault.log.dataBytesMax = 1e6;
      await home.sim.sleep(3_000);
      for (const number of [1, 2, 3]) await queue(ann, 'jobs').send(number, { key: 'k' });
      for (const name of ['a', 'b']) await spaceOf(ann).get(List, name).pop();
      home.sim.vault.log.dataBytesMax = 1_000;
      await home.night(ann);

      const [bob, handled] = [await home.open(), [] as unknown[]];
      expect((await queue(bob, 'jobs').stats()).waiting).to.equal(3);
      queue(bob, 'jobs').work(({ body }) => void handled.push(body));
      await home.sim.sleep(30_000);
      expect(handled).to.eql([1, 2, 3]);
      expect((await queue(bob, 'jobs').stats()).waiting).to.equal(0);
      const space = spaceOf(bob);
      expect(await space.get(List, 'a').count()).to.equal(2);
      await space.get(List, 'a').end();
      await space.delete(space.get(List, 'b'));
      expect(await space.list(List)).to.eql([]);
    }),
  );

  it(
    'is backed up, empties a drive, and serves a client that reads and deletes',
    inHome(async home => {
      const rulesOf = (ring: Tabring) => [
        allow(openPage(ring).costs, { read: 'reader', delete: 'writer' }),
      ];
      const ann = await fill(home);
      home.sim.vault.log.dataBytesMax = 1e6;
      await home.sim.sleep(3_000);
      await drive(await openFiles(ann), 'papers').write('/a.txt', new Blob([LONG]));
      const gateway = await serve(ann, { rules: rulesOf(ann) });
      const [{ address }, device] = [await gateway.create(), simulatedDevice(home.sim)];
      const before = await device.connect({ network: HOME.network, address });
      await before.accept(await gateway.invite({ level: 'writer' }));
      device.crash();
      home.sim.vault.log.dataBytesMax = 1_000;
      await home.night(ann);

      const bob = await home.open();
      expect((await bytesOf(backUp(bob))).length).to.be.above(1_000);
      const papers = drive(await openFiles(bob), 'papers');
      await papers.remove('/a.txt');
      expect(await papers.emptyTrash()).to.equal(1);
      await serve(bob, { rules: rulesOf(bob) });
      const { costs } = openPage(await device.reload());
      await costs.delete('cost 0');
      expect(await costs.where({}).count()).to.equal(4);
    }),
  );
});

describe('a row with an index in a full vault', () => {
  it(
    'can lose a long field, although its index entry then has the whole row',
    inHome(async home => {
      const rows = collection(await home.open(), 'rows', { indexes: { byDay: ['day'] } });
      await rows.insert({ id: 'a', day: 1, scan: noise(1, 4_000) });
      home.sim.vault.log.dataBytesMax = 1_000;
      await home.sim.sleep(3_000);
      expect(await codeOf(rows.update('a', { note: LONG }))).to.equal('store-full');
      await rows.update('a', { scan: null });
      expect(await rows.get('a')).to.eql({ id: 'a', day: 1, scan: null });
    }),
  );
});
