import { expect } from 'chai';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import { LIMITS } from '../../../../src/services/access/gateway/limits.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { Club, text, type Db, type Post } from '../club.ts';
import { Device } from './device.ts';

const photo = (id: string, who: string, length = 300_000) => ({
  id,
  who,
  bytes: new Uint8Array(length),
});
const onDisk = ({ disk }: Device): string => JSON.stringify([...disk.records]);

/** Counts the rows that the gateway's ring hands to its collections. */
function countReads({ ring }: Post): { rowCount: number; rangeCount: number } {
  const counts = { rowCount: 0, rangeCount: 0 };
  const partitionOf = ring.partition.bind(ring);
  ring.partition = ((name: string) => {
    const partition = partitionOf(name);
    const range = partition.range.bind(partition);
    partition.range = async options => {
      const page = await range(options);
      counts.rowCount += page.entries.length;
      counts.rangeCount += 1;
      return page;
    };
    return partition;
  }) as typeof ring.partition;
  return counts;
}

describe('an offline copy that a gateway refuses', () => {
  it('is deleted from memory and disk when it is denied, and comes back with the right', () =>
    Club.run(
      async (club, post) => {
        await post.db.comments.insert(text('a', 'peer', { text: 'salary' }));
        const device = await Device.admit(club, post, 'admin');
        await device.bytesOf(() => device.load());
        const options = { search: ['text'], offline: true } as const;
        const comments = collection<ReturnType<typeof text>>(device.client, 'comments', options);
        expect((await comments.search('salary')).hits).to.have.length(1);
        expect(onDisk(device)).to.include('salary');
        await device.bytesOf(() => post.gateway.people.setLevel(device.id, 'reader'));
        expect(onDisk(device)).not.to.include('salary');
        device.post = null;
        device.cut();
        expect(await codeOf(comments.search('salary'))).to.equal('denied');
        await device.load();
        expect(await codeOf(device.db.comments.localRows())).to.equal('unreachable');
        device.post = post;
        await post.gateway.people.setLevel(device.id, 'admin');
        await club.until(() => onDisk(device).includes('salary'));
        expect(await device.db.comments.localRows()).to.have.length(1);
      },
      { rules: (db: Db) => [allow(db.comments, { read: 'admin' })] },
    ));

  it('leaves reads and writes to the gateway while it is too large', () =>
    Club.run(
      async (club, post) => {
        await post.db.comments.insertAll(
          ['a', 'b', 'c'].map(id => text(id, 'peer', { text: 'kept' })),
        );
        const device = await Device.admit(club, post, 'writer');
        await device.load();
        let shown = '';
        device.db.comments.where({}).observe(rows => (shown = rows.map(({ id }) => id).join('')));
        await club.until(() => onDisk(device).includes('kept'));
        await device.bytesOf(() => device.db.comments.insert(text('d', device.id)));
        expect([shown, onDisk(device).includes('kept')]).to.deep.equal(['abcd', false]);

        await device.load();
        const { comments } = device.db;
        comments.where({}).observe(rows => (shown = rows.map(({ id }) => id).join('')));
        const [page, count] = await Promise.all([
          comments.where({}).page({ size: 2 }),
          comments.where({}).count(),
        ]);
        const next = await comments.where({}).page({ size: 2, after: page.end! });
        expect([count, ...[...page.rows, ...next.rows].map(({ id }) => id)]).to.deep.equal([
          4,
          'a',
          'b',
          'c',
          'd',
        ]);
        expect(await comments.update('d', { text: 'new' })).to.include({ text: 'new' });
        expect(await codeOf(comments.localRows())).to.equal('too-large');
        await comments.delete('d');
        await club.until(() => shown === 'abc');
        await club.until(() => onDisk(device).includes('kept'), 310_000);
        expect([shown, outbox(device.client).state.error]).to.deep.equal(['abc', null]);
      },
      { parts: { limits: { ...LIMITS, copyRowCount: 3 } } },
    ));
});

describe('a gateway', () => {
  it("reads only the caller's scope for a copy", () =>
    Club.run(async (club, post) => {
      const device = await Device.admit(club, post, 'reader');
      const others = Array.from({ length: 300 }, (_, at) => text(`${at}`, `z${at}`));
      await post.db.notes.insertAll([...others, text('own', device.id)]);
      const counts = countReads(post);
      await device.load();
      expect(await device.db.notes.localRows()).to.have.length(1);
      expect(counts.rowCount).to.be.below(100);
    }));

  it('reads the ring once for equal queries that arrive together', () =>
    Club.run(async (club, post) => {
      const guests = [await club.admit('reader'), await club.admit('reader')];
      const counts = countReads(post);
      const rangesOf = async (count: number): Promise<number> => {
        await club.sim.sleep(3_000);
        const before = counts.rangeCount;
        const reads = guests.flatMap(({ db }) =>
          Array.from({ length: count }, () => db.bookings.where({ room: 'A' }).all()),
        );
        await Promise.all(reads);
        return counts.rangeCount - before;
      };
      await rangesOf(1);
      const few = await rangesOf(1);
      expect(await rangesOf(8)).to.be.at.most(2 * few);
    }));
});

describe('large rows on a slow line', () => {
  for (const rowBytes of [LIMITS.rowBytes, 400_000]) {
    it(`travel behind small answers, and do not time out, with ${rowBytes} bytes for each link`, () =>
      Club.run(
        async (club, post) => {
          const ids = 'abcdefghijkl'.split('');
          for (const id of ids) await post.db.photos.insert(photo(id, 'peer'));
          const device = await Device.admit(club, post, 'writer');
          device.bytesPerMs = 100;
          await device.load(false);
          const photos = Promise.all(ids.map(id => device.db.photos.get(id)));
          const upload = device.db.photos.insert(photo('own', device.id, 390_000));
          await club.sim.sleep(1_000);
          expect(await device.db.comments.get('none', { timeoutMs: 2_500 })).to.equal(undefined);
          expect(await codeOf(device.db.photos.get('a', { timeoutMs: 1_000 }))).to.equal('timeout');
          expect((await photos).map(each => each?.bytes.length)).to.deep.equal(
            ids.map(() => 300_000),
          );
          await upload;
        },
        { parts: { limits: { ...LIMITS, rowBytes } } },
      ));
  }
});
