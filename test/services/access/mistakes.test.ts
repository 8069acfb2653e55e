import { expect } from 'chai';
import * as v from 'valibot';
import { allow, serve, type CollectionRules } from '../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { codeOf } from '../../support/errors.ts';
import { Club, wish } from './club.ts';

function boardOf(store: PartitionStore) {
  const tasks = collection(store, 'tasks', { indexes: { byTitle: ['title'] } });
  const board = actions(store, 'board', {
    archive: (tx, project: string) => tasks.in(tx).where({ project }).all(),
    forgetful: (_tx, id: string) => tasks.put({ id }),
    hang: (_tx, _args: null) => new Promise(() => {}),
    /** The gateway meets these limits, and the client does not. */
    async exceed(tx, limit: string) {
      const put = (row: object) => tasks.in(tx).put({ id: 'a', ...row });
      if (limit === 'row') await put({ text: 'x'.repeat(1_200_000) });
      if (limit === 'index') await put({ title: 'x'.repeat(2_000) });
      if (limit === 'depth') {
        await put({ tree: JSON.parse(`${'['.repeat(99)}${']'.repeat(99)}`) as unknown });
      }
      for (const id of 'abcde') await put({ id, text: 'x'.repeat(1_000_000) });
    },
  });
  return { tasks, board };
}

function rules(_: unknown, ring: PartitionStore) {
  const { tasks, board } = boardOf(ring);
  const terms = { call: 'writer', accepts: v.any() } as const;
  return [
    allow(tasks, { read: 'reader', insert: 'writer' }),
    allow(board.archive, terms),
    allow(board.forgetful, terms),
    allow(board.hang, terms),
    allow(board.exceed, terms),
  ];
}

const messageOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'no error',
    (error: Error) => error.message,
  );

describe("a gateway's onError", () => {
  it('gets the real error of an action once, and the client a fixed text', () =>
    Club.run(
      async (club, { errors }) => {
        const { board } = boardOf((await club.admit('writer')).client);
        expect(await messageOf(board.archive('garden').committed)).not.to.contain('project');
        expect(errors).to.have.length(1);
        expect(String(errors.pop())).to.contain('project');
      },
      { rules },
    ));

  it('hears of a write without in(tx), also as the first statement of an action', () =>
    Club.run(
      async (club, { errors, ring }) => {
        const { board } = boardOf((await club.admit('writer')).client);
        expect(await codeOf(board.forgetful('a').committed)).to.equal('invalid-argument');
        expect(String(errors.pop())).to.contain('in(tx)');
        expect(await boardOf(ring).tasks.get('a')).to.equal(undefined);
      },
      { rules },
    ));

  it('is not needed for an action that cannot be saved, whose caller awaits only the commit', () =>
    Club.run(
      async club => {
        const { board } = boardOf((await club.admit('writer')).client);
        expect(await messageOf(board.archive('x'.repeat(1_700_000)).committed)).to.contain('1.5');
        await club.sim.sleep(1_000); // An unhandled rejection of `saved` would fail the test by now.
      },
      { rules },
    ));

  it('hears once of an action that keeps timing out', () =>
    Club.run(
      async (club, { errors }) => {
        const { client } = await club.admit('writer');
        outbox(client, { onError: () => {} });
        boardOf(client).board.hang(null);
        await club.sim.sleep(130_000);
        expect(errors.splice(0).map(error => (error as { code: string }).code)).to.deep.equal([
          'timeout',
        ]);
      },
      { rules },
    ));

  it('gets no refusal and no denial', () =>
    Club.run(async (club, { errors }) => {
      const [writer, reader] = [await club.admit('writer'), await club.admit('reader')];
      await writer.db.club.book(wish('a', 1, 2)).committed;
      const codes = [writer, reader].map(({ db }) =>
        codeOf(db.club.book(wish('b', 1, 2)).committed),
      );
      expect([await Promise.all(codes), errors]).to.deep.equal([['refused', 'denied'], []]);
    }));
});

describe('an error at a limit', () => {
  it('names the limit', () =>
    Club.run(
      async (club, { errors }) => {
        const { tasks, board } = boardOf((await club.admit('writer')).client);
        const cases: [() => Promise<unknown>, RegExp][] = [
          [() => tasks.insert({ id: 'a', text: 'x'.repeat(1_200_000) }), /the limit is 1 MiB/],
          [() => board.exceed('row').committed, /too large: the limit is 1 MiB/],
          [() => board.exceed('index').committed, /too long: the limit is \d+ bytes/],
          [() => board.exceed('depth').committed, /too deeply: the limit is \d+ levels/],
          [() => board.exceed('action').committed, /too much: the limit is 4 MiB/],
          [() => board.exceed('x'.repeat(2_200_000)).committed, /at most 1.5 MiB/],
        ];
        for (const [call, text] of cases) expect(await messageOf(call())).to.match(text);
        expect(errors.splice(0)).to.have.length(4);
      },
      { rules },
    ));
});

describe('serve', () => {
  it("refuses a level that lets a writer put rows into another person's scope", () =>
    Club.run(async (_, { ring }) => {
      type Rules = CollectionRules<{ id: string; to: string; from: string }>;
      const row = v.object({ id: v.string(), to: v.string(), from: v.string() });
      const read: Rules['read'] = ({ user }) => ({ to: user.id });
      const all: Record<string, Rules> = {
        inserts: { read, insert: 'writer' },
        updates: { read, insert: () => true, update: 'reader' },
        author: { read, insert: 'writer', author: 'from' },
        functions: { read, insert: () => true, update: () => true, delete: 'writer' },
        admins: { read, insert: 'admin' },
        shared: { read: () => ({ to: 'all' }), insert: 'writer' },
        throws: { read: () => expect.fail('unknown user'), insert: 'writer' },
      };
      const refusals: string[] = [];
      for (const [name, terms] of Object.entries(all)) {
        await serve(ring, { rules: [allow(collection(ring, name, { row }), terms)] }).then(
          gateway => gateway.close(),
          (error: Error) => refusals.push(error.message),
        );
      }
      expect(refusals.map(text => /rows of (\w+) .*author: 'to'/.exec(text)?.[1])).to.deep.equal([
        'inserts',
        'updates',
      ]);
    }));
});
