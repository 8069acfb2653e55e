import { expect } from 'chai';
import {
  collection,
  live,
  outbox,
  RowsSource,
} from '../../../../src/services/collections/index.ts';
import { codeOf, errorOf } from '../../../support/errors.ts';
import { blobOf, openArchive, withArchive } from '../attachments/archive.ts';
import { admit, idsOf, join, runTeams, TEAMS, teamsOf, teamsWith } from './teams.ts';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe('a group', () => {
  it('is renamed and deleted only by its admins, and takes only its own rows with it', () =>
    runTeams(async (club, post) => {
      const { a, b } = await teamsWith(post, { a: [1, 2], b: [3] });
      const { tasks, remarks, teams } = teamsOf(post);
      await remarks.insert({ id: 'r', team: a, taskId: 'a1' });
      await teams.insertAll([a, b].map(id => ({ id, motto: '' })));
      const [ann, bob] = [await admit(club), await admit(club)];
      await join(post, a, ann, 'admin');
      await join(post, a, bob, 'writer');
      const invitation = await ann.groups.invite(a, { level: 'reader' });
      const calls = [
        bob.groups.rename(a, 'x'),
        bob.groups.delete(a),
        ann.groups.delete(b),
        ann.groups.delete('0'.repeat(24)),
      ];
      expect(await Promise.all(calls.map(call => codeOf(call)))).to.deep.equal(
        upTo(4).map(() => 'denied'),
      );
      await ann.groups.rename(a, 'Garden');
      expect(await bob.groups.list()).to.deep.equal([{ id: a, label: 'Garden', level: 'writer' }]);

      await ann.groups.delete(a);
      expect(await codeOf(bob.tasks.insert({ id: 'late', team: a, due: 1 }))).to.equal('denied');
      expect(await codeOf(bob.client.accept(invitation))).to.equal('invalid-invitation');
      await ann.groups.delete(a); // As after a lost answer.
      await club.until(
        async () => (await teams.where({}).count()) + (await tasks.where({}).count()) === 2,
      );
      const left = [
        await tasks.where({}).all(),
        await remarks.where({}).all(),
        await post.gateway.groups.list(),
      ];
      expect(left.map(idsOf)).to.deep.equal(['b3', '', b]);
    }));

  it('is deleted by another gateway if the first one crashes', () =>
    runTeams(async (club, first) => {
      await club.join();
      const second = await club.serve(await club.join(), TEAMS);
      const { a } = await teamsWith(first, { a: upTo(200), b: [1] });
      for (const _ of upTo(21)) {
        await first.gateway.groups.setLevel(a, (await club.admit('reader')).id, 'reader');
      }
      await club.sim.sleep(10_000);
      const count = () => teamsOf(second).tasks.where({}).count();
      await first.gateway.groups.delete(a);
      for (let left = 201; left === 201;) left = await count();
      club.crash(first);
      await club.sim.sleep(10_000);
      expect(await count(), 'rows that the crash has left').to.be.above(1);
      await club.until(async () => (await count()) === 1, 120_000);
    }));

  it('reports a row outside of it that keeps one of its rows', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [1] });
      const { stars, tasks } = teamsOf(post);
      await stars.insert({ id: 's', taskId: 'a1' });
      await post.gateway.groups.delete(a);
      await club.until(() => post.errors.length > 0);
      expect(post.errors.splice(0)[0]).to.include({ code: 'referenced' });
      await stars.delete('s');
      await post.gateway.close();
      await club.serve(post.ring, TEAMS);
      await club.until(async () => (await tasks.where({}).count()) === 0, 60_000);
    }));

  it("gives back its files, and its creator's quota", () =>
    withArchive(
      async (club, post) => {
        const { client } = await club.admit('admin');
        const { scores } = openArchive(client);
        const attach = async (group: string, seed: number) =>
          scores.insert({
            id: `${seed}`,
            group,
            file: await client.files.add(blobOf(3_000, seed)),
          });
        const [a, b] = [await client.groups.create(), await client.groups.create()];
        await attach(a.id, 1);
        expect(await codeOf(attach(b.id, 2))).to.equal('over-quota');
        await client.groups.delete(a.id);
        await club.until(async () => (await openArchive(post.ring).scores.where({}).count()) === 0);
        await attach(b.id, 3);
      },
      { fileBytes: 4_000 },
    ));
});

describe('a person', () => {
  it('removes itself, unless it is the last admin of other members, and voids no invitation', () =>
    runTeams(async (club, post) => {
      const [ann, bob, cy] = [await admit(club), await admit(club), await admit(club)];
      const { id } = await ann.groups.create();
      const invitation = await ann.groups.invite(id, { level: 'writer', uses: 2 });
      await bob.client.accept(invitation);
      expect(await codeOf(bob.client.people.remove(ann.id))).to.equal('denied');
      expect(await codeOf(ann.client.people.remove(ann.id))).to.equal('last-admin');
      for (const _ of ['once', 'and again']) await bob.client.people.remove(bob.id);
      expect([
        bob.client.user.isRemoved,
        idsOf(await post.gateway.groups.members(id)),
      ]).to.deep.equal([true, ann.id]);
      await cy.client.accept(invitation);
    }));
});

describe('the views of a client', () => {
  for (const offline of [false, true]) {
    it(`lose their rows with the group, and with forget, ${offline ? 'with' : 'without'} a copy`, () =>
      runTeams(async (club, post) => {
        const { a } = await teamsWith(post, { a: [1] });
        const people = [await admit(club, { offline }), await admit(club, { offline })] as const;
        const screens: (() => unknown)[] = [];
        for (const person of people) {
          await join(post, a, person, 'reader');
          const first = live(person.client, async tx => (await person.tasks.in(tx).get('a1'))!.id);
          const list = new RowsSource(person.tasks.where({}).orderBy('due'));
          for (const one of [first, list]) one.listen(() => {});
          screens.push(() => `${first.state.value ?? ''}${idsOf(list.state.rows)}`);
        }
        const shown = (): string => screens.map(read => read()).join();
        await club.until(() => shown() === 'a1a1,a1a1');
        await post.gateway.groups.remove(a, people[0].id);
        await club.until(() => shown() === ',a1a1');
        await people[1].client.forget();
        expect(shown()).to.equal(',');
      }));
  }

  it('lose the edits of the outbox and the user with forget', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [] });
      const { client, tasks } = await admit(club, { offline: true });
      const shown: unknown[] = [null, client.user.level];
      outbox(client).observe(
        ({ pending, rejected }) => (shown[0] = [pending.length, rejected.length]),
      );
      client.on('userchange', () => (shown[1] = client.user.level));
      await tasks.insert({ id: 'denied', team: a, due: 1 });
      await outbox(client).flush();
      post.door.isDown = true;
      await tasks.insert({ id: 'pending', team: a, due: 1 });
      expect(shown[0]).to.deep.equal([1, 1]);
      expect(await client.forget({ force: true })).to.have.length(2);
      expect(shown).to.deep.equal([[0, 0], 'visitor']);
    }));

  it('never take a linearizable read from the copy', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [1] });
      const ann = await admit(club, { offline: true });
      await join(post, a, ann, 'reader');
      await ann.tasks.localRows();
      const [query, options] = [
        ann.tasks.where({}).orderBy('due'),
        { consistency: 'linearizable' },
      ] as const;
      const reads = () => [ann.tasks.get('a1', options), query.page(options), query.count(options)];
      expect((await Promise.all(reads()))[2]).to.equal(1);
      post.door.isDown = true;
      await club.until(() => ann.client.status === 'offline', 60_000);
      for (const code of await Promise.all(reads().map(read => codeOf(read)))) {
        expect(code).to.equal('unreachable');
      }
      expect(await query.count()).to.equal(1);
    }));

  it('get the limit that a write has exceeded at the gateway', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [] });
      const ann = await club.admit('reader');
      await join(post, a, ann, 'writer');
      // This page does not know the index.
      const error = await errorOf(
        collection(ann.client, 'tasks').insert({
          id: 't',
          team: a,
          due: 1,
          title: 'x'.repeat(2_000),
        }),
      );
      expect(error).to.deep.nested.include({ code: 'invalid-row', 'limit.name': 'index-bytes' });
      expect(error.message).to.match(
        /^the key, or the values of an index, are too long: the limit is \d+ bytes$/,
      );
    }));
});
