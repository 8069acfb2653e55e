import { expect } from 'chai';
import * as v from 'valibot';
import type { Conflict, JoinOptions, KeyMerge, Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { expectCode } from '../support/errors.ts';
import { CONTINUING, World } from '../support/world.ts';

const Card = v.object({ id: v.string(), title: v.string(), note: v.string(), count: v.number() });
const card = (id: string) => ({ id, title: id, note: '', count: 0 });

class Sign extends RingObject<{ text: string }> {
  static readonly type = 'sign';
  static create = (): { text: string } => ({ text: '' });
  swap(text: string): string {
    const before = this.state.text;
    this.state.text = text;
    return before;
  }
}

const pageOf = (ring: Tabring) => ({
  ring,
  cards: collection(ring, 'cards', { row: Card, unique: { title: ['title'] } }),
  sign: () => objects(ring, { classes: [Sign] }).get(Sign, 'door'),
});
type Page = ReturnType<typeof pageOf>;

interface Story {
  readonly options?: Partial<JoinOptions>;
  readonly forGood?: boolean;
  before(page: Page): Promise<unknown>;
  /** Ann stays in the network. Bob is cut off, and continues. */
  ann(page: Page): Promise<unknown>;
  bob(page: Page, world: World): Promise<unknown>;
  after(ann: Page, bob: Page, world: World): Promise<unknown>;
}

function apart({ options, forGood = false, ...story }: Story): Promise<void> {
  const world = new World({ join: { ...CONTINUING, ...options } });
  return world.sim.drive(
    async () => {
      const rings = await world.joinAll(3);
      const [ann, bob] = [pageOf(rings[0]), pageOf(rings[2])];
      await world.sim.sleep(5_000);
      await story.before(ann);
      await world.sim.sleep(3_000);
      world.cut(bob.ring);
      await world.until(() => bob.ring.missing?.canContinue);
      await bob.ring.continueWithout({ forGood });
      await story.bob(bob, world);
      await story.ann(ann);
      world.sim.heal();
      await world.until(
        () => rings.every(ring => ring.lineage.id === bob.ring.lineage.id),
        120_000,
      );
      await world.sim.sleep(5_000);
      await story.after(ann, bob, world);
    },
    { withinMs: 900_000 },
  );
}

const shown = (conflicts: readonly Conflict[]): Record<string, unknown> =>
  Object.fromEntries(conflicts.map(({ key, kept, other }) => [key, [kept, other]]));

describe('the conflicts of a merge', () => {
  it('list the keys that both sides have changed, and no others', () =>
    apart({
      before: ({ ring }) =>
        Promise.all(['both', 'deleted', 'one', 'sum'].map(key => ring.put(key, 1))),
      ann: ({ ring }) => Promise.all(['both', 'deleted', 'sum'].map(key => ring.put(key, 2))),
      bob: ({ ring }) =>
        Promise.all([
          ring.put('both', null),
          ring.delete('deleted'),
          ring.put('one', 3),
          ring.put('sum', 2),
        ]),
      async after({ ring }, bob, world) {
        let told: readonly Conflict[] = [];
        bob.ring.observeConflicts(conflicts => (told = conflicts));
        const conflicts = await ring.conflicts();
        expect(shown(conflicts)).to.deep.equal({
          both: [2, null],
          deleted: [2, undefined],
          sum: [2, 2],
        });
        await world.until(() => told.length === 3);
        for (const { id, key } of conflicts) {
          expect(await ring.resolveConflict(id, key === 'sum' ? 'kept' : 'other')).to.equal(true);
          expect(await ring.resolveConflict(id)).to.equal(false);
        }
        const values = ['both', 'deleted', 'one', 'sum'].map(key => bob.ring.get(key));
        expect(await Promise.all(values)).to.deep.equal([null, undefined, 3, 2]);
        await world.until(() => told.length === 0);
        await expectCode(ring.resolveConflict('both'), 'invalid-argument');
      },
    }));

  it('are decided by onMerge, which gets the base', () => {
    const onMerge = ({ mine, theirs, base }: KeyMerge) =>
      Number(theirs) + Number(mine) - Number(base);
    return apart({
      options: { onMerge },
      before: ({ ring }) => ring.put('sum', 100),
      ann: ({ ring }) => ring.put('sum', 70),
      bob: ({ ring }) => ring.put('sum', 70),
      after: async ({ ring }) =>
        expect([await ring.get('sum'), await ring.conflicts()]).to.deep.equal([40, []]),
    });
  });

  it('combine the fields of a row, and let a person choose the one that has lost', () =>
    apart({
      before: ({ cards }) => cards.insertAll(['a', 'b', 'c', 'd'].map(card)),
      async ann({ cards }) {
        await cards.update('a', { note: 'Ann', count: 1 });
        await cards.delete('b');
      },
      async bob({ cards }) {
        await cards.update('a', { title: 'new', note: 'Bob' });
        await cards.update('b', { note: 'Bob' });
        for (const [id, title] of [
          ['c', 'x'],
          ['d', 'c'],
          ['c', 'd'],
        ] as const) {
          await cards.update(id, { title });
        }
      },
      async after({ ring, cards }, _, world) {
        const a = { id: 'a', title: 'new', note: 'Ann', count: 1 };
        const [b, c, d] = [
          { ...card('b'), note: 'Bob' },
          { ...card('c'), title: 'd' },
          { ...card('d'), title: 'c' },
        ];
        expect(await cards.where({}).all()).to.deep.equal([a, c, d]);
        const conflicts = await ring.conflicts();
        expect(shown(conflicts)).to.deep.equal({
          a: [a, { ...a, note: 'Bob' }],
          b: [undefined, b],
        });
        const fields = (await cards.conflicts()).map(({ id, field }) => `${id}.${field}`);
        expect(fields).to.have.members(['a.note', 'b.']);
        await cards.update('a', { count: 2 });
        for (const { id } of conflicts) await ring.resolveConflict(id, 'other');
        await world.until(() => cards.get('b'));
        await cards.ready();
        expect(await cards.where({ title: 'new' }).all()).to.deep.equal([
          { ...a, note: 'Bob', count: 2 },
        ]);
        expect([await cards.conflicts(), await ring.conflicts()]).to.deep.equal([[], []]);
      },
    }));

  it('are not resolved over a later write of a key', () =>
    apart({
      before: ({ ring }) => ring.put('key', 'old'),
      ann: ({ ring }) => ring.put('key', 'Ann'),
      bob: ({ ring }) => ring.put('key', 'Bob'),
      async after({ ring }, bob, world) {
        let told: readonly Conflict[] = [];
        bob.ring.observeConflicts(conflicts => (told = conflicts));
        await world.until(() => told.length === 1);
        await ring.put('key', 'later');
        expect(await bob.ring.resolveConflict(told[0]!.id, 'other')).to.equal(false);
        expect(await ring.get('key')).to.equal('later');
        await world.until(() => told[0]?.kept === 'later');
        expect(await bob.ring.resolveConflict(told[0]!.id, 'other')).to.equal(true);
        expect(await ring.get('key')).to.equal('Bob');
      },
    }));

  it('have what one side has deleted and stored again, if the other has deleted it', () => {
    const store = ({ ring, cards }: Page) =>
      Promise.all([ring.put('key', 'milk'), cards.put(card('a')), ring.set('list').add('milk')]);
    const remove = ({ ring, cards }: Page) =>
      Promise.all([ring.delete('key'), cards.delete('a'), ring.set('list').remove('milk')]);
    return apart({
      before: store,
      ann: remove,
      bob: page => remove(page).then(() => store(page)),
      async after({ ring, cards }) {
        await cards.ready();
        expect(shown(await ring.conflicts())).to.deep.equal({
          key: [undefined, 'milk'],
          a: [undefined, card('a')],
        });
        expect(await ring.set('list').values()).to.deep.equal(['milk']);
      },
    });
  });

  it('include a row whose combined fields would exceed the size limit', () => {
    const text = 'x'.repeat(600_000);
    const notesOf = ({ ring }: Page) => collection(ring, 'notes');
    return apart({
      before: page => notesOf(page).put({ id: 'a' }),
      ann: page => notesOf(page).update('a', { ann: text }),
      bob: page => notesOf(page).update('a', { bob: text }),
      async after(page) {
        await notesOf(page).ready();
        expect(shown(await page.ring.conflicts())).to.deep.equal({
          a: [
            { id: 'a', ann: text },
            { id: 'a', bob: text },
          ],
        });
      },
    });
  });

  it('keep values and rows of nearly 1 MiB', () => {
    const large = (letter: string): string => letter.repeat(1_000_000);
    const write =
      (letter: string) =>
      async ({ ring, cards }: Page) => {
        await ring.put('key', large(letter));
        await cards.put({ ...card('a'), note: large(letter) });
      };
    return apart({
      before: write('o'),
      ann: write('a'),
      bob: write('b'),
      async after({ ring }) {
        const others = (await ring.conflicts()).map(({ other }) =>
          JSON.stringify(other).includes(large('b')),
        );
        expect(others).to.deep.equal([true, true]);
      },
    });
  });

  it('apply what a former network has changed and deleted after a continuation for good', () =>
    apart({
      forGood: true,
      async before({ cards, sign }) {
        await cards.insertAll(['a', 'b', 'c'].map(card));
        await sign().swap('old');
      },
      async ann({ cards, sign }) {
        await Promise.all([
          cards.update('a', { note: 'Ann' }),
          cards.delete('b'),
          cards.update('c', { note: 'Ann' }),
        ]);
        await sign().swap('Ann');
      },
      bob: ({ cards, sign }) => Promise.all([cards.update('c', { count: 1 }), sign().swap('Bob')]),
      async after({ ring, cards }, bob) {
        expect(await cards.where({}).all()).to.deep.equal([
          { ...card('a'), note: 'Ann' },
          { ...card('c'), count: 1 },
        ]);
        const conflicts = await ring.conflicts();
        expect(conflicts.map(({ kind }) => kind)).to.have.members(['row', 'object']);
        await ring.resolveConflict(conflicts.find(({ kind }) => kind === 'object')!.id, 'other');
        expect(await bob.sign().swap('last')).to.equal('Ann');
      },
    }));
});
