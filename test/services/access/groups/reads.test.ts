import { expect } from 'chai';
import { givenIdentity } from '../../../../src/services/access/client/identity.ts';
import { live, outbox, Presence } from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { expectWarning } from '../../../support/warnings.ts';
import { Device } from '../copies/device.ts';
import { queryOf, RawClient } from '../raw-client.ts';
import { admit, idsOf, join, openTeams, runTeams, TEAMS, teamsOf, teamsWith } from './teams.ts';

describe('the rows of groups', () => {
  it('are merged in order, counted and paged, also across a change of the groups', () =>
    runTeams(async (club, post) => {
      const { a, b, c } = await teamsWith(post, { a: [1, 4, 7], b: [2, 5, 8], c: [3, 6, 9] });
      const ann = await admit(club);
      const byDue = ann.tasks.where({}).orderBy('due');
      expect([await byDue.all(), await byDue.count()]).to.deep.equal([[], 0]);
      await join(post, a, ann, 'reader');
      const first = await byDue.page({ size: 2 });
      await join(post, b, ann, 'reader');
      const second = await byDue.page({ size: 2, after: first.end });
      expect([idsOf(first.rows), idsOf(second.rows)]).to.deep.equal(['a1 a4', 'b5 a7']);
      expect(idsOf(await byDue.all())).to.equal('a1 b2 a4 b5 a7 b8');
      const counts = [
        {},
        { team: b },
        { team: c },
        { team: { in: [a, c] } },
        { team: { prefix: c.slice(0, 9) } },
        { due: { in: [1, 2, 3] } },
        { due: { from: 5 } },
        { id: 'c3' },
        { id: 'b2' },
      ].map(conditions => ann.tasks.where(conditions).count());
      expect(await Promise.all(counts)).to.deep.equal([6, 3, 0, 3, 0, 2, 3, 0, 1]);
      expect(await ann.tasks.get('c3')).to.equal(undefined);
    }));

  it('are read by a list of keys, whose pages tell nothing of hidden rows', () =>
    runTeams(async (club, post) => {
      const { a, c } = await teamsWith(post, { a: [1], b: [1, 2], c: [1], d: [1] });
      const ann = await admit(club);
      for (const group of [a, c]) await join(post, group, ann, 'reader');
      const keys = { id: { in: ['d1', 'c1', 'b2', 'b1', 'a1', 'none'] } };
      const query = ann.tasks.where(keys);
      const first = await query.page({ size: 1 });
      const second = await query.page({ size: 1, after: first.end });
      expect([idsOf(first.rows), idsOf(second.rows), second.end]).to.deep.equal(['a1', 'c1', null]);
      expect(first.end).not.to.include('b1');
      expect([idsOf(await query.all()), await query.count()]).to.deep.equal(['a1 c1', 2]);
      const shown: unknown[] = [];
      query.observe((rows, { hasMore }) => (shown[0] = `${idsOf(rows)} ${hasMore}`), { size: 2 });
      live(ann.client, tx => ann.tasks.in(tx).where(keys).page({ size: 2 })).subscribe(
        ({ value }) => (shown[1] = value && `${idsOf(value.rows)} ${value.end}`),
      );
      await club.until(() => shown.join() === 'a1 c1 false,a1 c1 null');
      const tagged = () => ann.tasks.where({ tag: 'x' }).all();
      expect(await expectWarning(/declare indexes: .*'tag', 'team'/, tagged)).to.deep.equal([]);
    }));

  it('need the level of the rule in their own group, whatever the level in the network', () =>
    runTeams(async (club, post) => {
      const { a, b } = await teamsWith(post, { a: [1], b: [2] });
      const { remarks, teams } = teamsOf(post);
      await remarks.insertAll([
        { id: 'ra', team: a, taskId: 'a1' },
        { id: 'rb', team: b, taskId: 'b2' },
      ]);
      await teams.insertAll([a, b].map(id => ({ id, motto: id })));
      const boss = await club.admit('admin');
      const app = openTeams(boss.client);
      expect(await app.tasks.where({}).all()).to.deep.equal([]);
      await join(post, a, boss, 'writer');
      expect(idsOf(await app.teams.where({}).all())).to.equal(a);
      await join(post, b, boss, 'reader');
      expect(idsOf(await app.remarks.where({}).all())).to.equal('ra');
    }));

  it('never reach a raw client that names a foreign group, or forges a cursor', () =>
    runTeams(async (club, post) => {
      const { a, secret } = await teamsWith(post, { a: [5], secret: [1, 2, 9] });
      const raw = await RawClient.open(club, post, 'admin');
      await raw.accept(await post.gateway.groups.invite(a, { level: 'admin' }));
      const { end } = await teamsOf(post).tasks.where({ team: secret }).page({ size: 1 });
      for (const conditions of [{}, { team: secret }, { team: { from: '' } }, { id: 'secret1' }]) {
        for (const after of [null, '', end]) {
          await raw.read('tasks', conditions, { after, size: 9 });
        }
        const query = queryOf(conditions);
        await raw.subscribe({ type: 'query', collection: 'tasks', query, size: 9 });
      }
      await raw.subscribe({ type: 'copy', collection: 'tasks' });
      const presence = { type: 'presence', name: `board/${secret}`, member: a };
      expect((await raw.subscribe(presence)).code).to.equal('denied');
      const count = raw.frames.length;
      await teamsOf(post).tasks.update('secret2', { due: 3 });
      await club.sim.sleep(2_000);
      expect(raw.frames.length, 'a hidden change causes no frame').to.equal(count);
      expect(raw.received).to.include('a5').and.not.include('secret').and.not.include(secret);
    }));

  it('enter and leave live queries and copies with the membership, and with their own moves', () =>
    runTeams(async (club, post) => {
      const { a, b, c } = await teamsWith(post, { a: [1], b: [2], c: [3] });
      const people = [await admit(club), await admit(club, { offline: true })];
      const shown = people.map(({ tasks }) => {
        const history: string[] = [];
        const byDue = tasks.where({}).orderBy('due');
        byDue.observe(rows => idsOf(rows) === history.at(-1) || history.push(idsOf(rows)));
        return history;
      });
      const expected: string[] = [];
      const step = async (ids: string, work: () => Promise<unknown>): Promise<void> => {
        await work();
        expected.push(ids);
        await club.until(() => shown.every(history => history.at(-1) === ids));
      };
      const forAll = (work: (one: (typeof people)[0]) => Promise<void>) => () =>
        Promise.all(people.map(work));
      const { tasks } = teamsOf(post);
      await step('', async () => {});
      await step(
        'a1',
        forAll(one => join(post, a, one, 'reader')),
      );
      await step(
        'a1 b2',
        forAll(one => join(post, b, one, 'reader')),
      );
      await step('b2 a1', () => tasks.update('a1', { team: b, due: 4 }));
      await step('b2 c3 a1', () => tasks.update('c3', { team: a }));
      await step('c3 a1', () => tasks.update('b2', { team: c }));
      await step(
        'c3',
        forAll(one => one.groups.leave(b)),
      );
      await step(
        '',
        forAll(one => post.gateway.people.remove(one.id)),
      );
      expect(shown).to.deep.equal([expected, expected]);
    }));

  it('are copied if the group is their key', () =>
    runTeams(async (club, post) => {
      const { a, b, c } = await teamsWith(post, { a: [], b: [], c: [] });
      await teamsOf(post).teams.insertAll([a, b, c].map(id => ({ id, motto: '' })));
      const ann = await admit(club, { offline: true });
      for (const group of [a, b]) await join(post, group, ann, 'admin');
      await ann.teams.delete(a);
      await outbox(ann.client).flush();
      expect(idsOf(await ann.teams.where({}).all({ optimistic: true }))).to.equal(b);
    }));

  it('are not sent again when a copy gains or loses another group, also after a break', () =>
    runTeams(async (club, post) => {
      const many = Array.from({ length: 300 }, (_, due) => due);
      const { large, small } = await teamsWith(post, { large: many, small: [1] });
      const device = await Device.admit(club, post, 'reader');
      await join(post, large, device, 'reader');
      let { tasks } = openTeams(device.client, true);
      const has = (count: number) =>
        club.until(async () => (await tasks.where({}).count({ optimistic: true })) === count);
      const whole = await device.bytesOf(() => has(300));
      const gain = await device.bytesOf(() =>
        join(post, small, device, 'writer').then(() => has(301)),
      );
      const loss = await device.bytesOf(() =>
        device.client.groups.leave(small).then(() => has(300)),
      );
      expect(Math.max(gain, loss)).to.be.below(whole / 10);

      await join(post, small, device, 'writer');
      await has(301);
      device.post = null;
      device.cut();
      await tasks.update('small1', { due: 2 });
      await post.gateway.groups.remove(small, device.id);
      device.post = post;
      device.received.length = 0;
      await device.load(false);
      ({ tasks } = openTeams(device.client, true));
      await outbox(device.client).flush();
      await has(300);
      expect(device.receivedBytes).to.be.below(whole / 4);
      expect(outbox(device.client).state.rejected).to.have.length(1);
      expect(await teamsOf(post).tasks.get('small1')).to.include({ due: 1 });
    }));

  it('leave the disk after a loss, also if no page opens their collection, but not after a gain', () =>
    runTeams(async (club, post) => {
      const { lost, other } = await teamsWith(post, { lost: [1], other: [] });
      const device = await Device.admit(club, post, 'reader');
      const isOnDisk = () => JSON.stringify([...device.disk.records]).includes('lost1');
      const { groups, people } = post.gateway;
      for (const lose of [() => groups.remove(lost, device.id), () => people.remove(device.id)]) {
        await join(post, lost, device, 'reader');
        openTeams(device.client, true);
        await club.until(isOnDisk);
        await device.load(false);
        await join(post, other, device, 'reader');
        await outbox(device.client).flush();
        expect(isOnDisk()).to.equal(true);
        await lose();
        await club.until(() => !isOnDisk());
      }
    }));

  it('leave the disk after a loss, also if only another tab has seen the gain', () =>
    runTeams(async (club, post) => {
      const { lost } = await teamsWith(post, { lost: [1] });
      const device = await Device.admit(club, post, 'reader');
      const isOnDisk = () => JSON.stringify([...device.disk.records]).includes('lost1');
      await outbox(device.client).flush();
      device.post = null;
      device.cut();

      const { keys } = device;
      const identity = async () => ({ ...givenIdentity(keys), records: device.disk });
      const otherTab = await club.connect({ keys, identity });
      await join(post, lost, otherTab, 'reader');
      openTeams(otherTab.client, true);
      await club.until(isOnDisk);
      await outbox(otherTab.client).flush();
      await otherTab.client.close();
      await post.gateway.groups.remove(lost, device.id);

      device.post = post;
      await club.until(() => !isOnDisk());
    }));

  it('are not sent by a gateway that has not heard of the removal yet', () =>
    runTeams(async (club, post) => {
      const { a, b } = await teamsWith(post, { a: [1], b: [2] });
      const other = await club.serve(await club.join(), TEAMS);
      await club.join();
      await club.sim.sleep(8_000);
      const raw = await RawClient.open(club, post, 'reader');
      for (const group of [a, b]) {
        await raw.accept(await post.gateway.groups.invite(group, { level: 'writer' }));
      }
      await raw.subscribe({ type: 'copy', collection: 'tasks' });
      club.sim.freeze(post.ring, 4_000);
      await other.gateway.groups.remove(a, raw.id);
      await teamsOf(other).tasks.insert({ id: 'later', team: a, due: 0 });
      const [read, written] = [
        raw.read('tasks'),
        raw.write('tasks', 'insert', { id: 'mine', team: a, due: 0 }),
      ];
      expect([idsOf((await read).items as never), await written]).to.deep.equal(['b2', 'denied']);
      await club.sim.sleep(3_000);
      expect(raw.received).not.to.include('later');
    }));

  it('have a presence that only members see', () =>
    runTeams(async (club, post) => {
      const { a } = await teamsWith(post, { a: [] });
      const [ann, bob] = [await admit(club), await admit(club)];
      const [here, there] = [ann, bob].map(({ client }) => {
        const presence = new Presence(client, `board/${a}`, null);
        presence.observe(() => {});
        return presence;
      }) as [Presence<null>, Presence<null>];
      await join(post, a, ann, 'reader');
      await club.sim.sleep(1_000);
      expect([here.others, there.others]).to.deep.equal([[], []]);
      await join(post, a, bob, 'reader');
      await club.until(() => here.others[0]?.user === bob.id && there.others[0]?.user === ann.id);
      await post.gateway.groups.remove(a, bob.id);
      await club.until(() => here.others.length + there.others.length === 0);
      expect(await codeOf(bob.groups.members(a))).to.equal('denied');
    }));
});
