import { expect } from 'chai';
import * as v from 'valibot';
import { AccessError, allow, Refusal, serve } from '../../../src/services/access/gateway/index.ts';
import {
  collection,
  outbox,
  Presence,
  sql,
  UndoManager,
} from '../../../src/services/collections/index.ts';
import type { PartitionStore } from '../../../src/services/collections/index.ts';
import { codeOf, errorOf } from '../../support/errors.ts';
import { Club, openDb, rulesOf, text, wish } from './club.ts';

const ids = (rows: readonly { id: string }[]): string[] => rows.map(({ id }) => id);

for (const offline of [false, true]) {
  describe(`a client with ${offline ? 'offline' : 'plain'} collections`, () => {
    it('writes, reads, pages and counts as a peer does', () =>
      Club.run(async (club, post) => {
        const { db, id, client } = await club.admit('writer', { offline });
        expect(await db.comments.insert(text('a', id, { tag: 't' }))).to.deep.equal(
          text('a', id, { tag: 't' }),
        );
        await Promise.all(['b', 'c', 'd'].map(key => db.comments.put(text(key, id))));
        expect(await db.comments.update('a', { text: 'new', tag: undefined })).to.deep.equal(
          text('a', id, { text: 'new' }),
        );
        expect([await db.comments.delete('d'), await db.comments.delete('d')]).to.deep.equal([
          true,
          false,
        ]);
        await outbox(client).flush();
        expect(await post.db.comments.get('a')).to.deep.equal(text('a', id, { text: 'new' }));
        expect(await db.comments.where({}).count()).to.equal(3);
        const first = await db.comments.where({}).page({ size: 2 });
        const second = await db.comments.where({}).page({ size: 2, after: first.end });
        expect([ids(first.rows), ids(second.rows), second.end]).to.deep.equal([
          ['a', 'b'],
          ['c'],
          null,
        ]);
        expect(ids(await db.comments.where({ id: { from: 'b' } }).all())).to.deep.equal(['b', 'c']);
      }));

    it('shows its writes at once and without a gap, and follows those of others', () =>
      Club.run(async (club, post) => {
        const { db, id } = await club.admit('writer', { offline });
        const drawings: string[] = [];
        db.comments.where({}).observe(
          (rows, { pending, isLocal }) => {
            // A copy may be shown before the client is online. It is drawn again then.
            if (isLocal && drawings.length === 0) return;
            drawings.push(`${ids(rows).join('')}/${pending.size}`);
          },
          { optimistic: true },
        );
        await club.sim.sleep(1_000);
        await db.comments.insert(text('a', id));
        await club.sim.sleep(1_000);
        await post.db.comments.insert(text('b', 'peer'));
        await club.sim.sleep(1_000);
        await post.db.comments.delete('a');
        await club.sim.sleep(1_000);
        expect(drawings).to.deep.equal(['/0', 'a/1', 'a/0', 'ab/0', 'b/0']);
      }));

    it('runs actions at the gateway, and passes on only the text of a Refusal', () =>
      Club.run(async (club, post) => {
        await post.db.secrets.insert(text('s', 'peer', { text: 'swordfish' }));
        const [ann, bob] = [
          await club.admit('writer', { offline }),
          await club.admit('writer', { offline }),
        ];
        await ann.db.club.book(wish('a', 1, 3)).committed;
        const refusal = await errorOf(bob.db.club.book(wish('b', 2, 4)).committed);
        expect(refusal)
          .to.be.instanceOf(Refusal)
          .and.include({ code: 'refused', message: 'Taken' });
        const failure = await errorOf(bob.db.club.crash().committed);
        expect(failure).to.be.instanceOf(AccessError).and.include({ code: 'failed' });
        expect(failure.message).not.to.contain('swordfish');
        expect(String(post.errors.splice(0))).to.contain('swordfish');
        expect(outbox(bob.client).state.rejected.map(({ error }) => error.code)).to.deep.equal([
          'refused',
          'failed',
        ]);
        expect(await bob.db.bookings.where({ room: 'A' }).all()).to.deep.equal([
          { ...wish('a', 1, 3), who: ann.id },
        ]);
      }));

    it('gets rows when it is admitted, only those of its scope, and no more after its removal', () =>
      Club.run(async (club, post) => {
        const ann = await club.connect({ offline });
        const seen: unknown[] = [];
        ann.db.notes.where({}).observe(rows => seen.push(ids(rows)), {
          onError: error => seen.push((error as AccessError).code),
        });
        await club.sim.sleep(1_000);
        await ann.client.accept(await post.gateway.invite({ level: 'reader' }));
        await club.sim.sleep(1_000);
        await post.db.notes.insert(text('other', 'peer'));
        await post.db.notes.insert(text('mine', ann.id));
        await club.sim.sleep(1_000);
        await post.gateway.people.remove(ann.id);
        await post.db.notes.insert(text('late', ann.id));
        await club.sim.sleep(5_000);
        expect(seen).to.deep.equal(['denied', [], ['mine'], 'denied']);
        expect(ann.client.user).to.deep.equal({
          id: ann.id,
          level: 'visitor',
          isRemoved: true,
          groups: {},
        });
        expect(outbox(ann.client).state).to.include({ status: 'online', error: null });
        expect(await codeOf(ann.db.club.book(wish('a', 1, 2)).committed)).to.equal('denied');
      }));

    it('moves to another gateway, with its writes and its queries', () =>
      Club.run(async (club, first) => {
        const second = await club.serve(await club.join());
        await club.join();
        await club.sim.sleep(5_000);
        const { db, id, client } = await club.admit('writer', { offline });
        let shown: string[] = [];
        db.comments.where({}).observe(rows => (shown = ids(rows)));
        await db.comments.insert(text('a', id));
        await outbox(client).flush();
        await club.until(() => shown.join('') === 'a'); // A query without its first rows would report the crash.
        const written = db.comments.insert(text('b', id));
        await club.sim.sleep(15);
        club.crash(first);
        await written;
        await outbox(client).flush();
        await second.db.comments.insert(text('c', id));
        await club.until(() => shown.join('') === 'abc');
        expect(outbox(client).state.rejected).to.deep.equal([]);
      }));

    it('refuses what needs a ring', () =>
      Club.run(async club => {
        const { db, id, client } = await club.admit('admin', { offline });
        const calls = {
          transaction: () => client.transaction(),
          insertAll: () => db.comments.insertAll([text('a', id)]),
          clear: () => db.comments.clear(),
          ready: () => db.comments.ready(),
          rebuild: () => db.comments.rebuild(),
          update: () => db.comments.update('a', row => row),
          undo: () => new UndoManager(client).transaction(async () => {}),
        };
        for (const [name, call] of Object.entries(calls)) {
          expect(await codeOf(call), name).to.equal('unsupported');
        }
        const select = () => sql`SELECT id FROM ${db.comments}`;
        expect(await codeOf(select)).to.equal(offline ? 'no error' : 'unsupported');
      }));
  });
}

describe('a client', () => {
  it('shows its copy and keeps its edits while no gateway serves', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer', { offline: true });
      await db.comments.insert(text('a', id));
      await outbox(client).flush();
      await post.gateway.close();
      await club.until(() => outbox(client).state.status === 'offline');
      await db.comments.update('a', { text: 'edited' });
      expect(await db.comments.get('a', { optimistic: true })).to.include({ text: 'edited' });
      expect([client.status, await codeOf(db.photos.get('p'))]).to.deep.equal([
        'offline',
        'unreachable',
      ]);
      await club.serve(post.ring);
      await outbox(client).flush();
      expect(await post.db.comments.get('a')).to.include({ text: 'edited' });
    }));

  it('stores and reads rows that need several frames, but only by their keys', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer');
      const photo = { id: 'p', who: id, bytes: new Uint8Array(900_000).fill(7) };
      await db.photos.insert(photo);
      expect((await db.photos.get('p'))?.bytes.every(byte => byte === 7)).to.equal(true);
      expect(await codeOf(db.photos.where({}).count())).to.equal('denied');
      const copy = collection(client, 'photos', { row: db.photos.row, offline: true });
      expect((await errorOf(copy.localRows())).message).to.contain('without list: false');
      for (const key of 'abc') {
        await post.db.comments.insert(text(key, id, { text: key.repeat(800_000) }));
      }
      expect(ids(await db.comments.where({}).all())).to.deep.equal(['a', 'b', 'c']);
    }));

  it("has its input validated once at the gateway, with the client's generated defaults", () => {
    let count = 0;
    const row = v.object({
      id: v.optional(v.string(), () => `id${count++}`),
      at: v.pipe(v.date(), v.transform(Number)),
    });
    const events = (store: PartitionStore) => collection(store, 'events', { row });
    return Club.run(async (club, post) => {
      const gateway = await serve(post.ring, {
        rules: [allow(events(post.ring), { read: 'reader', insert: 'reader' })],
      });
      const client = await gateway.connect();
      await client.accept(await gateway.invite({ level: 'reader' }));
      const stored = await events(client).insert({ at: new Date(5) });
      expect(await events(post.ring).where({}).all()).to.deep.equal([{ id: stored.id, at: 5 }]);
      expect(await codeOf(events(client).insert({ id: '\ud800', at: new Date(5) }))).to.match(
        /^invalid-/,
      );
      await club.sim.sleep(1_000);
      expect(client.status).to.equal('online');
    });
  });

  it('keeps its identity and its outbox in a simulated tab across a reload', () =>
    Club.run(async (club, post) => {
      const before = await post.gateway.connect({ device: 'second' });
      const { id } = await before.accept(await post.gateway.invite({ level: 'writer' }));
      expect((await post.gateway.connect()).user.id).to.equal(null);
      await openDb(before).club.book(wish('a', 1, 2)).saved;
      const ring = await club.sim.reload(post.ring);
      const after = await (
        await serve(ring, { rules: rulesOf(openDb(ring)) })
      ).connect({ device: 'second' });
      const db = openDb(after);
      await outbox(after).flush();
      expect(await db.bookings.get('a')).to.include({ who: id });
    }));

  it('sees who is present at all gateways, with the ids that these vouch for', () =>
    Club.run(async (club, first) => {
      const second = await club.serve(await club.join());
      const [ann, bob] = [
        await club.admit('reader', { via: [first] }),
        await club.admit('reader', { via: [second] }),
      ];
      const visitor = await club.connect();
      const [hers, his, theirs] = [ann, bob, visitor].map(
        ({ client }, at) => new Presence(client, 'club', { at, user: 'forged' }),
      );
      for (const presence of [hers, his, theirs]) presence?.observe(() => {});
      his?.point({ x: 1, y: 2 });
      await club.sim.sleep(2_000);
      expect(hers?.others).to.have.length(1);
      expect(hers?.others[0]).to.deep.include({
        user: bob.id,
        state: { at: 1, user: 'forged' },
        pointer: { x: 1, y: 2 },
      });
      expect([his?.others[0]?.user, theirs?.others]).to.deep.equal([ann.id, []]);
      expect(await codeOf(() => his?.set({ at: 1, user: 'x'.repeat(2_000) }))).to.equal(
        'invalid-argument',
      );
      await first.gateway.people.remove(bob.id);
      await club.sim.sleep(2_000);
      expect([hers?.others, his?.others]).to.deep.equal([[], []]);
    }));

  it('waits for a gateway of its version, and is told when it is older', () =>
    Club.run(async (club, old) => {
      const [older, newer] = [await club.admit('writer'), await club.connect({ version: 1 })];
      expect([newer.client.status, (newer.client.error as AccessError).code]).to.deep.equal([
        'offline',
        'not-serving',
      ]);
      let count = 0;
      older.client.on('outdated', () => count++);
      await club.serve(old.ring, { version: 1 });
      await club.until(() => newer.client.status === 'online' && older.client.isOutdated);
      expect([old.gateway.status, count, newer.client.isOutdated]).to.deep.equal([
        'outdated',
        1,
        false,
      ]);
      await older.db.comments.insert(text('a', older.id));
    }));
});
