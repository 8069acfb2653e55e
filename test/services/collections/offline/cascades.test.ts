import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import {
  actions,
  collection,
  outbox,
  UndoManager,
} from '../../../../src/services/collections/index.ts';
import type { Meta } from '../../../../src/services/collections/local/offline/disk/records.ts';
import { Household } from './household.ts';
import type { SimulatedBrowser } from './simulated-browser.ts';

function open(ring: Tabring, offline: boolean) {
  const lists = collection(ring, 'lists', { offline });
  const cards = collection(ring, 'cards', {
    offline,
    references: { list: { to: lists, onDelete: 'cascade' } },
  });
  const board = actions(ring, 'board', {
    drop: (tx, id: string) => lists.in(tx).delete(id),
    name: (tx, row: { id: string; name: string }) => lists.in(tx).put(row),
    vote: async (tx, id: string) => {
      const { votes = 0 } = (await lists.in(tx).get(id))!;
      await lists.in(tx).update(id, { votes: Number(votes) + 1 });
    },
  });
  return { lists, cards, board, undo: new UndoManager(ring) };
}

type App = ReturnType<typeof open>;

interface Scene {
  readonly household: Household;
  readonly host: Tabring;
  readonly browser: SimulatedBrowser;
  readonly ring: Tabring;
}

/** Ann is cut off until `heal`, which returns the codes of her rejected actions. */
function apart(
  test: (ann: App, bob: App, heal: () => Promise<unknown[]>, scene: Scene) => Promise<void>,
): Promise<void> {
  return Household.withHost(async (household, host) => {
    const bob = open(host, false);
    await bob.lists.insertAll([{ id: 'A' }, { id: 'B' }]);
    await bob.cards.insert({ id: 1, list: 'A' });
    const [browser, ring] = await household.open('ann');
    const ann = open(ring, true);
    outbox(ring).listen(() => {}); // The page shows its rejected edits.
    await Promise.all([ann.lists.localRows(), ann.cards.localRows()]);
    household.cut(ring);
    await household.until(
      () => outbox(ring).state.status === 'offline' || household.sim.nowMs > 30_000,
    );
    const heal = async (): Promise<unknown[]> => {
      household.sim.heal();
      await outbox(ring).flush();
      return outbox(ring).state.rejected.map(({ error }) => error.code);
    };
    await test(ann, bob, heal, { household, host, browser, ring });
  });
}

describe('an offline deletion that cascades', () => {
  const EDITED = [
    { id: 1, list: 'A', text: 'Bob' },
    { id: 2, list: 'A' },
  ];

  /** What happens between the deletion and its undo. */
  const MOMENTS: Record<string, (scene: Scene, heal: () => Promise<unknown>) => unknown> = {
    'before its commit': () => {},
    'after its commit': (_, heal) => heal(),
    'while it commits': async ({ household, browser }) => {
      household.sim.heal();
      await new Promise<void>(resolve => {
        browser.onWrite = records =>
          void ((records.get('meta') as Meta | undefined)?.tried && resolve());
      });
    },
    'after another tab has sent it': async ({ household, browser, ring }) => {
      const other = await browser.open();
      open(other, true);
      await outbox(other).flush();
      await household.until(() => outbox(ring).state.pending.length === 0);
      browser.close(other);
    },
  };

  for (const [moment, pass] of Object.entries(MOMENTS)) {
    it(`loses nothing of others if it is undone ${moment}`, () =>
      apart(async (ann, bob, heal, scene) => {
        for (const row of EDITED) await bob.cards.put(row);
        // Ann's page does not know this collection.
        const notes = collection(scene.host, 'notes', {
          references: { card: { to: bob.cards, onDelete: 'cascade' } },
        });
        await notes.insert({ id: 1, card: 2 });
        await ann.undo.action(ann.board.drop('A'));
        await pass(scene, heal);
        await ann.undo.undo();
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.where({}).all()).to.deep.equal(EDITED);
        expect(await notes.where({}).all()).to.deep.equal([{ id: 1, card: 2 }]);
      }));
  }

  it('is undone and redone as it has committed', () =>
    apart(async (ann, bob, heal) => {
      await bob.cards.put({ id: 1, list: 'B' });
      await bob.cards.put({ id: 2, list: 'A' });
      await ann.undo.action(ann.board.drop('A'));
      await heal();
      for (const move of ['undo', 'redo', 'undo'] as const) {
        await ann.undo[move]();
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.where({}).count()).to.equal(move === 'undo' ? 2 : 1);
      }
    }));

  for (const sender of ['the same tab', 'another tab'] as const) {
    it(`is not undone by the changes of an attempt that has not committed, if ${sender} repeats it`, () =>
      apart(async (ann, bob, heal, { household, browser, ring }) => {
        await bob.cards.put({ id: 2, list: 'A' });
        await ann.undo.action(ann.board.drop('A'));
        // The disk takes the attempt's changes, and refuses the note that its commit is about to leave.
        browser.onWrite = records => void (browser.isFull ||= records.has('deletions'));
        household.sim.heal();
        await household.until(() => browser.isFull);
        await bob.cards.delete(2);
        if (sender === 'another tab') household.cut(ring);
        browser.onWrite = () => {};
        browser.isFull = false;
        if (sender === 'another tab') {
          const other = await browser.open();
          open(other, true);
          await outbox(other).flush();
        }
        await heal();
        await ann.undo.undo();
        expect(await heal()).to.deep.equal([]);
        expect(await bob.cards.where({}).all()).to.deep.equal([{ id: 1, list: 'A' }]);
      }));
  }

  it('rejects an undo that lacks the deleted rows', () =>
    apart(async (ann, bob, heal, { browser }) => {
      await bob.cards.put({ id: 2, list: 'A' });
      await ann.undo.action(ann.board.drop('A'));
      await heal();
      await browser.disk.transact(async disk => {
        for (const key of browser.disk.records.keys()) {
          if (key.startsWith('deletion')) disk.delete(key);
        }
      });
      await ann.undo.undo();
      expect([await heal(), await bob.lists.get('A')]).to.deep.equal([['changed'], undefined]);
    }));

  it('commits with its undo, and keeps no rows, if they are as its author saw them', () =>
    apart(async (ann, bob, heal, { browser }) => {
      await ann.undo.action(ann.board.drop('A'));
      await ann.undo.undo();
      expect([await heal(), await bob.cards.where({}).count()]).to.deep.equal([[], 1]);
      expect(browser.disk.records.has('deletions')).to.equal(false);
    }));

  it('is rejected with the edit that would have moved a row out of it', () =>
    apart(async (ann, bob, heal) => {
      await bob.lists.delete('B');
      await ann.cards.update(1, { list: 'B' });
      await ann.lists.delete('A');
      expect((await heal())[1]).to.equal('depends-on-rejected');
      expect(await bob.cards.get(1)).to.deep.equal({ id: 1, list: 'A' });
    }));
});

describe('the undo of an offline edit', () => {
  const OTHERS = {
    'puts back the value that its commit has overwritten': { id: 'A', name: 'Bob' },
    'leaves a value that another person has written too': { id: 'A', name: 'Ann' },
    'puts back a row that its author took for new': { id: 'C', name: 'Bob' },
  };

  for (const [title, row] of Object.entries(OTHERS)) {
    for (const moment of ['before', 'after']) {
      it(`${title}, if it is called ${moment} the commit`, () =>
        apart(async (ann, bob, heal) => {
          await bob.lists.put(row);
          await ann.undo.action(ann.board.name({ id: row.id, name: 'Ann' }));
          if (moment === 'after') await heal();
          await ann.undo.undo();
          expect([await heal(), await bob.lists.get(row.id)]).to.deep.equal([[], row]);
        }));
    }
  }

  it('deletes old marks, so that they never fill their partition', () =>
    apart(async (ann, bob, heal, { host, browser }) => {
      const meta = browser.disk.records.get('meta') as Meta;
      const marks = host.partition(`tabring/undo/${meta.browser}`);
      const ids = Array.from({ length: 999 }, (_, at) => `earlier-${at}`);
      await browser.disk.transact(async disk => disk.put('marked', ids));
      for (const id of [ids[0]!, ids[998]!]) await marks.put(id, 1);
      await bob.lists.update('A', { votes: 5 });
      await ann.undo.action(ann.board.vote('A'));
      await ann.undo.undo();
      expect([await heal(), await bob.lists.get('A')]).to.deep.equal([[], { id: 'A', votes: 5 }]);
      expect([await marks.get(ids[0]!), await marks.get(ids[998]!)]).to.deep.equal([undefined, 1]);
    }));
});
