import { expect } from 'chai';
import type { Client } from '../../../../src/services/access/client/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { Club, text } from '../club.ts';
import { RawClient } from '../raw-client.ts';
import { admit, idsOf, join, openTeams, runTeams, teamsWith } from './teams.ts';

const groupsCall = (call: object, nonce = 'c'.repeat(32)) => ({ type: 'groups', call, nonce });
const levels = async ({ groups }: Pick<Client, 'groups'>, group: string): Promise<string> =>
  (await groups.members(group))
    .map(({ level }) => level)
    .sort()
    .join(' ');

describe('groups', () => {
  it('are created, joined and left, and the user follows at once', () =>
    runTeams(async club => {
      const [ann, bob] = [await admit(club), await admit(club)];
      const { id } = await ann.groups.create({ label: 'Choir' });
      expect(ann.client.user.groups).to.deep.equal({ [id]: 'admin' });
      const invitation = await ann.groups.invite(id, { level: 'writer', label: 'Tenor' });
      expect(idsOf(await ann.groups.invitations(id))).to.equal(invitation.id);
      const user = { id: bob.id, level: 'reader', isRemoved: false, groups: { [id]: 'writer' } };
      expect(await bob.client.accept(invitation)).to.deep.equal(user);
      expect(await bob.client.accept(invitation), 'a repeated call').to.deep.equal(user);
      expect(await ann.groups.invitations(id)).to.deep.equal([]);
      expect(await bob.groups.list()).to.deep.equal([{ id, label: 'Choir', level: 'writer' }]);
      const member = { id: bob.id, level: 'writer', name: '' };
      expect(await ann.groups.members(id)).to.deep.include({ ...member, label: 'Tenor' });
      expect(await bob.groups.members(id)).to.deep.include({ ...member, label: '' });
      await bob.groups.leave(id);
      await bob.groups.leave(id);
      expect([bob.client.user.groups, await levels(ann, id)]).to.deep.equal([{}, 'admin']);
    }));

  it('refuse all calls of outsiders alike, and those of admins to other members', () =>
    runTeams(async (club, post) => {
      const { own, foreign } = await teamsWith(post, { own: [], foreign: [] });
      const [raw, ann] = [await RawClient.open(club, post, 'writer'), await admit(club)];
      await raw.accept(await post.gateway.groups.invite(own, { level: 'writer' }));
      for (const group of [own, foreign]) await join(post, group, ann, 'reader');
      const terms = { level: 'admin', label: '', uses: 1, expiresInMs: null };
      for (const group of [own, foreign, 'a'.repeat(24)]) {
        for (const call of [
          { type: 'invite', group, ...terms },
          { type: 'invitations', group },
          { type: 'revoke', group, id: group },
          { type: 'setLevel', group, person: raw.id, level: 'admin' },
          { type: 'remove', group, person: ann.id },
          group === own ? { type: 'list', all: true } : { type: 'members', group },
        ]) {
          expect((await raw.call(groupsCall(call))).code, call.type).to.equal('denied');
        }
      }
      const { secret } = await post.gateway.groups.invite(own, { level: 'admin' });
      expect(await raw.accept({ secret: secret.replace(own, foreign) })).to.equal(
        'invalid-invitation',
      );
      expect(await codeOf((await club.connect()).client.groups.create())).to.equal('denied');
    }));

  it('take a repeated call once', () =>
    runTeams(async (club, post) => {
      const [raw, ann] = [await RawClient.open(club, post, 'reader'), await admit(club)];
      const create = groupsCall({ type: 'create', label: '' });
      const { id: group } = (await raw.call(create)).value as { id: string };
      await raw.call(create);
      expect(idsOf(await post.gateway.groups.list())).to.equal(group);
      await join(post, group, ann, 'reader');
      const promote = groupsCall({ type: 'setLevel', group, person: ann.id, level: 'admin' });
      await raw.call(promote);
      await post.gateway.groups.setLevel(group, ann.id, 'writer');
      await raw.call(promote);
      expect(await levels(ann, group)).to.equal('admin writer');
    }));

  it('void the invitations of an admin who is demoted, has left or is removed', () =>
    runTeams(async (club, post) => {
      const [ann, bob] = [await admit(club), await admit(club)];
      const { id } = await ann.groups.create();
      const { groups, people } = post.gateway;
      const losses: ((person: string) => Promise<unknown>)[] = [
        person => groups.setLevel(id, person, 'writer'),
        person =>
          groups.setLevel(id, person, 'writer').then(() => groups.setLevel(id, person, 'admin')),
        person => groups.remove(id, person).then(() => groups.setLevel(id, person, 'admin')),
        person => people.remove(person),
      ];
      for (const lose of losses) {
        const issuer = await admit(club);
        await join(post, id, issuer, 'admin');
        const invitation = await issuer.groups.invite(id, { level: 'admin' });
        await lose(issuer.id);
        expect(await codeOf(bob.client.accept(invitation))).to.equal('invalid-invitation');
        expect(await ann.groups.invitations(id)).to.deep.equal([]);
      }
    }));

  it('let nobody come back with the invitation that admitted them', () =>
    runTeams(async (club, post) => {
      const ann = await admit(club);
      const { id } = await ann.groups.create();
      const losses: ((guest: Client) => Promise<void>)[] = [
        ({ user }) => ann.groups.remove(id, user.id!),
        ({ user }) => ann.groups.setLevel(id, user.id!, 'reader'),
        ({ user }) => post.gateway.people.remove(user.id!),
        ({ device }) => post.gateway.people.removeDevice(device),
      ];
      for (const lose of losses) {
        const invitation = await ann.groups.invite(id, { level: 'writer', uses: 5 });
        const { client } = await club.connect();
        await client.accept(invitation);
        await client.groups.leave(id);
        await client.accept(invitation); // One who has left is not suspect.
        await lose(client);
        const again = (await club.connect()).client.accept(invitation);
        expect(await codeOf(again)).to.equal('invalid-invitation');
      }
    }));

  it('admit a stranger only with newcomers: true', () =>
    runTeams(
      async (club, post) => {
        const { a } = await teamsWith(post, { a: [] });
        const invitation = await post.gateway.groups.invite(a, { level: 'reader' });
        expect(await codeOf((await club.connect()).client.accept(invitation))).to.equal('denied');
        const ann = await admit(club);
        await ann.client.accept(invitation);
        expect(await post.gateway.people.list()).to.have.length(1);
        expect(await codeOf(ann.groups.create()), 'only admins by default').to.equal('denied');
      },
      { groups: {} },
    ));

  it('give a newcomer its groups and its devices, and nothing of the network', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [1] });
      const { client, db } = await club.connect();
      const invitation = await post.gateway.groups.invite(a, { level: 'admin' });
      const { id, level } = await client.accept(invitation, { name: 'Nia' });
      const { tasks } = openTeams(client);
      await tasks.insert({ id: 'new', team: a, due: 2 });
      expect([level, idsOf(await tasks.where({}).all())]).to.deep.equal(['visitor', 'a1 new']);
      const refused = [
        db.comments.where({}).all(),
        db.comments.insert(text('a', id!)),
        client.groups.create(),
        client.people.invite({ level: 'reader' }),
      ];
      expect(await Promise.all(refused.map(codeOf))).to.deep.equal(refused.map(() => 'denied'));
      const second = await club.connect();
      await second.client.accept(await client.people.invite({ person: id! }));
      expect(second.client.user).to.deep.equal(client.user);
      expect((await client.groups.members(a))[0]).to.include({ id, name: 'Nia' });
    }));

  it('stay with a newcomer who accepts an invitation to the network', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [] });
      const [{ client }, ann] = [await club.connect(), await admit(club)];
      const before = await client.accept(await post.gateway.groups.invite(a, { level: 'admin' }));
      const revoked = await post.gateway.invite({ level: 'admin' });
      await post.gateway.people.revoke(revoked.id);
      const refused = [revoked, await post.gateway.invite({ person: ann.id })];
      const codes = await Promise.all(refused.map(each => codeOf(client.accept(each))));
      expect(codes).to.deep.equal(['invalid-invitation', 'already-admitted']);
      const invitation = await post.gateway.invite({ level: 'writer', uses: 2 });
      for (const _ of [1, 2]) {
        expect(await client.accept(invitation)).to.deep.equal({ ...before, level: 'writer' });
      }
      const uses = async () =>
        (await post.gateway.people.invitations()).find(({ id }) => id === invitation.id)?.uses;
      expect(await uses()).to.equal(1);
      await post.gateway.people.remove(before.id!);
      expect(await uses()).to.equal(undefined);
    }));

  it('keep an admin while they have members, and can be repaired if the network removes it', () =>
    runTeams(async (club, post) => {
      const [ann, bob, cy] = [await admit(club), await admit(club), await admit(club)];
      const { id } = await ann.groups.create();
      await join(post, id, bob, 'writer');
      const calls = [
        ann.groups.leave(id),
        ann.groups.setLevel(id, ann.id, 'writer'),
        post.gateway.groups.remove(id, ann.id),
      ];
      expect(await Promise.all(calls.map(codeOf))).to.deep.equal(calls.map(() => 'last-admin'));
      await join(post, id, cy, 'admin');
      const race = await Promise.allSettled([ann.groups.leave(id), cy.groups.leave(id)]);
      expect(race.filter(({ status }) => status === 'fulfilled')).to.have.length(1);
      for (const each of [ann, cy]) await post.gateway.people.remove(each.id);
      expect(await levels(bob, id)).to.equal('writer');
      const { groups } = (await club.admit('admin')).client;
      expect([await groups.list(), idsOf(await groups.list({ all: true }))]).to.deep.equal([
        [],
        id,
      ]);
      await groups.setLevel(id, bob.id, 'admin');
      await bob.groups.leave(id);
      expect(await groups.members(id)).to.deep.equal([]);
    }));

  it('are at most 100 for a person, who reads all of them in one query', () =>
    runTeams(async (club, post) => {
      const ann = await admit(club);
      const ids: string[] = [];
      while (ids.length < 100) ids.push((await ann.groups.create()).id);
      await ann.tasks.insert({ id: 'last', team: ids[99]!, due: 1 });
      expect(idsOf(await ann.tasks.where({}).orderBy('due').all())).to.equal('last');
      const { other } = await teamsWith(post, { other: [] });
      expect(await codeOf(join(post, other, ann, 'reader'))).to.equal('too-large');
      await ann.groups.leave(ids[0]!);
      expect(await codeOf(ann.groups.create()), 'the 101st creation').to.equal('too-large');
      await join(post, other, ann, 'reader');
    }));

  it('say what is wrong with a call', async () => {
    await Club.run(async club => {
      const { groups } = (await club.admit('admin')).client;
      expect(await codeOf(groups.create())).to.equal('unsupported');
      for (const call of [
        groups.members('Choir'),
        groups.invite('a'.repeat(24), { level: 'visitor' as never }),
        groups.invite('a'.repeat(24), undefined as never),
        groups.create({ label: 'x'.repeat(201) }),
      ]) {
        expect(await codeOf(call)).to.equal('invalid-argument');
      }
    });
  });
});
