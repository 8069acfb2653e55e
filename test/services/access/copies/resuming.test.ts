import { expect } from 'chai';
import * as fc from 'fast-check';
import { Entries } from '../../../../src/services/access/client/entries.ts';
import { itemsSince, keyEdit } from '../../../../src/services/access/gateway/differences.ts';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import { parseGatewayFrame } from '../../../../src/services/access/protocol/frames.ts';
import {
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { Club, text, type Db, type Post } from '../club.ts';
import { byId, Device } from './device.ts';

const SEEDED = { seed: 67, numRuns: 200 };
const many = (count: number, who: string, length = 200) =>
  Array.from({ length: count }, (_, at) => text(`${who} ${at}`, who, { text: 'x'.repeat(length) }));

async function expectCopy(device: Device, post: Post): Promise<void> {
  const all = await post.db.comments.where({}).all();
  expect(byId(await device.db.comments.localRows())).to.deep.equal(byId(all));
}

describe('the differences of rows', () => {
  const rows = fc
    .dictionary(fc.stringMatching(/^[a-f]{1,2}$/), fc.nat(2))
    .map(all => new Map(Object.entries(all).map(([id, n]) => [id, { id, n }])));

  it('turn any rows into any others, also after an update that broke off', async () => {
    const property = fc.property(rows, rows, rows, fc.nat(40), (own, first, second, count) => {
      const entries = new Entries(own);
      entries.apply(itemsSince(entries.digests(), first).slice(0, count));
      entries.apply(itemsSince(entries.digests(), second));
      expect(new Map(entries)).to.deep.equal(second);
      expect(itemsSince(entries.digests(), second)).to.deep.equal([]);
    });
    await fc.assert(property, SEEDED);
  });

  it('describe any order by any other', async () => {
    const keys = fc.uniqueArray(fc.constantFrom(...'abcdefgh'.split('')));
    const property = fc.property(keys, keys, (before, after) => {
      const edit = keyEdit(before, after);
      const made = edit.flatMap(key => (typeof key === 'string' ? key : before.slice(...key)));
      expect(made).to.deep.equal(after);
    });
    await fc.assert(property, SEEDED);
  });
});

describe('the offline copy of a client', () => {
  it('resumes after a reload, a break and a change of gateway', () =>
    Club.run(async (club, post) => {
      await post.db.comments.insertAll(many(300, 'peer'));
      const second = await club.serve(await club.join());
      const device = await Device.admit(club, post, 'reader');
      const first = await device.bytesOf(() => device.load());
      expect(first).to.be.above(60_000);
      expect(await device.bytesOf(() => device.load())).to.be.below(first / 10);
      for (const [at, resume] of [() => club.sim.sleep(5_000), () => device.load()].entries()) {
        device.post = null;
        device.cut();
        await post.db.comments.delete(`peer ${at}`);
        await post.db.comments.update(`peer ${10 + at}`, { text: 'new' });
        await post.db.comments.insert(text(`new ${at}`, 'peer'));
        device.post = at === 0 ? post : second;
        expect(await device.bytesOf(resume)).to.be.below(first / 5);
        await expectCopy(device, post);
      }
    }));

  it('arrives over a line that keeps breaking, and lets edits out first', () =>
    Club.run(async (club, post) => {
      await post.db.comments.insertAll(many(200, 'peer', 4_000));
      const device = await Device.admit(club, post, 'writer');
      device.bytesPerMs = 50;
      await device.load();
      const hasCopy = () => device.disk.records.has('table/comments');
      for (let at = 0; !hasCopy(); at++) {
        expect(at, 'breaks').to.be.below(10);
        await club.until(() => device.client.status === 'online');
        await club.sim.sleep(1_000);
        const ids = Array.from({ length: 10 }, (_, i) => `own ${at} ${i}`);
        await Promise.all(ids.map(id => device.db.comments.insert(text(id, device.id))));
        await club.sim.sleep(5_000);
        expect(await post.db.comments.get(ids.at(-1)!), `edits after ${at} breaks`).to.be.an(
          'object',
        );
        expect(at > 0 || !hasCopy()).to.equal(true);
        device.cut();
      }
      await outbox(device.client).flush();
      await expectCopy(device, post);
    }));

  it('arrives over a line on which it takes six minutes', () =>
    Club.run(async (club, post) => {
      await post.db.comments.insertAll(many(180, 'peer', 4_000));
      const device = await Device.admit(club, post, 'reader');
      device.bytesPerMs = 2;
      await device.load();
      const statuses = new Set<string>();
      outbox(device.client).observe(({ status }) => statuses.add(status));
      expect(await device.db.comments.localRows()).to.have.length(180);
      expect([...statuses]).not.to.include('offline');
    }));

  it('has nothing of a commit if the line breaks between its collections', () =>
    Club.run(async (club, post) => {
      const device = await Device.admit(club, post, 'reader');
      device.bytesPerMs = 10;
      await device.bytesOf(() => device.load());
      await device.bytesOf(() =>
        post.ring.transaction(async tx => {
          await post.db.comments.in(tx).insert(text('small', 'peer'));
          for (const note of many(60, device.id, 600)) await post.db.notes.in(tx).insert(note);
        }),
      );
      device.post = null;
      device.cut();
      await device.load();
      const kept = await Promise.all([device.db.comments.localRows(), device.db.notes.localRows()]);
      expect(kept).to.deep.equal([[], []]);
    }));

  it('gets the same frames with and without hidden rows', async () => {
    const framesWith = (hiddenCount: number, isIndexed: boolean): Promise<unknown[]> => {
      const name = isIndexed ? 'notes' : 'comments';
      const rules = (db: Db) => [allow(db[name], { read: ({ user }) => ({ who: user.id }) })];
      const run = async (club: Club, post: Post): Promise<unknown[]> => {
        const [device, rows] = [await Device.admit(club, post, 'reader'), post.db[name]];
        await rows.insertAll(many(20, device.id));
        await device.bytesOf(() => device.load());
        device.post = null;
        device.cut();
        await rows.update(`${device.id} 1`, { text: 'new' });
        await rows.update(`${device.id} 2`, { who: 'another person' });
        await rows.insertAll([...many(hiddenCount, '0'), ...many(hiddenCount, 'z')]);
        device.post = post;
        device.received.length = 0;
        await device.bytesOf(() => device.load());
        if (hiddenCount > 0) await rows.delete('z 0');
        await club.sim.sleep(2_000);
        expect(await device.db[name].localRows()).to.have.length(19);
        const frames = device.received.map(frame => parseGatewayFrame(frame)!);

        return frames.filter(({ type }) => type !== 'challenge' && type !== 'ping');
      };
      return Club.run(run, { rules });
    };
    for (const isIndexed of [true, false]) {
      const frames = await framesWith(0, isIndexed);
      expect(JSON.stringify(frames)).to.include('"new"').and.not.include('another person');
      expect(await framesWith(150, isIndexed)).to.deep.equal(frames);
    }
  });

  it('follows rows into and out of its scope, also those that are too large for an index', () => {
    const open = (store: PartitionStore, offline = false) =>
      collection<ReturnType<typeof text>>(store, 'letters', { indexes: { who: ['who'] }, offline });
    const rules = (_: Db, ring: PartitionStore) => [
      allow(open(ring), {
        read: ({ user }) => ({ who: user.id }),
        author: 'who',
        insert: 'reader',
        delete: 'reader',
      }),
    ];
    const run = async (club: Club, post: Post): Promise<void> => {
      const device = await Device.admit(club, post, 'reader');
      const [own, copy] = [open(post.ring), open(device.client, true)];
      const edits = [
        () => own.insertAll([...many(3, device.id, 3_000), ...many(3, 'other', 3_000)]),
        () => own.update('other 0', { who: device.id }),
        () => own.update(`${device.id} 0`, { who: 'other' }),
        () => own.update(`${device.id} 1`, { text: 'y'.repeat(3_000) }),
        () => copy.insert(text('own', device.id)),
        () => copy.delete(`${device.id} 2`),
      ];
      for (const edit of edits) {
        await device.bytesOf(edit);
        expect(byId(await copy.localRows())).to.deep.equal(
          byId(await own.where({ who: device.id }).all()),
        );
      }
    };
    return Club.run(run, { rules });
  });
});

describe('a live list of a client', () => {
  it('gets only the changed rows, also after a break', () =>
    Club.run(async (club, post) => {
      const { comments } = post.db;
      await comments.insertAll(many(220, 'peer'));
      const device = await Device.admit(club, post, 'reader');
      let shown: unknown;
      const first = await device.bytesOf(() =>
        device.db.comments.where({}).observe(rows => (shown = rows), { size: 200 }),
      );
      const edits = [
        () => comments.update('peer 100', { text: 'y' }),
        () => comments.insert(text('first', 'peer')),
        () => comments.delete('peer 101'),
        async () => {
          device.cut();
          await comments.delete('peer 102');
        },
      ];
      for (const [at, edit] of edits.entries()) {
        expect(await device.bytesOf(edit)).to.be.below(at < 3 ? 600 : first / 5);
        expect(shown).to.deep.equal((await comments.where({}).page({ size: 200 })).rows);
      }
    }));
});
