import { expect } from 'chai';
import * as v from 'valibot';
import { allow, serve } from '../../../src/services/access/gateway/index.ts';
import { actions, collection } from '../../../src/services/collections/index.ts';
import { codeOf } from '../../support/errors.ts';
import { expectWarning } from '../../support/warnings.ts';
import { Club, text, wish, type Db } from './club.ts';
import { BROWSER, queryOf, RawClient } from './raw-client.ts';

describe('the rules of writes, against raw frames', () => {
  it('refuse what is not declared, and invalid arguments', () =>
    Club.run(async (club, post) => {
      const raw = await RawClient.open(club, post, 'admin');
      for (const name of ['secrets', 'constructor', '__proto__', 'toString', '']) {
        expect(await raw.write(name, 'insert', text('a', raw.id)), name).to.equal('denied');
        expect((await raw.read(name)).code, name).to.equal('denied');
        expect((await raw.subscribe({ type: 'copy', collection: name })).code, name).to.equal(
          'denied',
        );
        expect(
          (await raw.subscribe({ type: 'presence', name, member: BROWSER })).code,
          name,
        ).to.equal('denied');
        expect(await raw.write('club', name, null), name).to.equal('denied');
        expect(await raw.write('comments', name, { id: 'a' }, { kind: 'row' }), name).to.equal(
          'denied',
        );
      }
      expect(await raw.write('club', 'wipe', null)).to.equal('denied');
      expect(await raw.write('club', 'book', { ...wish('a', 1, 2), from: '1' })).to.equal(
        'invalid-argument',
      );
      expect(await raw.write('club', 'book', null, { args: [9] })).to.equal('invalid-argument');
      expect(await raw.write('club', 'book', wish('a', 1, 2), { version: 1 })).to.equal('outdated');
      expect(await raw.write('comments', 'insert', { ...text('a', raw.id), text: 7 })).to.equal(
        'invalid-row',
      );
      expect(await raw.write('comments', 'insert', null)).to.equal('invalid-argument');
      expect(await raw.write('comments', 'update', { id: 'a', changes: null })).to.equal(
        'invalid-argument',
      );
      expect((await raw.read('comments', { id: { near: 1 } })).code).to.equal('invalid-argument');
      expect(
        await raw.write('comments', 'insert', { ...text('a', raw.id), extra: 1, '~version': 9 }),
      ).to.equal('committed');
      expect(String(post.errors.splice(0))).to.match(/would drop the field extra/);
      expect(await post.db.comments.put(text('a', raw.id))).to.deep.equal(text('a', raw.id));
      expect(await raw.write('undo', 'apply', [], { kind: 'undo' })).to.equal('closed');
    }));

  it("refuse a forged or changed author, another's row, a moved booking, and a level that is too low", () =>
    Club.run(async (club, post) => {
      const [ann, bob] = [
        await RawClient.open(club, post, 'writer'),
        await RawClient.open(club, post, 'writer'),
      ];
      const [reader, visitor] = [
        await RawClient.open(club, post, 'reader'),
        await RawClient.open(club, post, 'visitor'),
      ];
      expect(await ann.write('comments', 'insert', text('a', ann.id))).to.equal('committed');
      expect(await ann.write('club', 'book', { ...wish('b', 1, 2), who: bob.id })).to.equal(
        'committed',
      );
      const attempts = {
        forged: () => bob.write('comments', 'insert', text('x', ann.id)),
        changed: () => ann.write('comments', 'update', { id: 'a', changes: { who: bob.id } }),
        takenOver: () => bob.write('comments', 'put', text('a', bob.id)),
        overwritten: () => bob.write('comments', 'put', text('a', ann.id, { text: 'no' })),
        deleted: () => bob.write('comments', 'delete', { id: 'a' }),
        moved: () => ann.write('bookings', 'update', { id: 'b', changes: { title: 'x', from: 0 } }),
        inserted: () => ann.write('bookings', 'put', { ...wish('c', 1, 2), who: ann.id }),
        reader: () => reader.write('comments', 'insert', text('x', reader.id)),
        readersAction: () => reader.write('club', 'book', wish('c', 5, 6)),
        visitor: () => visitor.write('comments', 'insert', text('x', '')),
      };
      for (const [name, attempt] of Object.entries(attempts)) {
        expect(await attempt(), name).to.equal('denied');
      }
      expect((await visitor.call({ type: 'receipts', browser: BROWSER })).items).to.deep.equal([]);
      expect(await ann.write('bookings', 'update', { id: 'b', changes: { title: 'x' } })).to.equal(
        'committed',
      );
      expect(await post.db.comments.where({}).all()).to.deep.equal([text('a', ann.id)]);
      expect(await post.db.bookings.where({}).all()).to.deep.equal([
        { ...wish('b', 1, 2), title: 'x', who: ann.id },
      ]);
    }));

  it('refuse when a function is async, throws, writes to its argument, or returns anything but true', () => {
    const rules = (db: Db) => [
      allow(db.comments, {
        read: (async () => true) as never,
        insert: (async () => true) as never,
      }),
      allow(db.notes, { insert: (() => 1) as never }),
      allow(db.secrets, { insert: ({ after }) => Boolean(Object.assign(after, { who: 'x' })) }),
    ];
    return Club.run(
      async (club, post) => {
        const raw = await RawClient.open(club, post, 'admin');
        expect((await raw.read('comments')).code).to.equal('denied');
        for (const name of ['comments', 'notes', 'secrets']) {
          expect(await raw.write(name, 'insert', text('a', raw.id)), name).to.equal('denied');
        }
        expect(post.errors.splice(0).join()).to.match(/must be synchronous.*read only/);
      },
      { rules },
    );
  });

  it('commit a write once that two gateways get, and keep the receipts of devices apart', () =>
    Club.run(async (club, first) => {
      const second = await club.serve(await club.join());
      const here = await RawClient.open(club, first, 'writer');
      const there = await RawClient.open(club, second, here.keys);
      const batch = here.batch('club', 'book', wish('a', 1, 2));
      const answers = await Promise.all([here.call(batch), there.call(batch)]);
      expect(answers.flatMap(({ items }) => items)).to.have.length(1);
      expect([await here.decide(batch), await there.decide(batch)]).to.deep.equal([
        'committed',
        'committed',
      ]);
      // A rejection stays one, although the write would pass now.
      const late = here.batch('club', 'book', wish('b', 1, 2));
      expect(await here.decide(late)).to.equal('refused');
      await first.db.bookings.delete('a');
      expect([await there.decide(late), await first.db.bookings.get('b')]).to.deep.equal([
        'refused',
        undefined,
      ]);
      const other = await RawClient.open(club, first, 'writer');
      expect((await other.call({ type: 'receipts', browser: BROWSER })).items).to.deep.equal([]);
      expect(
        await other.write('comments', 'insert', text('c', other.id), { number: 10_000 }),
      ).to.equal('committed');
      expect(await here.write('comments', 'insert', text('d', here.id))).to.equal('committed');
      expect(await first.db.comments.where({}).count()).to.equal(2);
    }));

  it('never commit a batch that a visitor has sent, even if it arrives after the admission', () =>
    Club.run(async (club, post) => {
      const raw = await RawClient.open(club, post, 'visitor');
      const batch = raw.batch('club', 'book', wish('a', 1, 2));
      expect(await raw.decide(batch)).to.equal('denied');
      await raw.accept(await post.gateway.invite({ level: 'writer' }));
      expect([await raw.decide(batch), await post.db.bookings.get('a')]).to.deep.equal([
        'unreachable',
        undefined,
      ]);
    }));

  it('split no run for a refused write', () =>
    Club.run(async (club, post) => {
      const raw = await RawClient.open(club, post, 'writer');
      const large = (id: string, who: string) => text(id, who, { text: 'x'.repeat(400_000) });
      await post.db.comments.insert(large('a', 'peer'));
      const runs = new Set<string>();
      const transaction = post.ring.transaction.bind(post.ring);
      post.ring.transaction = (work, options) =>
        transaction(tx => {
          const partition = tx.partition.bind(tx);
          tx.partition = (name: string) => (runs.add(name), partition(name)) as never;
          return work(tx);
        }, options);
      const runsAfter = async (who: string, expected: string): Promise<number> => {
        for (const id of 'bcdefg') {
          expect(await raw.write('comments', 'insert', large(id, who))).to.equal(expected);
          await club.sim.sleep(500);
        }
        return runs.size;
      };
      await raw.write('comments', 'insert', text('z', 'forged'));
      const before = runs.size;
      expect(await runsAfter('forged', 'denied')).to.equal(before);
      expect(
        await runsAfter(raw.id, 'committed'),
        'the same writes split a run if they are allowed',
      ).to.be.above(before + 1);
    }));
});

describe('the rules of reads, against raw frames', () => {
  /** What a client sees when it probes for the rows of another person. */
  const probe = (hidden: readonly string[]) =>
    Club.run(async (club, post) => {
      const [ann, bob] = [
        await RawClient.open(club, post, 'reader'),
        await RawClient.open(club, post, 'reader'),
      ];
      const live = { type: 'query', collection: 'notes', query: queryOf({}), size: 2 };
      for (const id of ['b', 'd']) await post.db.notes.insert(text(id, ann.id));
      await bob.subscribe(live);
      await bob.subscribe({ type: 'copy', collection: 'notes' });
      for (const id of hidden) await post.db.notes.insert(text(id, bob.id, { text: 'hidden' }));
      ann.frames.splice(0, Infinity, ...ann.frames.filter(({ type }) => type === 'user'));
      await ann.subscribe(live);
      await ann.subscribe({ type: 'copy', collection: 'notes' });
      const { value: end } = await ann.read('notes', {}, { size: 1 });
      for (const conditions of [
        {},
        { id: 'a' },
        { id: { from: 'a' } },
        { who: bob.id },
        { who: { prefix: '' } },
        { text: 'hidden' },
        { tag: null },
      ]) {
        await ann.read('notes', conditions, { size: 2 });
        await ann.call({ type: 'count', collection: 'notes', query: queryOf(conditions) });
      }
      for (const after of [end, (end as string).replace(ann.id, bob.id), '']) {
        await ann.read('notes', {}, { size: 1, after });
      }
      await ann.subscribe({ ...live, query: queryOf({ id: 'a' }) });
      await ann.write('notes', 'update', { id: 'a', changes: { text: 7 } });
      await ann.write(
        'notes',
        'update',
        { id: 'a', changes: {} },
        { seen: [{ collection: 'notes', id: 'a', creation: 'guess' }] },
      );
      await ann.write(
        'notes',
        'delete',
        { id: 'a' },
        { seen: [{ collection: 'notes', id: 'a', creation: 'guess' }] },
      );
      await ann.write('notes', 'put', text('a', bob.id));
      await ann.call({ type: 'receipts', browser: BROWSER });
      for (const id of hidden) await post.db.notes.update(id, { text: 'changed' });
      await club.sim.sleep(2_000);
      expect(await post.db.notes.where({ who: bob.id }).count()).to.equal(hidden.length);
      return JSON.stringify(ann.frames).replaceAll(ann.id, 'ann');
    });

  it('answer conditions, counts, cursors, observers, writes and receipts the same with and without hidden rows', async () => {
    const [without, withHidden] = await expectWarning(/no index of notes/, async () => [
      await probe([]),
      await probe(['a', 'c', 'e']),
    ]);
    expect(withHidden).to.equal(without);
    expect(without)
      .to.contain('"text":"d"')
      .and.contain('not-found')
      .and.contain('invalid-argument');
    expect(without, 'a query without an index is answered').not.to.contain('no-index');
  });

  it('name no hidden row in an error or a receipt', () =>
    Club.run(async (club, post) => {
      const raw = await RawClient.open(club, post, 'reader');
      await post.db.notes.insert(text('hidden-key', 'peer', { tag: 'taken' }));
      await post.db.notes.insert(text('a', 'peer'));
      expect(await raw.write('notes', 'insert', text('b', raw.id, { tag: 'taken' }))).to.equal(
        'duplicate',
      );
      expect(await raw.write('notes', 'put', text('a', raw.id))).to.equal('duplicate');
      expect(await raw.write('notes', 'insert', text('b', 'forged', { tag: 'taken' }))).to.equal(
        'denied',
      );
      expect(raw.received).not.to.contain('hidden-key');
      expect(await post.db.notes.get('a')).to.include({ who: 'peer' });
    }));

  it('report a broken constraint only after the rule, and without the other row', () => {
    const rules = ({ secrets }: Db, ring: Parameters<typeof collection>[0]) => {
      const row = v.object({
        id: v.string(),
        who: v.string(),
        from: v.number(),
        to: v.number(),
        secret: v.nullable(v.string()),
      });
      const slots = collection(ring, 'slots', {
        row,
        noOverlap: { one: { from: 'from', to: 'to' } },
        references: { secret: secrets },
      });
      return [allow(slots, { author: 'who', insert: 'reader' })];
    };
    return Club.run(
      async (club, post) => {
        const [ann, bob] = [
          await RawClient.open(club, post, 'reader'),
          await RawClient.open(club, post, 'reader'),
        ];
        const slot = { id: 'b', who: bob.id, from: 1, to: 3, secret: null };
        expect(
          await ann.write('slots', 'insert', { ...slot, id: 'hidden-key', who: ann.id }),
        ).to.equal('committed');
        expect(await bob.write('slots', 'insert', slot)).to.equal('overlap');
        expect(
          await bob.write('slots', 'insert', { ...slot, from: 3, to: 4, secret: 's' }),
        ).to.equal('not-found');
        expect(await bob.write('slots', 'insert', { ...slot, who: ann.id, secret: 's' })).to.equal(
          'denied',
        );
        expect(bob.received).not.to.contain('hidden-key');
      },
      { rules },
    );
  });

  it('refuse a scope that is empty or has undefined, null or a range', () => {
    let scope: unknown;
    return Club.run(
      async (club, post) => {
        const raw = await RawClient.open(club, post, 'admin');
        await post.db.notes.insert(text('a', 'peer'));
        for (scope of [
          { tag: undefined },
          { tag: null },
          { who: { from: '' } },
          {},
          [],
          'who',
          undefined,
        ]) {
          expect((await raw.read('notes')).code, JSON.stringify(scope)).to.equal('denied');
          expect(post.errors.splice(0).join()).to.contain('the read rule of notes');
        }
      },
      { rules: db => [allow(db.notes, { read: () => scope as never })] },
    );
  });

  it('allow only a key with list: false, and call no function for a visitor', () =>
    Club.run(async (club, post) => {
      const [raw, visitor] = [
        await RawClient.open(club, post, 'admin'),
        await RawClient.open(club, post, 'visitor'),
      ];
      for (const conditions of [{}, { id: { prefix: '' } }, { id: 'a', who: 'x' }]) {
        expect((await raw.read('photos', conditions)).code).to.equal('denied');
      }
      expect((await raw.read('photos', { id: 'a' })).code).to.equal('ok');
      expect([
        (await visitor.read('notes')).code,
        (await visitor.read('comments')).code,
      ]).to.deep.equal(['denied', 'ok']);
    }));
});

describe('allow and serve', () => {
  it('refuse rules that would allow more than they say', () =>
    Club.run(async (club, { db, ring }) => {
      const foreign = actions(await club.join(), 'other', { rest() {} });
      const mistakes = [
        () => allow(db.notes, { autor: 'who' } as never),
        () => allow(db.notes, { insert: 'visitor' }),
        () => allow(db.notes, { read: true as never }),
        () => allow(db.club.book, { call: 'writer' } as never),
        () => allow({} as never, {}),
        () => serve(ring, { rules: [allow(db.notes, {}), allow(db.notes, {})] }),
        () =>
          serve(ring, { rules: [allow(foreign.rest, { call: 'writer', accepts: v.undefined() })] }),
        () => serve(ring, { rules: [], presence: { club: 'everyone' as never } }),
      ];
      for (const mistake of mistakes) {
        expect(await codeOf(mistake), String(mistake)).to.equal('invalid-argument');
      }
    }));
});
