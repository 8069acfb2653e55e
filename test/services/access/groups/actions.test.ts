import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import { Deferred, sleep } from '../../../../src/kit/waiting.ts';
import { allow, Refusal, type ActionRules } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  exportFile,
  live,
  RowsSource,
  sql,
  type Collection,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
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
    observe: bills => first(tell => bills.where({}).observe(tell)),
    observeSearch: bills => first(tell => bills.observeSearch('4711', tell)),
    live: (bills, ring) =>
      first(tell =>
        live(ring, tx => bills.in(tx).get('secret')).subscribe(state => {
          if (!state.isLoading) tell(state.value);
        }),
      ),
    transaction: (bills, ring) => ring.transaction(tx => bills.in(tx).get('secret')),
    commit: (bills, ring) =>
      (ring as Tabring).commit(tx => bills.in(tx).where({}).all(), { outside: true }),
    captured: async (bills, ring) => {
      let found: unknown;
      await ring.transaction(async tx => void (found = await bills.in(tx).get('secret')));
      return found;
    },
    'passed out': (bills, ring) =>
      new Promise((resolve, reject) => {
        ring.transaction(async tx => resolve(await bills.in(tx).get('secret'))).catch(reject);
      }),
    thrown: (bills, ring) =>
      ring.transaction(async tx => {
        throw new Refusal((await bills.in(tx).get('secret'))!.who!);
      }),
  };

  const raise = (bill: Bill): Bill => ({ ...bill, day: (bill.day ?? 0) + 1 });

  /** The first value of a subscription. */
  async function first(subscribe: (tell: (value: unknown) => void) => () => void) {
    const told = new Deferred<unknown>();
    const stop = subscribe(value => told.reach(value));
    return await told.reached.finally(stop);
  }

  /** No engine can tell which code has made a call in a timer. Firefox and Safari cannot after any `await`. */
  const untraced = <T>({ environment }: Tabring, read: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) =>
      environment.after(0, () => void Promise.try(read).then(resolve, reject)),
    );

  interface Guest {
    readonly call: (id: string) => Promise<unknown>;
    readonly bills: Collection<Bill>;
  }

  /** Ann's action runs `work` at a gateway that has a bill of another group. */
  function story(
    work: (tx: Transaction, id: string, bills: Collection<Bill>, ring: Tabring) => Promise<unknown>,
    test: (
      call: (id: string) => Promise<unknown>,
      bills: Collection<Bill>,
      post: Post,
      admit: () => Promise<Guest>,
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
        const admit = async (): Promise<Guest> => {
          const guest = await club.admit('reader');
          await join(post, own.id, guest, 'writer');
          const { peek, bills: seen } = openWith(guest.client);
          return { call: id => peek({ home: own.id, id }).committed, bills: seen };
        };

        await test((await admit()).call, bills, post, admit);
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

  const OTHERS: Record<string, Read> = {
    update: bills => bills.update('secret', { day: 1 }),
    'the error of an update': bills =>
      bills.update('secret', row => Promise.reject(new Refusal(row.who!))),
    'a deletion of many rows': bills => bills.where({ id: 'secret' }).delete(),
    'another action': (bills, ring) =>
      actions(ring, 'other', { find: tx => bills.in(tx).get('secret') }).find().committed,
    "the history's observer": async (bills, ring) => {
      await using log = history(ring as Tabring, { of: [bills] });
      return await first(tell => log.observe(tell));
    },
    "the ring's conflicts": (_, ring) => (ring as Tabring).conflicts(),
    "the observer of the ring's conflicts": (_, ring) =>
      first(tell => (ring as Tabring).observeConflicts(tell)),
  };

  for (const [name, call] of Object.entries(OTHERS)) {
    it(`is rejected for ${name} in a timer`, () =>
      story(
        (_, __, bills, ring) => untraced(ring, () => call(bills, ring)),
        async (peek, bills, { errors }) => {
          expect(await codeOf(peek('copy'))).to.equal('invalid-argument');
          expect(String(errors.splice(0))).to.include('outside its transaction');
          expect(await bills.get('copy')).to.equal(undefined);
        },
      ));
  }

  it("gets no rows that the page's views have in memory", () =>
    story(
      async (_, __, bills) => new RowsSource(bills.where({})).state.rows,
      async (call, bills) => {
        const shown = new Deferred<void>();
        const stop = new RowsSource(bills.where({})).listen(() => shown.reach());
        await shown.reached;

        expect(await call('copy')).to.include({ who: '[]' });
        expect(new RowsSource(bills.where({})).state.rows).to.not.deep.equal([]);
        stop();
      },
    ));

  it('may use a collection without groups in any way', () =>
    story(
      async (_, __, ___, ring) => {
        const rates = collection(ring, 'rates');
        await untraced(ring, () => rates.put({ id: 'tax' }));
        return [
          await ring.transaction(tx => rates.in(tx).where({}).count()),
          await first(tell => rates.where({}).observe(tell)),
        ];
      },
      async call => void expect(await call('copy')).to.include({ who: '[1,[{"id":"tax"}]]' }),
    ));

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

  it("delays neither the page's single writes, nor its other transactions and subscriptions, nor the gateway", () => {
    const [begun, mayEnd] = [new Deferred<void>(), new Deferred<void>()];
    const runs: string[] = [];
    return story(
      async (_, id) => {
        runs.push(id);
        if (id !== 'slow') return 'done';
        begun.reach();
        await mayEnd.reached;
        return 'done';
      },
      async (call, bills, { ring, gateway }, admit) => {
        const bob = await admit();
        const gone = await gateway.groups.create();
        await bills.insert({ id: 'gone', home: gone.id });
        const changed = new Deferred<void>();
        const stop = bills.where({}).observe(rows => {
          const isSeen = rows.every(({ id, day }) => id !== 'gone' && (id !== 'secret' || day));
          if (isSeen) changed.reach();
        });
        const committed = call('slow');
        await begun.reached;
        const beganMs = ring.environment.now();

        const told: string[] = [];
        const updated = bills.update('secret', { day: 1 });
        const observed = first(tell => bills.where({ id: 'secret' }).observe(tell));
        const stopEarly = bills.where({}).observe(() => told.push('after its end'));
        await ring.transaction(tx => collection(ring, 'rates').in(tx).put({ id: 'tax' }));
        await gateway.groups.delete(gone.id);
        await changed.reached;
        expect(await bob.call('quick')).to.include({ who: '"done"' });
        expect(await bob.bills.where({}).count()).to.equal(1);
        expect(await first(tell => bob.bills.where({}).observe(tell))).to.have.length(1);
        expect(ring.environment.now() - beganMs).to.be.below(2_000);

        stopEarly();
        await sleep(ring.environment, 1_000);
        const endedMs = ring.environment.now();
        mayEnd.reach();
        expect(await updated).to.include({ who: '4711', day: 1 });
        expect(await observed).to.have.length(1);
        expect(ring.environment.now() - endedMs).to.be.below(100);
        expect(await committed).to.include({ who: '"done"' });
        expect(runs).to.deep.equal(['slow', 'quick']);
        expect(told).to.deep.equal([]);
        stop();
      },
    );
  });

  it("commits beside the page's transactions on the same row, none of which waits long", () =>
    story(
      async (tx, id, bills, { environment }) => {
        if (id === 'count') return 'first';
        await bills.in(tx).update('count', raise);
        await sleep(environment, 50);
        return 'raised';
      },
      async (call, bills, { ring }) => {
        await call('count');
        const calls = Promise.all(['a', 'b', 'c', 'd', 'e'].map(call));
        for (let count = 0; count < 20; count++) {
          const beganMs = ring.environment.now();
          await ring.transaction(tx => bills.in(tx).update('count', raise));
          expect(ring.environment.now() - beganMs).to.be.below(1_000);
          await sleep(ring.environment, 20);
        }

        await calls;
        expect(await bills.get('count')).to.include({ day: 25 });
      },
    ));

  it('is rejected if it waits for its read only after other slow work', () => {
    let runCount = 0;
    return story(
      async (_, __, bills, ring) => {
        runCount += 1;
        const reading = untraced(ring, () => bills.get('secret'));
        await sleep(ring.environment, 6_000);
        return await reading;
      },
      async (call, bills, { ring, errors }) => {
        const code = await Promise.race([codeOf(call('copy')), sleep(ring.environment, 120_000)]);

        expect([code, runCount]).to.deep.equal(['invalid-argument', 2]);
        expect(String(errors.splice(0))).to.include('used bills outside its transaction');
        expect(await bills.get('copy')).to.equal(undefined);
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
