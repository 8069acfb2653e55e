import { expect } from 'chai';
import * as v from 'valibot';
import { allow, type ActionRules } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { Club, type ServeChoices } from '../club.ts';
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
