import { expect } from 'chai';
import { allow } from '../../../src/services/access/gateway/index.ts';
import { LIMITS } from '../../../src/services/access/gateway/limits.ts';
import {
  collection,
  live,
  type Collection,
  type PartitionStore,
  type Query,
} from '../../../src/services/collections/index.ts';
import { codeOf } from '../../support/errors.ts';
import { long } from '../../support/scale.ts';
import { allowWarning, expectWarning } from '../../support/warnings.ts';
import { Club, type Post } from './club.ts';

type Bill = {
  id: string;
  home: string;
  day: number;
  payer: string;
  code: string | null;
  tags: string[];
};
type Bills = Collection<Bill>;
type Scope = 'groups' | 'a field' | 'a field without an index' | 'nothing';

const SCAN = /the gateway filters the rows of its scope/;

function billsOf(
  store: PartitionStore,
  scope: Scope,
  { name = 'bills', offline = false } = {},
): Bills {
  const isIndexed = scope !== 'a field without an index';
  return collection<Bill>(store, name, {
    indexes: { byPayer: ['payer'], ...(isIndexed && { byDay: ['home', 'day'] }) },
    ...(scope !== 'groups' && { unique: { code: ['code'] } }),
    offline,
  });
}

/** Clients that may read the bills `a` to `h`, and no others. The collection `mine` has only these. */
function withBills(
  scope: Scope,
  story: (scene: {
    club: Club;
    post: Post;
    mine: Bills;
    clients: Bills[];
    stores: PartitionStore[];
    homes: string[];
  }) => Promise<void>,
  rowCount = LIMITS.rowCount,
): Promise<void> {
  const rule =
    scope === 'groups'
      ? { group: 'home', read: 'reader' }
      : { read: scope === 'nothing' ? 'reader' : () => ({ home: 'flat' }) };
  return Club.run(
    async (club, post) => {
      const guests = [await club.admit('reader'), await club.admit('reader')];
      const homes = ['flat', 'flat'];
      for (const at of scope === 'groups' ? [0, 1] : []) {
        const { id } = await post.gateway.groups.create({ label: 'Flat' });
        homes[at] = id;
        for (const { client } of guests) {
          await client.accept(await post.gateway.groups.invite(id, { level: 'reader' }));
        }
      }
      const rows = Array.from('abcdefgh').map((id, at) => ({
        ...{ id, home: homes[at % 2]!, day: 9 - (at % 5), payer: at % 3 ? 'ann' : 'Bob' },
        ...{ code: at > 5 ? null : `c${9 - at}`, tags: at % 4 === 1 ? [] : ['food', id] },
      }));
      const hidden = rows.map(row => ({ ...row, id: `${row.id}!`, home: 'other', code: null }));
      const mine = billsOf(post.ring, scope, { name: 'mine' });
      await mine.insertAll(rows);
      await billsOf(post.ring, scope).insertAll([...rows, ...(scope === 'nothing' ? [] : hidden)]);
      const stores = guests.map(({ client }) => client);
      const clients = stores.map((store, at) => billsOf(store, scope, { offline: at === 1 }));
      await clients[1]!.localRows();
      await story({ club, post, mine, clients, stores, homes });
    },
    {
      groups: { create: 'reader' },
      rules: (_, ring) => [allow(billsOf(ring, scope), rule as never)],
      parts: { limits: { ...LIMITS, rowCount } },
    },
  );
}

const idsOf = (rows: readonly Bill[]): string => rows.map(({ id }) => id).join('');

/** The keys and the cursor of each page. */
async function pagesOf(
  query: Query<Bill>,
  options = {},
): Promise<(readonly [string, string | null])[]> {
  const pages: (readonly [string, string | null])[] = [];
  for (let after: string | null | undefined; after !== null && pages.length < 9;) {
    const { rows, end } = await query.page({ ...options, size: 2, ...(after && { after }) });
    pages.push([idsOf(rows), (after = end)]);
  }
  return pages;
}

describe("a client's query", () => {
  allowWarning(SCAN);

  for (const scope of ['groups', 'a field', 'a field without an index', 'nothing'] as const) {
    // Groups and a field without an index are the harder scopes.
    const declare = scope === 'a field' || scope === 'nothing' ? long(it) : it;
    declare(
      `has the rows, order and cursors of a peer and of its copy, with a scope of ${scope}`,
      () =>
        withBills(scope, async ({ club, mine, clients, stores, homes }) => {
          const queries: [conditions: object, order: string[]][] = [
            [{}, []],
            [{ id: { from: 'c' } }, []],
            [{ id: { in: ['g', 'a', 'b!', 'd'] } }, ['day']],
            [{ payer: 'ann' }, []],
            [{ payer: { in: ['ann', 'Bob'] } }, []],
            [{}, ['day']],
            [{}, ['code']],
            [{}, ['folded(payer)', 'day']],
            [{ day: { from: 6 } }, ['day']],
            [{ home: homes[0] }, []],
            [{ home: { in: homes } }, []],
            [{ tags: { has: 'food' } }, []],
            [{ tags: { has: 'food' } }, ['day']],
            [{ tags: { has: 'food' }, payer: 'ann' }, []],
          ];
          for (const [conditions, order] of queries) {
            for (const reverse of [false, true]) {
              const title = JSON.stringify([conditions, order, reverse]);
              const ask = (bills: Pick<Bills, 'where'>, scan = false) =>
                bills.where(conditions, { scan }).orderBy(order as never, { reverse });
              const pages = await pagesOf(ask(mine, true));
              const ids = pages.map(([keys]) => keys).join('');
              for (const [at, bills] of clients.entries()) {
                const query = ask(bills);
                expect(await pagesOf(query), title).to.deep.equal(pages);
                expect(await pagesOf(query, { consistency: 'linearizable' }), title).to.deep.equal(
                  pages,
                );
                expect([idsOf(await query.all()), await query.count()], title).to.deep.equal([
                  ids,
                  ids.length,
                ]);
                if (reverse) continue;
                const shown: string[] = [];
                const stops = [
                  query.observe(rows => (shown[0] = idsOf(rows)), { size: 3 }),
                  live(stores[at], tx => ask(bills.in(tx) as never).all()).subscribe(
                    ({ value }) => value && (shown[1] = idsOf(value)),
                  ),
                ];
                await club.until(() => shown[0] !== undefined && shown[1] !== undefined);
                expect(shown, title).to.deep.equal([ids.slice(0, 3), ids]);
                for (const stop of stops) stop();
              }
            }
          }
          for (const bills of [mine, ...clients]) {
            const page = bills.where({}, { scan: true }).orderBy('day').page({ after: 'nonsense' });
            expect(await codeOf(page)).to.equal('invalid-argument');
          }
        }),
    );
  }

  it('without an order has that of the index which its scope completes', () =>
    withBills('groups', async ({ clients }) => {
      for (const bills of clients) {
        const query = bills.where({ day: { from: 7 } });
        expect([idsOf(await query.all()), idsOf((await query.page()).rows)]).to.deep.equal([
          'chbgaf',
          'chbgaf',
        ]);
      }
    }));

  it('that no index serves is reported at the gateway', () =>
    withBills('groups', ({ clients: [bills] }) =>
      expectWarning(/declare indexes: .*'code', 'home'/, async () => {
        expect(idsOf(await bills!.where({ code: 'c8' }).all())).to.equal('b');
      }),
    ));

  it('makes the gateway filter only a limited number of rows, and none of other groups', async () => {
    const outcomes: unknown[] = [];
    for (const rowCount of [8, 7]) {
      await withBills(
        'groups',
        async ({ clients }) => {
          for (const conditions of [{ code: 'c8' }, { tags: { has: 'b' } }]) {
            const [online, offline] = clients.map(bills => bills.where(conditions).orderBy('day'));
            outcomes.push(
              await Promise.all(
                [online!.page(), online!.all(), online!.count(), offline!.all()].map(codeOf),
              ),
            );
          }
          // An index with another order only makes the gateway sort.
          expect(idsOf((await clients[0]!.where({}).page({ size: 2 })).rows)).to.equal('ab');
        },
        rowCount,
      );
    }
    const [within, above] = [
      ['no error', 'no error', 'no error', 'no error'],
      ['too-large', 'too-large', 'too-large', 'no error'],
    ];
    expect(outcomes).to.deep.equal([within, within, above, above]);
  });
});
