import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import {
  actions,
  collection,
  outbox,
  UndoManager,
} from '../../../../src/services/collections/index.ts';
import { Household } from './household.ts';

function open(ring: Tabring, offline: boolean) {
  const lists = collection(ring, 'lists', { offline });
  const cards = collection(ring, 'cards', {
    offline,
    references: { list: { to: lists, onDelete: 'cascade' } },
  });
  const board = actions(ring, 'board', { drop: (tx, id: string) => lists.in(tx).delete(id) });
  return { lists, cards, board, undo: new UndoManager(ring) };
}

type App = ReturnType<typeof open>;

/** Ann is cut off until `heal`, which returns the codes of her rejected actions. */
function apart(
  test: (ann: App, bob: App, heal: () => Promise<unknown[]>) => Promise<void>,
): Promise<void> {
  return Household.withHost(async (household, host) => {
    const bob = open(host, false);
    await bob.lists.insertAll([{ id: 'A' }, { id: 'B' }]);
    await bob.cards.insert({ id: 1, list: 'A' });
    const [, ring] = await household.open('ann');
    const ann = open(ring, true);
    await Promise.all([ann.lists.localRows(), ann.cards.localRows()]);
    household.cut(ring);
    await household.until(
      () => outbox(ring).state.status === 'offline' || household.sim.nowMs > 30_000,
    );
    await test(ann, bob, async () => {
      household.sim.heal();
      await outbox(ring).flush();
      return outbox(ring).state.rejected.map(({ error }) => error.code);
    });
  });
}

describe('an offline deletion that cascades', () => {
  const EDITED = [
    { id: 1, list: 'A', text: 'Bob' },
    { id: 2, list: 'A' },
  ];

  for (const isUndoneOffline of [true, false]) {
    it(`loses nothing of others if it is undone ${isUndoneOffline ? 'before' : 'after'} its commit`, () =>
      apart(async (ann, bob, heal) => {
        for (const row of EDITED) await bob.cards.put(row);
        await ann.undo.action(ann.board.drop('A'));
        if (!isUndoneOffline) await heal();
        await ann.undo.undo();
        expect(await heal()).to.deep.equal(isUndoneOffline ? ['changed', 'changed'] : []);
        expect(await bob.cards.where({}).all()).to.deep.equal(EDITED);
      }));
  }

  it('commits with its undo if its rows are as its author saw them', () =>
    apart(async (ann, bob, heal) => {
      await ann.undo.action(ann.board.drop('A'));
      await ann.undo.undo();
      expect([await heal(), await bob.cards.where({}).count()]).to.deep.equal([[], 1]);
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
