import { expect } from 'chai';
import * as v from 'valibot';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';
import type { Club, Post } from '../club.ts';
import { RawClient } from '../raw-client.ts';
import { runTeams, teamsOf, teamsWith } from './teams.ts';

/** An admin of the network, with a level in each group that is named after it. */
async function setUp(club: Club, post: Post) {
  const ids = await teamsWith(post, { admin: [1, 2], writer: [1], reader: [1], foreign: [1] });
  const raw = await RawClient.open(club, post, 'admin');
  for (const level of ['admin', 'writer', 'reader'] as const) {
    await raw.accept(await post.gateway.groups.invite(ids[level], { level }));
  }
  const update = (id: string, changes: object) => raw.write('tasks', 'update', { id, changes });
  return { ...ids, raw, update };
}

async function inTurn(writes: readonly (() => Promise<string>)[]): Promise<string[]> {
  const codes: string[] = [];
  for (const write of writes) codes.push(await write());
  return codes;
}

describe('a write in a group', () => {
  it('needs the level in the group of the row or the argument', () =>
    runTeams(async (club, post) => {
      const { raw, update, ...ids } = await setUp(club, post);
      const expected = {
        admin: ['committed', 'committed', 'committed', 'committed'],
        writer: ['committed', 'committed', 'committed', 'denied'],
        reader: ['denied', 'denied', 'denied', 'denied'],
        foreign: ['denied', 'not-found', 'denied', 'committed'],
      };
      for (const [name, team] of Object.entries(ids)) {
        const codes = await inTurn([
          () => raw.write('tasks', 'insert', { id: `new ${name}`, team, due: 0 }),
          () => update(`${name}1`, { due: 7 }),
          () => raw.write('teams', 'remark', { id: name, team, taskId: `new ${name}` }),
          () => raw.write('tasks', 'delete', { id: `${name}1` }),
        ]);
        expect(codes, name).to.deep.equal(expected[name as keyof typeof expected]);
      }
      expect(await teamsOf(post).tasks.get('foreign1')).to.include({ due: 1 });
      for (const team of ['', 'constructor', '__proto__']) {
        expect(await raw.write('tasks', 'insert', { id: 'x', team, due: 0 })).to.equal('denied');
        expect(await raw.write('teams', 'remark', { id: 'x', team, taskId: 'admin2' })).to.equal(
          'denied',
        );
      }
    }));

  it('moves a row only with delete here and insert there, and changes no more than an update could', () =>
    runTeams(async (club, post) => {
      const { raw, update, admin, writer, reader, foreign } = await setUp(club, post);
      const codes = await inTurn([
        () => update('admin1', { team: foreign }),
        () => update('admin1', { team: reader }),
        () => update('writer1', { team: admin }),
        () => raw.write('tasks', 'put', { id: 'writer1', team: admin, due: 1 }),
        () => raw.write('tasks', 'put', { id: 'foreign1', team: admin, due: 1 }),
        () => update('admin1', { team: writer, title: 'changed' }),
        () => update('admin1', { team: writer }),
      ]);
      expect(codes.join(' ')).to.equal('denied denied denied denied duplicate denied committed');
    }));

  it('refers only to rows of its own group, also in an action', () =>
    runTeams(async (club, post) => {
      const { raw, update, admin, writer } = await setUp(club, post);
      const note = (taskId: string, team = admin) => ({ id: 'note', team, taskId });
      const codes = await inTurn([
        () => raw.write('remarks', 'insert', note('foreign1')),
        () => raw.write('remarks', 'insert', note('writer1')),
        () => raw.write('teams', 'remark', note('foreign1')),
        () => raw.write('stars', 'insert', { id: 'star', taskId: 'foreign1' }),
        () => raw.write('stars', 'insert', { id: 'star', taskId: 'reader1' }),
        () => raw.write('remarks', 'insert', note('admin1')),
        () => update('admin1', { team: writer }),
      ]);
      expect(codes.join(' ')).to.equal(
        'not-found not-found not-found not-found committed committed referenced',
      );
      expect(post.errors.splice(0), "the action's mistake is reported").to.have.length(1);
      await post.gateway.groups.setLevel(writer, raw.id, 'admin');
      expect(await raw.write('teams', 'move', note('admin1', writer))).to.equal('committed');
    }));

  it('changes no row of another group by a cascade, or by an action that trusts an id', () =>
    runTeams(async (club, post) => {
      const { raw, admin } = await setUp(club, post);
      const { tasks, tags } = teamsOf(post);
      for (const [taskId, spoiled, cascaded] of [
        ['foreign1', 'denied', 'referenced'],
        ['reader1', 'denied', 'committed'],
        ['writer1', 'committed', 'committed'],
      ] as const) {
        await tags.insert({ id: taskId });
        await tasks.update(taskId, { tag: taskId });
        for (const id of ['update', 'insert', 'delete']) {
          expect(await raw.write('teams', 'spoil', { id, team: admin, taskId }), id).to.equal(
            spoiled,
          );
        }
        expect(await raw.write('tags', 'delete', { id: taskId })).to.equal(cascaded);
      }
      expect(await tasks.get('foreign1')).to.include({ due: 1 });
    }));

  it('learns nothing of the unique values of another group', () =>
    runTeams(async (club, post) => {
      const { raw, admin, foreign } = await setUp(club, post);
      await teamsOf(post).tasks.update('foreign1', { title: 'taken' });
      const insert = (id: string, team: string) =>
        raw.write('tasks', 'insert', { id, team, due: 0, title: 'taken' });
      expect([await insert('a', foreign), await insert('b', admin)]).to.deep.equal([
        'denied',
        'committed',
      ]);
    }));
});

describe('a rule with a group', () => {
  it('is refused if it could not keep the groups apart', () =>
    runTeams(async (_, { ring }) => {
      const row = v.object({ id: v.string(), team: v.string(), code: v.string() });
      const refusal = async (name: string, options: object, more: object = {}): Promise<string> => {
        const rows = collection(ring, name, { row, ...options });
        const work = async () => serve(ring, { rules: [allow(rows, { group: 'team', ...more })] });
        return work().then(String, String);
      };
      const indexes = { byTeam: ['team'] };
      expect(await refusal('a', {})).to.include('an index must begin with it');
      expect(await refusal('b', { indexes, unique: { code: ['code'] } })).to.include(
        'unique index by code must include it',
      );
      expect(await refusal('c', { indexes }, { read: 'visitor' })).to.include('read must be');
      for (const groups of [{ create: 'visitor' }, { newcomer: true }, { newcomers: 1 }, null]) {
        const call = serve(ring, { rules: [], groups: groups as never });
        expect(await codeOf(call)).to.equal('invalid-argument');
      }
    }));
});
