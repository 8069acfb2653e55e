import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import { Deferred, sleep } from '../../../../src/kit/waiting.ts';
import { allow, Refusal, type ActionRules } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  exportFile,
  sql,
  type Collection,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { allowWarning } from '../../../support/warnings.ts';
import { Club, type Post, type ServeChoices } from '../club.ts';
import { join } from './teams.ts';

type Bill = { id: string; home: string; who?: string; day?: number };

const accepts = v.object({ home: v.string(), id: v.string() });
type Args = v.InferOutput<typeof accepts>;

function open(store: PartitionStore) {
  const bills = collection<Bill>(store, 'bills', { indexes: { byHome: ['home'] } });
  const { look, remove, change, replace } = actions(store, 'bills', {
    async look(tx, { id }: Args) {
      const all = bills.in(tx).where({});
      const first = await all.page({ size: 1 });
      const second = await all.page({ size: 1, after: first.end });
      const found = [await bills.in(tx).get(id), await all.first(), ...first.rows, ...second.rows];
      return [...found.map(row => row?.id), second.end === null, await all.count()];
    },
    remove: (tx, { id }: Args) => bills.in(tx).delete(id),
    change: (tx, { id }: Args) => bills.in(tx).update(id, { day: 1 }),
    replace: (tx, bill: Args) => bills.in(tx).put(bill),
  });
  return { bills, calls: [look, remove, change, replace] as const };
}

function served(more: Pick<ActionRules<Args>, 'reads'>): ServeChoices {
  const rules: ServeChoices['rules'] = (_, ring) => {
    const { bills, calls } = open(ring);
    const group = 'home';
    return [
      allow(bills, {
        group,
        read: 'reader',
        update: ['writer', ({ user, before }) => before.who === user.id],
      }),
      ...calls.map(call => allow(call, { group, ...more, call: 'writer', accepts, returns: true })),
    ];
  };
  return { rules };
}

describe('an action with a group', () => {
  const OWN = [undefined, 'c', 'c', 'e', true, 2];
  for (const [reads, found, ends] of [
    ['groups', OWN, [false, 'not-found', 'duplicate']],
    ['all', ['a', 'a', 'a', 'b', false, 6], ['denied', 'denied', 'denied']],
    [undefined, OWN, [false, 'not-found', 'duplicate']],
  ] as const) {
    it(`reads ${reads === 'all' ? 'all rows' : "its caller's groups"} with reads: ${reads}`, () =>
      Club.run(
        async (club, post) => {
          const [own, other] = [
            await post.gateway.groups.create(),
            await post.gateway.groups.create(),
          ];
          const rows = ['a', 'b', 'c', 'd', 'e', 'f'].map(id => ({
            id,
            home: 'ce'.includes(id) ? own.id : other.id,
          }));
          await open(post.ring).bills.insertAll(rows);
          const ann = await club.admit('reader');
          await join(post, own.id, ann, 'writer');
          const [look, ...writes] = open(ann.client).calls.map(
            call => call({ home: own.id, id: 'a' }).committed,
          );
          expect(await look).to.deep.equal(found);
          const outcomes = writes.map(end => end.catch((error: { code: string }) => error.code));
          expect(await Promise.all(outcomes)).to.deep.equal(ends);
          expect(await open(post.ring).bills.where({}).all()).to.deep.equal(rows);
          post.errors.length = 0; // The gateway reports the errors with which rows refuse an action.
        },
        served(reads ? { reads } : {}),
      ));
  }
});

describe('an action with a group that reads without in(tx)', () => {
  allowWarning(/is not part of the enclosing transaction/);

  type Read = (bills: Collection<Bill>, ring: PartitionStore) => Promise<unknown>;
  const READS: Record<string, Read> = {
    get: bills => bills.get('secret'),
    all: bills => bills.where({}).all({ outside: true }),
    count: bills => bills.where({}).count(),
    search: bills => bills.search('4711'),
    localRows: bills => bills.localRows(),
    sql: bills => sql`SELECT * FROM ${bills}`,
    exportFile: bills => exportFile(bills, { format: 'csv' }),
    reopened: (_, ring) => collection<Bill>(ring, 'bills').get('secret'),
  };

  /** No engine can tell which code has made a call in a timer. Firefox and Safari cannot after any `await`. */
  const untraced = <T>({ environment }: Tabring, read: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => environment.after(0, () => void read().then(resolve, reject)));

  /** Ann's action runs `work` at a gateway that has a bill of another group. */
  function story(
    work: (tx: Transaction, id: string, bills: Collection<Bill>, ring: Tabring) => Promise<unknown>,
    test: (
      call: (id: string) => Promise<unknown>,
      bills: Collection<Bill>,
      post: Post,
    ) => Promise<void>,
  ): Promise<void> {
    const openWith = (store: PartitionStore) => {
      const bills = collection<Bill>(store, 'bills', {
        indexes: { byHome: ['home'] },
        search: ['who'],
      });
      const { peek } = actions(store, 'bills', {
        async peek(tx, { id, home }: Args) {
          await bills.in(tx).get(id);
          const who = JSON.stringify(await work(tx, id, bills, store as Tabring));
          return await bills.in(tx).put({ id, home, who });
        },
      });
      return { bills, peek };
    };
    const rules: ServeChoices['rules'] = (_, ring) => {
      const { bills, peek } = openWith(ring);
      const group = 'home';
      return [
        allow(bills, { group, read: 'reader' }),
        allow(peek, { group, call: 'writer', accepts, returns: true }),
      ];
    };

    return Club.run(
      async (club, post) => {
        const { bills } = openWith(post.ring);
        const [own, other] = [
          await post.gateway.groups.create(),
          await post.gateway.groups.create(),
        ];
        await bills.insert({ id: 'secret', home: other.id, who: '4711' });
        const ann = await club.admit('reader');
        await join(post, own.id, ann, 'writer');
        const { peek } = openWith(ann.client);

        await test(id => peek({ home: own.id, id }).committed, bills, post);
      },
      { rules },
    );
  }

  for (const isTraced of [true, false]) {
    it(`is rejected, if the stack ${isTraced ? 'shows' : 'hides'} the caller`, () =>
      story(
        (_, id, bills, ring) => {
          const read = () => READS[id]!(bills, ring);
          return isTraced ? read() : untraced(ring, read);
        },
        async (call, bills, { errors }) => {
          for (const name of Object.keys(READS)) {
            expect(await codeOf(call(name)), name).to.equal('invalid-argument');
            expect(String(errors.splice(0)), name).to.include('use bills.in(tx)');
          }
          expect(await bills.where({}).count()).to.equal(1);
        },
      ));
  }

  it('cannot quote the rows in a refusal', () =>
    story(
      async (tx, id, bills, ring) => {
        await untraced(ring, () => bills.get('other'));
        const refusal = new Refusal((await untraced(ring, () => bills.get('secret')))!.who!);
        if (id === 'abort') tx.abort(refusal);
        throw refusal;
      },
      async (call, _, { errors }) => {
        for (const id of ['throw', 'abort']) {
          expect(await codeOf(call(id))).to.equal('invalid-argument');
        }
        expect(errors.splice(0)).to.have.length(2);
      },
    ));

  it("leaves the page's own reads whole, and is not rejected for them if it is slow", () => {
    const begun = new Map([100, 20_000].map(ms => [String(ms), new Deferred<void>()]));
    const runs: string[] = [];
    return story(
      async (_, id, __, { environment }) => {
        runs.push(id);
        begun.get(id)!.reach();
        await sleep(environment, Number(id));
        return 'done';
      },
      async (call, bills) => {
        for (const [id, { reached }] of begun) {
          const committed = call(id);
          await reached;
          const runCount = runs.length;
          expect(await bills.get('secret')).to.include({ who: '4711' });
          expect(runs, 'the read has waited for no further run').to.have.length(runCount);
          expect(await committed).to.include({ who: '"done"' });
        }
        expect(runs).to.deep.equal(['100', '20000', '20000']);
      },
    );
  });

  it('commits a slow one in its second run, although the page keeps reading', () => {
    let runCount = 0;
    return story(
      async (_, __, ___, { environment }) => {
        runCount += 1;
        await sleep(environment, 8_000);
        return 'done';
      },
      async (call, bills, { ring }) => {
        const committed = call('slow');
        const counts: Promise<number>[] = [];
        for (let second = 0; second < 40; second++) {
          counts.push(bills.where({}).count());
          await sleep(ring.environment, 1_000);
        }

        expect(runCount).to.equal(2);
        expect(await committed).to.include({ who: '"done"' });
        expect((await Promise.all(counts)).at(-1)).to.equal(2);
      },
    );
  });
});

describe('a rule', () => {
  it('demands a level and a function together', () =>
    Club.run(
      async (club, post) => {
        const [{ id: home }, ann] = [
          await post.gateway.groups.create(),
          await club.admit('reader'),
        ];
        await open(post.ring).bills.insertAll([
          { id: 'own', home, who: ann.id },
          { id: 'other', home },
        ]);
        await join(post, home, ann, 'writer');
        const update = (id: string) => open(ann.client).bills.update(id, { day: 1 });
        await update('own');
        expect(await codeOf(update('other'))).to.equal('denied');
        await post.gateway.groups.setLevel(home, ann.id, 'reader');
        expect(await codeOf(update('own'))).to.equal('denied');
      },
      served({ reads: 'groups' }),
    ));

  it('is refused if it is malformed, or has left out the group of a child', () =>
    Club.run(async (club, { ring }) => {
      const {
        bills,
        calls: [look],
      } = open(ring);
      for (const wrong of [['writer'], ['visitor', () => true], [() => true, 'writer']]) {
        expect(() => allow(bills, { update: wrong as never })).to.throw('or a pair');
      }
      expect(() => allow(look, { call: 'writer', accepts, reads: 'groups' })).to.throw(
        'reads needs group',
      );
      expect(() =>
        allow(look, { call: 'writer', accepts, group: 'home', reads: 'own' as never }),
      ).to.throw("'groups' or 'all'");
      const serving = (more: { group?: false }) => {
        const notes = collection(ring, 'notes', { references: { bill: bills } });
        const rules = () => [
          allow(bills, { group: 'home' }),
          allow(notes, { read: 'reader', ...more }),
        ];
        return club.serve(ring, { rules });
      };
      expect(await serving({}).catch(String)).to.include('notes refers to bills');
      await serving({ group: false });
    }));
});
