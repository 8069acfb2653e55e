import { expect } from 'chai';
import { outbox, type OutboxError } from '../../../src/services/collections/index.ts';
import { MemoryRecords } from '../../../src/services/collections/remote/client-side.ts';
import { givenIdentity } from '../../../src/services/access/client/identity.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf, nextId, restoredTab } from '../../snapshots/world.ts';
import { codeOf } from '../../support/errors.ts';
import { FORKING, JOIN } from '../../support/world.ts';
import { Club, text, type Post } from './club.ts';
import { RawClient } from './raw-client.ts';

const APART = { hasManyFounders: true, config: { settledMs: 0 } };

/** Ends the network, and serves its snapshot. */
async function restore(club: Club, old: Post, bytes: Uint8Array): Promise<Post> {
  old.door.isDown = true;
  club.sim.destroy(old.ring);
  const { tab } = await restoredTab(club.sim, bytes);
  return club.serve(await club.sim.join(JOIN, { tab }));
}

describe('a gateway', () => {
  it('commits nothing under old rules, even before it has heard of the new ones', () =>
    Club.run(async (club, old) => {
      const raw = await RawClient.open(club, old, 'writer');
      const ring = await club.join();
      await club.join();
      await club.sim.sleep(8_000);
      club.sim.freeze(old.ring, 1_500);
      const written = raw.write('comments', 'insert', text('a', raw.id));
      const next = await club.serve(ring, { version: 1, rules: () => [] });
      expect(next.gateway.status).to.equal('serving');
      expect(await written).to.be.oneOf(['closed', 'unreachable']);
      await raw.bye();
      expect([old.gateway.status, old.door.enter, await next.db.comments.get('a')]).to.deep.equal([
        'outdated',
        null,
        undefined,
      ]);
    }));

  it('waits for a review after continueWithout, and keeps removals when the network reunites', () =>
    Club.run(async (club, main) => {
      await club.join();
      const apart = await club.serve(await club.join({ mayContinue: true }));
      const [ann, bob] = [
        await club.admit('writer', { via: [apart] }),
        await club.admit('writer', { via: [apart] }),
      ];
      const invitation = await main.gateway.invite({ level: 'admin' });
      await club.sim.sleep(10_000);
      club.cut(apart.ring);
      await main.gateway.people.remove(ann.id);
      await club.until(() => apart.ring.missing?.canContinue === true, 120_000);
      await club.until(
        () => apart.gateway.status === 'no-majority' && ann.client.status === 'offline',
      );
      await apart.ring.continueWithout();
      await club.until(() => apart.gateway.status === 'needs-review');
      expect(await apart.gateway.people.list(), 'the removed person is back').to.have.length(2);
      expect(apart.door.enter).to.equal(null);
      await apart.gateway.people.remove(bob.id);
      await apart.gateway.resume();
      expect(await (await RawClient.open(club, apart, 'visitor')).accept(invitation)).to.equal(
        'invalid-invitation',
      );
      club.sim.heal();
      await club.until(() => apart.ring.lineage.id === main.ring.lineage.id, 120_000);
      await club.until(() => ann.client.user.isRemoved && bob.client.user.isRemoved, 120_000);
      await club.until(async () => (await main.gateway.people.list()).length === 0, 60_000);
    }));

  it('waits for a review after a restore, and then takes the edits that have waited', () =>
    Club.run(
      async (club, old) => {
        const ann = await club.admit('writer', { offline: true });
        await outbox(ann.client).flush();
        const post = await restore(club, old, await bytesOf(backUp(old.ring)));
        await ann.db.comments.insert(text('a', ann.id));
        await club.sim.sleep(15_000);
        expect([post.gateway.status, post.door.enter, ann.client.status]).to.deep.equal([
          'needs-review',
          null,
          'offline',
        ]);
        expect(await codeOf(post.gateway.connect().then(({ people }) => people.list()))).to.equal(
          'unreachable',
        );
        expect(await post.gateway.resume()).to.deep.equal({ address: club.address });
        await outbox(ann.client).flush();
        expect(await post.db.comments.get('a')).to.include({ who: ann.id });
      },
      {},
      APART,
    ));

  it('hands a client the rows from after the backup, before its copy loses them', () =>
    Club.run(
      async (club, old) => {
        const ann = await club.admit('writer', { offline: true });
        for (const id of ['changed', 'edited']) await ann.db.comments.insert(text(id, ann.id));
        await outbox(ann.client).flush();
        const bytes = await bytesOf(backUp(old.ring));
        await ann.db.comments.update('changed', { text: 'later' });
        await ann.db.comments.insert(text('new', ann.id));
        // The backup does not know Bob, so the gateway refuses his copy.
        const bob = await club.admit('writer', { offline: true });
        await bob.db.comments.close();
        await bob.db.notes.insert(text('note', bob.id));
        const [told, shown]: [unknown[], string[]] = [[], []];
        const onError = (who: string) => (error: unknown) => {
          const { code, collection, rows } = error as OutboxError;
          told.push([
            who,
            code,
            collection,
            rows
              .map(row => row['text'] as string)
              .sort()
              .join(),
          ]);
          if (who === 'ann') told.push(`ann still sees ${shown.at(-1)}`);
        };
        await outbox(ann.client, { onError: onError('ann') }).flush();
        await outbox(bob.client, { onError: onError('bob') }).flush();
        ann.db.comments.where({}).observe(rows => shown.push(rows.map(row => row.text).join()));
        const post = await restore(club, old, bytes);
        await ann.db.comments.update('edited', { text: 'offline' });
        await post.gateway.resume();
        await club.until(() => shown.at(-1) === 'changed,offline');
        await club.sim.sleep(60_000);
        expect(told).to.have.deep.members([
          ['ann', 'restored', 'comments', 'later,new'],
          'ann still sees later,offline,new',
          ['bob', 'restored', 'notes', 'note'],
        ]);
      },
      {},
      APART,
    ));

  for (const isBack of [true, false]) {
    it(`does so after a second restore, if the first one's server is ${isBack ? 'back' : 'gone'}`, () =>
      Club.run(
        async (club, old) => {
          const ann = await club.admit('writer', { offline: true });
          const told: unknown[] = [];
          const onError = (error: unknown): void =>
            void told.push(...(error as OutboxError).rows.map(row => row['text']));
          const box = outbox(ann.client, { onError });
          await box.flush();
          const bytes = await bytesOf(backUp(old.ring));
          const first = await restore(club, old, bytes);
          await first.gateway.resume();
          await ann.db.comments.insert(text('between', ann.id));
          await box.flush();
          await club.sim.sleep(5_000);
          first.door.isDown = true;
          club.sim.close(first.ring);
          const second = await club.serve(
            await club.sim.join(JOIN, await restoredTab(club.sim, bytes)),
          );
          await second.gateway.resume();
          await club.until(() => box.state.status === 'other-network');
          expect(told).to.deep.equal([]);
          await (isBack ? club.sim.reload(first.ring) : box.continueHere());
          await club.until(async () => (await ann.db.comments.where({}).count()) === 0, 120_000);
          expect(told).to.deep.equal(['between']);
        },
        {},
        APART,
      ));
  }

  it('refuses the old address after a move, and keeps the people', () =>
    Club.run(
      async (club, old) => {
        const [keys, records] = [await club.newKeys(), new MemoryRecords()];
        const choices = {
          offline: true,
          identity: async () => ({ ...givenIdentity(keys), records }),
        };
        const before = await club.admit('writer', choices);
        await before.db.comments.insert(text('a', before.id));
        await outbox(before.client).flush();
        const post = await restore(club, old, await bytesOf(backUp(old.ring)));
        const { address } = await post.gateway.resume({ newAddress: true });
        const raw = new RawClient(club, post, keys);
        await raw.hello();
        expect([address === club.address, await raw.bye()]).to.deep.equal([false, 'invalid-proof']);
        await club.sim.sleep(15_000);
        await before.db.comments.insert(text('b', before.id));
        expect(before.client.status).to.equal('offline');
        await before.client.close();
        club.address = address;
        const after = await club.connect({ ...choices, via: [post] });
        await club.until(() => outbox(after.client).state.status === 'other-network');
        expect([after.id, await post.db.comments.get('b')]).to.deep.equal([before.id, undefined]);
        await outbox(after.client).continueHere();
        await outbox(after.client).flush();
        expect(await post.db.comments.where({}).count()).to.equal(2);
      },
      {},
      APART,
    ));

  it("gives no rights to the admins of a second founder's network", () =>
    Club.run(
      async (club, first) => {
        await club.admit('reader');
        club.sim.partition([[nextId(club.sim)]]);
        const second = await club.serve(await club.join());
        const { address, isNew } = await second.gateway.create();
        const { client, keys } = await club.connect({ via: [second], address: () => address });
        await client.accept(await second.gateway.invite({ level: 'admin' }));
        club.sim.heal();
        await club.until(
          () => second.gateway.address === club.address && second.gateway.status === 'serving',
          120_000,
        );
        await club.sim.sleep(10_000);
        expect([
          isNew,
          (await RawClient.open(club, second, keys)).welcome?.user.level,
        ]).to.deep.equal([true, 'visitor']);
        expect(await first.gateway.people.list()).to.have.length(1);
      },
      {},
      { ...APART, join: FORKING },
    ));
});
