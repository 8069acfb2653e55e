import { expect } from 'chai';
import * as v from 'valibot';
import { backUp } from '../../../../src/snapshots/index.ts';
import { bytesOf, restoredTab } from '../../../snapshots/world.ts';
import { codeOf } from '../../../support/errors.ts';
import { JOIN } from '../../../support/world.ts';
import { previous } from '../released.ts';
import { admit, idsOf, join, runTeams, TEAMS, teamsWith } from './teams.ts';

describe('the members of a group', () => {
  it('stay removed and demoted when a merge keeps the rows of the other side', () =>
    runTeams(async (club, main) => {
      await club.join();
      const apart = await club.serve(await club.join({ mayContinue: true }), TEAMS);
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

describe('groups beside release 0.9.0', () => {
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
      const tasks = previous.collections.collection(client, 'tasks', { row, offline: true });
      const shows = (ids: string) =>
        club.until(async () => idsOf(await tasks.where({}).all({ optimistic: true })) === ids);
      await client.accept(await post.gateway.invite({ level: 'reader' }));
      await join(post, a, { client }, 'writer');
      await shows('a1');
      await join(post, b, { client }, 'writer');
      await tasks.insert({ id: 'b4', team: b, due: 4 });
      await previous.collections.outbox(client).flush();
      await shows('a1 b2 b4');
      await post.gateway.groups.remove(a, client.user.id!);
      await shows('b2 b4');
    }));
});
