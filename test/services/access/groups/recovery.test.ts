import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { gunzipSync } from 'node:zlib';
import { expect } from 'chai';
import * as v from 'valibot';
import type { openClient } from '../../../../src/services/access/client/client.ts';
import {
  namesOf,
  ROOT_KEY,
  withChange,
  type Root,
} from '../../../../src/services/access/gateway/records.ts';
import type { serveWith } from '../../../../src/services/access/gateway/serve.ts';
import type { collection, outbox } from '../../../../src/services/collections/index.ts';
import { backUp } from '../../../../src/snapshots/index.ts';
import { bytesOf, restoredTab } from '../../../snapshots/world.ts';
import { codeOf } from '../../../support/errors.ts';
import { JOIN } from '../../../support/world.ts';
import type { Post } from '../club.ts';
import { admit, idsOf, join, runTeams, TEAMS, teamsWith } from './teams.ts';

describe('the members of a group', () => {
  it('stay removed and demoted when a merge keeps the rows of the other side', () =>
    runTeams(async (club, main) => {
      await club.join();
      const apart = await club.serve(await club.join(), TEAMS);
      const { a } = await teamsWith(main, { a: [] });
      const people = [await admit(club), await admit(club), await admit(club)] as const;
      for (const person of people) await join(main, a, person, 'writer');
      await club.sim.sleep(10_000);
      club.cut(apart.ring);
      await club.until(() => apart.ring.missing?.canContinue === true, 120_000);
      await apart.ring.continueWithout();
      await club.until(() => apart.gateway.status === 'needs-review');
      await apart.gateway.groups.remove(a, people[0].id);
      await apart.gateway.groups.setLevel(a, people[1].id, 'reader');
      for (const { id } of people) await main.gateway.groups.setLevel(a, id, 'admin');
      club.sim.heal();
      const levels = () => people.map(({ client }) => client.user.groups[a]).join();
      await club.until(() => levels() === ',reader,admin', 120_000);
      await club.until(async () => (await main.gateway.groups.members(a)).length === 2);
      await main.gateway.groups.setLevel(a, people[1].id, 'writer');
      await club.until(() => levels() === ',writer,admin');
    }));

  it('are reviewed after a restore, which voids their invitations', () =>
    runTeams(
      async (club, old) => {
        const { a } = await teamsWith(old, { a: [1] });
        const [ann, bob] = [await admit(club), await admit(club)];
        for (const person of [ann, bob]) await join(old, a, person, 'admin');
        const invitation = await ann.groups.invite(a, { level: 'admin' });
        const bytes = await bytesOf(backUp(old.ring));
        await ann.groups.remove(a, bob.id);
        old.door.isDown = true;
        club.sim.destroy(old.ring);
        const { tab } = await restoredTab(club.sim, bytes);
        const { gateway } = await club.serve(await club.sim.join(JOIN, { tab }), TEAMS);
        expect(gateway.status).to.equal('needs-review');
        expect(idsOf(await gateway.groups.members(a))).to.include(bob.id);
        await gateway.groups.remove(a, bob.id);
        await club.until(() => [ann, bob].every(({ client }) => client.status === 'offline'));
        await gateway.resume();
        await club.until(() => [ann, bob].every(({ client }) => client.status === 'online'));
        expect(await codeOf(bob.client.accept(invitation))).to.equal('invalid-invitation');
        const counts = [ann, bob].map(({ tasks }) => tasks.where({}).count());
        expect(await Promise.all(counts)).to.deep.equal([1, 0]);
      },
      {},
      { hasManyFounders: true, config: { settledMs: 0 } },
    ));
});

const script = gunzipSync(
  readFileSync(new URL('../../../system/releases/10975ca3-access.js.gz', import.meta.url)),
);
const previous = runInThisContext(`(() => {${script.toString()}; return released})()`) as {
  openClient: typeof openClient;
  serveWith: typeof serveWith;
  collection: typeof collection;
  outbox: typeof outbox;
};

describe('groups beside release 10975ca3', () => {
  it('give its client the right rows', () =>
    runTeams(async (club, post) => {
      const { a, b } = await teamsWith(post, { a: [1], b: [2], c: [3] });
      const client = await previous.openClient(
        { keys: await club.newKeys() },
        {
          network: 'club',
          version: 0,
          address: () => club.address,
          environment: club.environment,
          dialer: async () => ({ dial: async () => club.dial(post), close: () => {} }),
        },
      );
      const row = v.object({ id: v.string(), team: v.string(), due: v.number() });
      const tasks = previous.collection(client, 'tasks', { row, offline: true });
      const shows = (ids: string) =>
        club.until(async () => idsOf(await tasks.where({}).all({ optimistic: true })) === ids);
      await client.accept(await post.gateway.invite({ level: 'reader' }));
      await join(post, a, { client }, 'writer');
      await shows('a1');
      await join(post, b, { client }, 'writer');
      await tasks.insert({ id: 'b4', team: b, due: 4 });
      await previous.outbox(client).flush();
      await shows('a1 b2 b4');
      await post.gateway.groups.remove(a, client.user.id!);
      await shows('b2 b4');
    }));

  it('get nothing from its gateway, whose removals hold for them', () =>
    runTeams(async (club, post) => {
      const ring = await club.join();
      const door: Post['door'] = { enter: null, isDown: false };
      const gateway = await previous.serveWith(
        ring,
        { rules: [] },
        { acceptor: () => enter => ((door.enter = enter), () => {}) },
      );
      const via = [{ ...post, ring, door, gateway }];
      const { a } = await teamsWith(post, { a: [1] });
      const invitation = await post.gateway.groups.invite(a, { level: 'admin', uses: 2 });
      const here = await club.connect();
      await here.client.accept(invitation);
      const there = await club.connect({ keys: here.keys, via });
      expect(there.client.user).to.deep.equal({ ...here.client.user, groups: {} });
      expect(await codeOf(there.client.groups.list())).to.equal('unsupported');
      expect(there.client.status).to.equal('online');
      expect(await post.gateway.people.invitations(), 'what it could admit with').to.deep.equal([]);
      // All that its removal writes about a person: it knows no memberships.
      const root = (await ring.get<Root>(ROOT_KEY))!;
      await ring.partition(namesOf(root).removals(here.id)).put(here.id, true);
      await ring.put(ROOT_KEY, withChange(root, here.id));
      expect(await post.gateway.groups.members(a)).to.deep.equal([]);
      await club.until(() => here.client.user.groups[a] === undefined);
    }));
});
