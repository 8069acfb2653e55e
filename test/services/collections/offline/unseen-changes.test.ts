import { expect } from 'chai';
import * as v from 'valibot';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  type Outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import type { SavedAction } from '../../../../src/services/collections/local/offline/disk/records.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { Club } from '../../access/club.ts';
import { Household } from './household.ts';

const CARD = { id: 'a', colour: 'white', list: 'to do', size: 10 };

interface Choices {
  readonly offline?: boolean;
  /** Default: as `offline`. */
  readonly copiesComments?: boolean;
  readonly lastWriteWins?: boolean;
}

function open(store: PartitionStore, choices: Choices = {}) {
  const { offline = false, copiesComments = offline, lastWriteWins = false } = choices;
  const cards = collection(store, 'cards', { offline, lastWriteWins, unique: { tag: ['tag'] } });
  const comments = collection(store, 'comments', {
    offline: copiesComments,
    references: { card: { to: cards, onDelete: 'cascade' } },
  });
  let runCount = 0;
  const board = actions(store, 'board', {
    grow: async (tx, id: string) => {
      const { size } = (await cards.in(tx).get(id))!;
      await cards.in(tx).update(id, { size: Number(size) + 1 });
    },
    /** Stores another value in each run, as an action that reads the clock does. */
    stamp: (tx, id: string) => cards.in(tx).update(id, { stamp: `${offline} ${++runCount}` }),
    comment: (tx, id: string) => comments.in(tx).insert({ id, card: 'a' }),
  });
  return { cards, comments, board };
}

type App = ReturnType<typeof open>;

interface Scene {
  readonly ann: App;
  readonly bob: App;
  readonly box: Outbox;
  readonly sim: Simulation;
  /** Ann is cut off until this call, which returns the codes of her rejected edits. */
  readonly heal: () => Promise<unknown[]>;
  readonly cut: () => Promise<void>;
}

type Story = (scene: Scene) => Promise<void>;

async function play(
  story: Story,
  choices: Choices,
  parts: { store: PartitionStore; bob: App; sim: Simulation; setCut(isCut: boolean): void },
): Promise<void> {
  const { store, bob, sim, setCut } = parts;
  await bob.cards.insertAll([CARD, { id: 'b', tag: 'taken' }]);
  await bob.comments.insert({ id: 'old', card: 'a', text: 'first' });
  await sim.sleep(1_000);

  const ann = open(store, { offline: true, ...choices });
  const box = outbox(store);
  box.listen(() => {});
  await ann.cards.localRows();
  await box.flush();
  const cut = (): Promise<void> => {
    setCut(true);
    return sim.sleep(30_000);
  };
  await cut();

  const heal = async (): Promise<unknown[]> => {
    setCut(false);
    await box.flush();
    return box.state.rejected.map(({ error }) => error.code);
  };
  await story({ ann, bob, box, sim, heal, cut });
}

function onPeer(story: Story, choices: Choices = {}): Promise<void> {
  return Household.withHost(async (household, host) => {
    const { sim } = household;
    const [, ring] = await household.open('ann');
    const setCut = (isCut: boolean): void => (isCut ? household.cut(ring) : sim.heal());
    await play(story, choices, { store: ring, bob: open(host), sim, setCut });
  });
}

const WRITES = { insert: 'writer', update: 'writer', delete: 'writer' } as const;

function onClient(story: Story, choices: Choices = {}): Promise<void> {
  let bob!: App;
  return Club.run(
    async (club, { door }) => {
      const { client } = await club.admit('writer');
      const setCut = (isCut: boolean): void => void (door.isDown = isCut);
      await play(story, choices, { store: client, bob, sim: club.sim, setCut });
    },
    {
      rules: (_, ring) => {
        bob = open(ring);
        return [
          allow(bob.cards, { read: 'reader', ...WRITES }),
          allow(bob.comments, { read: () => ({ card: 'a' }), ...WRITES }),
          ...Object.values(bob.board).map(one =>
            allow(one, { call: 'writer', accepts: v.string() }),
          ),
        ];
      },
    },
  );
}

for (const [who, apart] of [
  ['a peer', onPeer],
  ['a client', onClient],
] as const) {
  describe(`an offline write of ${who}`, () => {
    it("leaves another person's value, shows both, and replaces it on retry", () =>
      apart(async ({ ann, bob, box, heal }) => {
        await ann.cards.update('a', { colour: 'red' });
        await ann.cards.update('a', { list: 'doing' });
        await bob.cards.update('a', { colour: 'blue' });

        expect(await heal()).to.deep.equal(['changed']);
        expect(await bob.cards.get('a')).to.include({ colour: 'blue', list: 'doing' });
        const { id, conflicts } = box.state.rejected[0]!;
        expect(conflicts).to.deep.equal([{ field: 'colour', mine: 'red', theirs: 'blue' }]);

        await box.retry(id);
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.get('a')).to.include({ colour: 'red', list: 'doing' });
      }));

    it('replaces on retry only the value that it has shown', () =>
      apart(async ({ ann, bob, box, heal, cut }) => {
        await ann.cards.update('a', { colour: 'red' });
        await bob.cards.update('a', { colour: 'blue' });
        await heal();
        await cut();
        await box.retry(box.state.rejected[0]!.id);
        await bob.cards.update('a', { colour: 'green' });

        expect(await heal()).to.deep.equal(['changed']);
        expect(box.state.rejected[0]!.conflicts![0]).to.include({ mine: 'red', theirs: 'green' });
      }));

    for (const later of [undefined, 'green']) {
      it(`is retried offline behind a newer edit of its field, and loses nothing${later ? ' of a later change' : ''}`, () =>
        apart(async ({ ann, bob, box, heal, cut }) => {
          await ann.cards.update('a', { colour: 'red' });
          await bob.cards.update('a', { colour: 'blue' });
          await heal();

          await cut();
          await ann.cards.update('a', { colour: 'pink' });
          await box.retry(box.state.rejected[0]!.id, { timeoutMs: 1_000 });
          if (later) await bob.cards.update('a', { colour: later });
          await heal();

          const theirs = later ?? 'pink';
          const listed = later ? ['pink', 'red'] : ['red'];
          expect(await bob.cards.get('a')).to.include({ colour: theirs });
          expect(box.state.rejected.flatMap(({ conflicts }) => conflicts)).to.deep.equal(
            listed.map(mine => ({ field: 'colour', mine, theirs })),
          );
        }));
    }

    it('does not take a change as seen that arrives while its retry waits for a dependent edit', () =>
      apart(async ({ ann, bob, box, heal, cut }) => {
        await ann.cards.put({ id: 'n', text: 'of Ann' });
        await ann.cards.update('b', { text: 'between' });
        await ann.cards.update('n', { text: 'of Ann again' });
        await bob.cards.insert({ id: 'n', text: 'of Bob' });

        const rejected = Promise.withResolvers<void>();
        const stop = box.observe(() => box.state.rejected[0] && rejected.resolve(cut()));
        void heal();
        await rejected.promise.finally(stop);
        expect(box.state.pending).to.have.length.above(0);

        const retrying = box.retry(box.state.rejected[0]!.id);
        await bob.cards.update('n', { text: 'of Bob again' });
        await heal();
        await retrying;

        expect(await heal()).to.deep.equal(['changed']);
        expect(await bob.cards.get('n')).to.include({ text: 'of Bob again' });
      }));

    it("shows the browser's later text before the retry of a duplicate replaces it", () =>
      apart(async ({ ann, bob, box, heal }) => {
        await ann.cards.update('a', { tag: 'new', text: 'first words' });
        await ann.cards.update('a', { text: 'a paragraph' });
        await bob.cards.update('b', { tag: 'new' });
        expect(await heal()).to.deep.equal(['duplicate']);

        await bob.cards.delete('b');
        await box.retry(box.state.rejected[0]!.id);
        expect(await heal()).to.deep.equal(['changed']);
        const { id, conflicts } = box.state.rejected[0]!;
        expect(conflicts).to.deep.equal([
          { field: 'text', mine: 'first words', theirs: 'a paragraph' },
        ]);

        await box.retry(id);
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.get('a')).to.include({ tag: 'new', text: 'first words' });
      }));

    it('brings a deleted row back only on retry', () =>
      apart(async ({ ann, bob, box, heal }) => {
        await ann.cards.put({ ...CARD, colour: 'red' });
        await bob.cards.delete('a');
        expect([await heal(), await bob.cards.get('a')]).to.deep.equal([['changed'], undefined]);

        await box.retry(box.state.rejected[0]!.id);
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.get('a')).to.include({ colour: 'red' });
      }));

    it('merges with other fields and with equal values', () =>
      apart(async ({ ann, bob, heal }) => {
        await ann.cards.update('a', { colour: 'red', size: 11 });
        await bob.cards.update('a', { colour: 'red', list: 'done' });
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.get('a')).to.include({ colour: 'red', list: 'done', size: 11 });
      }));

    it("joins a slider's edits in one rejection, although one of them has the other value", () =>
      apart(async ({ ann, bob, box, heal }) => {
        for (let size = 11; size <= 50; size++) {
          await ann.cards.update('a', { size });
          if (size % 10 === 0) await ann.cards.update('a', { list: `list ${size}` });
        }
        await bob.cards.update('a', { size: 30 });

        expect(await heal()).to.deep.equal(['changed']);
        expect(await bob.cards.get('a')).to.include({ size: 30, list: 'list 50' });
        const { id, args, conflicts } = box.state.rejected[0]!;
        expect(args).to.deep.equal({ id: 'a', changes: { size: 50 } });
        expect(conflicts).to.deep.equal([{ field: 'size', mine: 50, theirs: 30 }]);

        // She has seen his value now.
        await ann.cards.update('a', { size: 31 });
        expect(await heal()).to.deep.equal(['changed']);
        expect(await bob.cards.get('a')).to.include({ size: 31 });

        await box.retry(id);
        await heal();
        expect(await bob.cards.get('a')).to.include({ size: 50 });
      }));

    it('sends a retried edit, and keeps the values of a later rejection of its row', () =>
      apart(async ({ ann, bob, box, heal, cut }) => {
        await ann.cards.insert({ id: 'n', text: 'first' });
        await ann.cards.update('n', { text: 'second' });
        await bob.cards.insert({ id: 'n', text: 'of Bob' });
        await heal();

        await cut();
        await ann.cards.update('n', { text: 'latest' });
        await bob.cards.update('n', { text: 'of Bob again' });
        expect(await heal()).to.deep.equal(['duplicate', 'depends-on-rejected', 'changed']);

        await bob.cards.delete('n');
        await box.retry(box.state.rejected[0]!.id);
        expect(await heal()).to.deep.equal(['changed']);
        expect(await bob.cards.get('n')).to.include({ text: 'second' });
        expect(box.state.rejected[0]!.args).to.deep.equal({ id: 'n', changes: { text: 'latest' } });
      }));

    it('puts no row over a changed one, or over one that it has not seen', () =>
      apart(async ({ ann, bob, box, heal }) => {
        await ann.cards.put({ ...CARD, colour: 'red' });
        await ann.cards.update('a', { colour: 'green' });
        await ann.cards.put({ id: 'settings', theme: 'light' });
        await ann.cards.put({ id: 'same', theme: 'light' });
        await bob.cards.update('a', { note: 'keep' });
        await bob.cards.insertAll([
          { id: 'settings', theme: 'dark' },
          { id: 'same', theme: 'light' },
        ]);

        expect(await heal()).to.deep.equal(['changed', 'changed']);
        expect(box.state.rejected.map(({ conflicts }) => conflicts)).to.deep.equal([
          [{ field: 'note', mine: undefined, theirs: 'keep' }],
          [{ field: 'theme', mine: 'light', theirs: 'dark' }],
        ]);
        await box.retry(box.state.rejected[0]!.id);
        await heal();
        expect(await bob.cards.get('a')).to.deep.equal({ ...CARD, colour: 'green' });
      }));

    const CHANGES: Record<string, (bob: App) => Promise<unknown>> = {
      'a changed field': bob => bob.cards.update('a', { colour: 'blue' }),
      'a removed field': bob => bob.cards.put({ id: 'a', colour: 'white', size: 10 }),
      'a new child': bob => bob.comments.insert({ id: 'new', card: 'a' }),
      'a changed child': bob => bob.comments.update('old', { text: 'second' }),
    };
    for (const [what, change] of Object.entries(CHANGES)) {
      for (const copiesComments of what.endsWith('child') ? [true, false] : [true]) {
        it(`deletes no row with ${what}${copiesComments ? '' : ' of which it has no copy'}`, () =>
          apart(
            async ({ ann, bob, box, heal }) => {
              await change(bob);
              await ann.cards.delete('a');
              expect(await heal()).to.deep.equal(['changed']);
              expect(await bob.comments.get('old')).to.include({ card: 'a' });

              await box.retry(box.state.rejected[0]!.id);
              expect(await heal()).to.deep.equal([]);
              expect(await bob.comments.where({}).count()).to.equal(0);
            },
            { copiesComments },
          ));
      }
    }

    for (const copiesComments of [true, false]) {
      it(`deletes old children and its own, ${copiesComments ? 'with' : 'without'} a copy of them`, () =>
        apart(
          async ({ ann, bob, heal }) => {
            await ann.board.comment('own').saved;
            await ann.board.stamp('a').saved;
            await ann.cards.update('a', { colour: 'red' });
            await ann.cards.delete('a');
            expect(await heal()).to.deep.equal([]);
            expect(await bob.comments.where({}).count()).to.equal(0);
          },
          { copiesComments },
        ));
    }

    it('follows own edits that were cancelled, were rejected, or have stored another value', () =>
      apart(async ({ ann, bob, box, heal }) => {
        await ann.cards.update('a', { colour: 'red' });
        await ann.cards.update('a', { colour: 'green' });
        await box.cancel(box.state.pending[0]!.id);
        for (const tag of ['x', 'xy', 'xyz']) await ann.cards.update('a', { tag });
        await ann.board.stamp('a').saved;
        await ann.cards.update('a', { stamp: 'mine' });
        await bob.cards.insertAll(['x', 'xy'].map(tag => ({ id: tag, tag })));

        expect(await heal()).to.deep.equal(['cancelled', 'duplicate', 'duplicate']);
        expect(await bob.cards.get('a')).to.include({ colour: 'green', tag: 'xyz', stamp: 'mine' });
      }));

    it("does not take its action's result as seen if that has another person's share", () =>
      apart(async ({ ann, bob, heal }) => {
        await ann.board.grow('a').saved;
        await ann.cards.update('a', { size: 0 });
        await bob.cards.update('a', { size: 20 });
        expect(await heal()).to.deep.equal(['changed']);
        expect(await bob.cards.get('a')).to.include({ size: 21 });
      }));

    it('commits each key that is typed online', () =>
      apart(async ({ ann, bob, sim, heal }) => {
        await heal();
        for (let count = 1; count <= 30; count++) {
          await ann.cards.update('a', { colour: 'x'.repeat(count) });
          if (count % 3 === 0) void bob.cards.update('a', { size: count });
          await sim.sleep(count * 3);
        }
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.get('a')).to.include({ colour: 'x'.repeat(30) });
      }));

    it('replaces and deletes anything with lastWriteWins', () =>
      apart(
        async ({ ann, bob, heal }) => {
          await ann.cards.update('b', { tag: 'ann' });
          await ann.cards.delete('a');
          await bob.cards.update('b', { tag: 'bob' });
          await bob.comments.insert({ id: 'new', card: 'a' });
          expect(await heal()).to.deep.equal([]);
          expect(await bob.cards.where({}).all()).to.deep.equal([{ id: 'b', tag: 'ann' }]);
        },
        { lastWriteWins: true },
      ));
  });
}

describe('an offline write', () => {
  it('takes an edit of another tab, of which it had not heard, as its own', () =>
    Household.withHost(async (household, host) => {
      const bob = open(host);
      await bob.cards.insert(CARD);
      const [browser, ring] = await household.open('ann');
      const tabs = [ring, await browser.open()].map(one => open(one, { offline: true }));
      await Promise.all(tabs.map(({ cards }) => cards.localRows()));

      await Promise.all(tabs.map(({ cards }, at) => cards.update('a', { size: at })));
      await outbox(ring).flush();
      expect(outbox(ring).state.rejected).to.deep.equal([]);
    }));

  it('does so also if it is called before its page has read the outbox', () =>
    Household.withHost(async (household, host) => {
      await open(host).cards.insert(CARD);
      const [browser, ring] = await household.open('ann');
      const first = open(ring, { offline: true });
      await Promise.all([first.cards.localRows(), first.comments.localRows()]);

      // The second tab's first call fails on the copy. Its edit waits behind that, while the first tab's edit commits.
      const second = open(await browser.open(), { offline: true });
      await Promise.allSettled([
        second.cards.update('missing', { size: 0 }),
        second.cards.update('a', { size: 2 }),
        first.cards.update('a', { size: 1 }),
      ]);
      await outbox(ring).flush();
      expect(outbox(ring).state.rejected).to.deep.equal([]);
      expect(await open(host).cards.get('a')).to.include({ size: 2 });
    }));

  it('does not take as seen what arrives while it waits behind another call', () =>
    Household.withHost(async (household, host) => {
      const bob = open(host);
      await bob.cards.insert(CARD);
      const [, ring] = await household.open('ann');
      const ann = open(ring, { offline: true });
      outbox(ring).listen(() => {});
      await Promise.all([ann.cards.localRows(), ann.comments.localRows()]);

      await bob.cards.update('a', { colour: 'blue' });
      expect(await ann.cards.where({}).page({ optimistic: true })).to.have.nested.property(
        'rows[0].colour',
        'white',
      );
      // The first call fails on the copy, and has it refreshed.
      await Promise.allSettled([
        ann.cards.update('missing', { size: 1 }),
        ann.cards.update('a', { colour: 'red' }),
        ann.cards.update('a', { size: 1 }),
      ]);
      await outbox(ring).flush();
      expect(await bob.cards.get('a')).to.include({ colour: 'blue', size: 1 });
    }));

  it('follows what its tab has just read from the network, or written in a transaction', () =>
    Household.withHost(async (household, host) => {
      const bob = open(host);
      await bob.cards.insert(CARD);
      const [, ring] = await household.open('ann');
      const { cards } = open(ring, { offline: true });
      await cards.localRows();

      const steps: ((size: number) => Promise<unknown>)[] = [
        size => ring.transaction(tx => cards.in(tx).update('a', { size })),
        size => cards.update('a', row => ({ ...row, size })),
        size => bob.cards.update('a', { size }).then(() => cards.get('a')),
        size =>
          bob.cards
            .update('a', { size })
            .then(() => cards.get('a', { consistency: 'linearizable' })),
      ];
      for (const [at, step] of steps.entries()) {
        await step(at);
        await Promise.all([cards.update('a', { list: `${at}` }), cards.update('a', { size: 100 })]);
        await outbox(ring).flush();
        expect(outbox(ring).state.rejected, `step ${at}`).to.deep.equal([]);
      }
    }));

  it('commits as before if 0.9.0 has saved it', () =>
    Household.withHost(async (household, host) => {
      const bob = open(host);
      await bob.cards.insert(CARD);
      const [browser, ring] = await household.open('ann');
      const ann = open(ring, { offline: true });
      await ann.cards.localRows();
      household.cut(ring);
      await ann.cards.update('a', { colour: 'red' });
      browser.close(ring);
      for (const [key, record] of browser.disk.records) {
        if (key.startsWith('action/')) delete (record as SavedAction).expected;
      }
      household.sim.heal();
      await bob.cards.update('a', { colour: 'blue' });

      const again = await browser.open(ring);
      open(again, { offline: true });
      await outbox(again).flush();
      expect(await bob.cards.get('a')).to.include({ colour: 'red' });
    }));

  it('compares the values that a later version of its page has converted', () =>
    Household.withHost(async (household, host) => {
      const ids = ['kept', 'changed', 'deleted', 'spared'];
      const bob = collection(host, 'prices');
      await bob.insertAll(ids.map(id => ({ id, euros: 1 })));
      const [browser, ring] = await household.open('ann');
      const ann = collection(ring, 'prices', { offline: true });
      await ann.localRows();
      household.cut(ring);
      for (const id of ['kept', 'changed']) await ann.update(id, { euros: 2 });
      for (const id of ['deleted', 'spared']) await ann.delete(id);
      browser.close(ring);
      household.sim.heal();

      const upgrade = ({ id, euros }: Record<string, unknown>) => ({
        id,
        cents: Number(euros) * 100,
      });
      const later = collection(host, 'prices', { version: 1, upgrade });
      await later.ready();
      for (const id of ['changed', 'spared']) await later.update(id, { cents: 150 });

      const again = await browser.open(ring);
      collection(again, 'prices', { version: 1, upgrade, offline: true, onError: () => {} });
      await outbox(again).flush();
      expect(await later.where({}).all()).to.deep.equal([
        { id: 'changed', cents: 150 },
        { id: 'kept', cents: 200 },
        { id: 'spared', cents: 150 },
      ]);

      // Their retries replace the rows of their own time, and no later change.
      const box = outbox(again);
      const retryAll = async (meanwhile?: () => Promise<unknown>): Promise<unknown> => {
        household.cut(again);
        for (const { id } of box.state.rejected) await box.retry(id);
        await meanwhile?.();

        household.sim.heal();
        await box.flush();
        return (await later.where({}).all()).map(({ cents }) => cents);
      };

      const raise = () =>
        Promise.all(['changed', 'spared'].map(id => later.update(id, { cents: 170 })));
      expect(await retryAll(raise)).to.deep.equal([170, 200, 170]);
      expect(await retryAll()).to.deep.equal([200, 200]);
    }));

  it("is not rejected for what a gateway's validator has made of its earlier edits", () => {
    const text = v.pipe(v.string(), v.trim(), v.toUpperCase());
    const row = v.object({ id: v.string(), text, isDone: v.optional(v.boolean(), false) });
    return Club.run(
      async (club, { door, ring }) => {
        const { client } = await club.admit('writer');
        const tasks = collection(client, 'tasks', { offline: true });
        await tasks.localRows();
        door.isDown = true;
        for (const id of ['a', 'b']) {
          await tasks.insert({ id, text: 'b' });
          for (const typed of ['buy', 'buy ', 'buy tea']) await tasks.update(id, { text: typed });
        }
        await tasks.update('a', { isDone: true });
        await tasks.delete('b');
        door.isDown = false;

        await outbox(client).flush();
        const rows = await collection(ring, 'tasks').where({}).all();
        expect(rows).to.deep.equal([{ id: 'a', text: 'BUY TEA', isDone: true }]);
      },
      {
        rules: (_, ring) => [
          allow(collection(ring, 'tasks', { row }), { read: 'reader', ...WRITES }),
        ],
      },
    );
  });

  it('counts a child that its client may not read only if it is new, and does not name it', () => {
    let bob!: App;
    return Club.run(
      async (club, { door }) => {
        await bob.cards.insertAll([{ id: 'a' }, { id: 'b' }]);
        await bob.comments.insert({ id: 'old', card: 'a', isOpen: false });
        await club.sim.sleep(1_000);
        const { client } = await club.admit('writer');
        const ann = open(client, { offline: true });
        outbox(client).listen(() => {});
        await Promise.all([ann.cards.localRows(), ann.comments.localRows()]);
        door.isDown = true;
        await club.sim.sleep(60_000);
        await bob.comments.insert({ id: 'secret', card: 'b', isOpen: false });
        for (const id of ['a', 'b']) await ann.cards.delete(id);
        door.isDown = false;

        await outbox(client).flush();
        expect(await bob.cards.where({}).all()).to.deep.equal([{ id: 'b' }]);
        const { error, conflicts } = outbox(client).state.rejected[0]!;
        expect([error.code, conflicts]).to.deep.equal(['changed', []]);
        expect(error.message).not.to.include('secret');
      },
      {
        rules: (_, ring) => {
          bob = open(ring);
          return [
            allow(bob.cards, { read: 'reader', ...WRITES }),
            allow(bob.comments, { read: () => ({ isOpen: true }) }),
          ];
        },
      },
    );
  });
});
