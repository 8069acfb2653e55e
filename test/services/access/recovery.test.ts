import { expect } from 'chai';
import { outbox } from '../../../src/services/collections/index.ts';
import { MemoryRecords } from '../../../src/services/collections/remote/client-side.ts';
import { givenIdentity } from '../../../src/services/access/client/identity.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf, nextId, restoredTab } from '../../snapshots/world.ts';
import { codeOf } from '../../support/errors.ts';
import { JOIN } from '../../support/world.ts';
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
      const apart = await club.serve(await club.join());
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
      APART,
    ));
});
