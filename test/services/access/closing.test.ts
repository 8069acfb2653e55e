import { expect } from 'chai';
import { afterWrites } from '../../../src/kit/writes.ts';
import { codeOf } from '../../support/errors.ts';
import { Club, openDb, text, wish } from './club.ts';
import { Device } from './copies/device.ts';

describe('the last writes of a client', () => {
  for (const offline of [false, true]) {
    it(`finish before it closes, with ${offline ? 'offline' : 'plain'} collections`, () =>
      Club.run(async (club, post) => {
        const { db, id, client } = await club.admit('writer', { offline });
        const writes = [db.comments.insert(text('a', id)), db.club.book(wish('b', 1, 2)).saved];
        await Promise.all([...writes, client.close()]);
        expect(client.status).to.equal('closed');
        expect(await post.db.comments.get('a')).to.deep.equal(text('a', id));
        expect(await post.db.bookings.get('b')).to.include({ who: id });
      }));
  }

  it('leave the outbox before it closes, also if they are saved already', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer', { offline: true });
      for (const name of 'abc') await db.comments.insert(text(name, id));
      await client.close();
      expect(await post.db.comments.where({}).count()).to.equal(3);
    }));

  it('keep the client of a removed component open until the network returns', () =>
    Club.run(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      await device.bytesOf(() => device.load());
      const { client, db, id } = device;
      device.post = null;
      device.cut();
      await db.comments.insert(text('a', id));
      afterWrites(client, () => void client.close())();
      await club.sim.sleep(60_000);
      device.post = post;
      await club.until(() => client.status === 'closed');
      expect(await post.db.comments.get('a')).to.deep.equal(text('a', id));
    }));

  it('delay its close by ten seconds at most', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer');
      club.crash(post);
      const startMs = club.sim.nowMs;
      const [code] = await Promise.all([codeOf(db.comments.insert(text('a', id))), client.close()]);
      expect([code, club.sim.nowMs - startMs]).to.deep.equal(['aborted', 10_000]);
    }));

  for (const closed of ['client', 'ring'] as const) {
    it(`are confirmed in the page of its gateway before the ${closed} closes`, () =>
      Club.run(async (_, { ring, gateway }) => {
        const client = await gateway.connect();
        const { id } = await client.accept(await gateway.invite({ level: 'writer' }));
        const written = openDb(client).comments.insert(text('a', id!));
        const [row] = await Promise.all([written, { client, ring }[closed].close()]);
        expect([row, client.status]).to.deep.equal([text('a', id!), 'closed']);
      }));
  }
});
