import { expect } from 'chai';
import { outbox } from '../../../src/services/collections/index.ts';
import { Club, text } from './club.ts';

const FAR = { network: { latency: { type: 'uniform', minMs: 45, maxMs: 55 } } } as const;

describe('a client on a line of 160 kbit/s', () => {
  it('sends a photo and copies large rows without losing its link', () =>
    Club.run(async (club, post) => {
      club.bytesPerMs = 20;
      const { db, id, client } = await club.admit('writer', { offline: true });
      const statuses: string[] = [];
      client.on('statuschange', () => statuses.push(client.status));
      const photo = { id: 'p', who: id, bytes: new Uint8Array(900_000) };
      await db.photos.insert(photo, { timeoutMs: 60_000 });
      let count = 0;
      db.comments.where({}).observe(rows => (count = rows.length));
      for (const key of 'abcde') {
        await post.db.comments.insert(text(key, id, { text: key.repeat(800_000) }));
      }
      await club.sim.sleep(210_000); // The rows take 200 s.
      expect([count, statuses]).to.deep.equal([5, []]);
    }));
});

describe('forty people with one invitation', () => {
  it('are all admitted when they accept it at once, with 100 ms between the peers', () =>
    Club.run(
      async (club, post) => {
        await club.serve(await club.join());
        await club.join();
        await club.sim.sleep(10_000);
        const invitation = await post.gateway.invite({ level: 'writer', uses: 40 });
        const guests = [];
        while (guests.length < 40) {
          guests.push(await club.connect({ via: club.posts.slice(guests.length % 2) }));
        }
        await Promise.all(
          guests.map(async guest => {
            await guest.client.accept(invitation);
            await guest.db.comments.insert(text(guest.id, guest.id));
          }),
        );
        expect(await post.gateway.people.list()).to.have.length(40);
        expect(await post.db.comments.where({}).count()).to.equal(40);
      },
      {},
      FAR,
    ));
});

describe('a client that was offline for long', () => {
  it('commits its 300 edits in their order', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer', { offline: true });
      await db.comments.insert(text('a', id));
      post.door.isDown = true;
      for (let count = 1; count <= 300; count++) {
        await db.comments.update('a', { text: `${count}` });
      }
      await club.sim.sleep(120_000);
      post.door.isDown = false;
      await outbox(client).flush();
      expect((await post.db.comments.get('a'))?.text).to.equal('300');
    }));
});
